"""dmq as a service, as process 1, and with a preloaded library. `test_kernels.py` has systemd itself."""

import contextlib
import os
import signal
import socket
from pathlib import Path

import pytest

from harness import BROKER_SECONDS, Broker
from scripts.ports import free_port
from scripts.waiting import wait_for

OWN_MOUNTS = ["unshare", "--map-root-user", "--mount"]
AS_FIRST_PROCESS = ["unshare", "--map-root-user", "--pid", "--kill-child"]


@pytest.fixture(params=["path", "abstract"])
def manager(request, system, monkeypatch):
    """Stands in for systemd. Returns a function that waits for the next notification."""
    path = str(system.new_path("n")) if request.param == "path" else f"@dmq-test-{os.getpid()}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        listener.bind(path.replace("@", "\0"))
        listener.settimeout(BROKER_SECONDS)
        monkeypatch.setenv("NOTIFY_SOCKET", path)
        yield lambda: listener.recv(1000).decode().splitlines()


def test_a_service_reports_its_start_and_ignores_sighup(system, manager):
    broker = system.broker()
    assert manager() == ["READY=1", "STATUS=serving"]
    broker.process.send_signal(signal.SIGHUP)
    assert system.run(system.dmq, "cluster", "health", "-b", broker.address).status == 0

    # A second node fails on the port, and so must not report a start.
    assert system.start_broker({"listeners": f"PLAINTEXT://{broker.address}"}).wait(BROKER_SECONDS) == 1
    assert broker.stop() == 0 and manager()[0] == "STOPPING=1"


@pytest.mark.parametrize("manager", ["path"], indirect=True)
def test_a_service_that_waits_for_other_voters_has_started(system, manager):
    own, other = (f"127.0.0.1:{free_port()}" for _ in range(2))
    system.start_broker(
        {"node.id": 1, "listeners": f"PLAINTEXT://{own}", "controller.quorum.voters": f"1@{own},2@{other}"}
    )
    assert manager() == ["READY=1", "STATUS=waiting for the controller quorum"]


def test_sighup_stops_a_node_that_is_no_service(system, monkeypatch):
    monkeypatch.delenv("NOTIFY_SOCKET", raising=False)
    server = [system.dmq, "server", "--listen", "127.0.0.1:0", "--data-dir", system.new_path("data")]
    broker = Broker(*system.start("broker", "env", "--default-signal=HUP", *server))
    broker.process.send_signal(signal.SIGHUP)
    assert broker.wait() == 0


@pytest.mark.parametrize("manager", ["path"], indirect=True)
def test_a_service_names_the_setting_that_hides_its_directory(system, manager):
    hiding = 'mount -t tmpfs -o ro none /home && exec "$@"'
    server = [system.dmq, "server", "--listen", "127.0.0.1:0", "--data-dir", "/home"]
    # The checkout may be below /home, so the program is opened first.
    finished = system.run(
        *OWN_MOUNTS, "bash", "-c", f"exec 7<$0; {hiding}", system.dmq, "/dev/fd/7", *server[1:]
    )
    assert finished.status == 1 and "ProtectHome=false" in finished.output


def test_a_container_that_cannot_write_its_folder_gets_the_command_for_the_host(system):
    folder = system.new_path("bound")
    folder.mkdir()
    # The folder belongs to root, as one that Docker has made. The namespace has no other user.
    closing = 'mount -t tmpfs -o ro none "$0" && exec "$@"'
    server = [system.dmq, "server", "--listen", "127.0.0.1:0", "--data-dir", folder]
    finished = system.run(*OWN_MOUNTS, "bash", "-c", closing, folder, "env", "DMQ_IN_IMAGE=true", *server)
    assert finished.status != 0 and "chown -R 0:0 FOLDER" in finished.output


def children(process):
    found = []
    for thread in os.listdir(f"/proc/{process}/task"):
        # The thread may have ended meanwhile.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            found += map(int, Path(f"/proc/{process}/task/{thread}/children").read_text().split())
    return found


def as_first_process_with_orphan(leaving):
    """The command after these words inherits a child, which ends when the file `leaving` exists."""
    return [*AS_FIRST_PROCESS, "sh", "-c", f'(until [ -e {leaving} ]; do sleep 0.1; done) & exec "$@"', "-"]


def test_process_1_collects_orphans(system):
    leaving = system.new_path("leave")
    server = [system.dmq, "server", "--listen", "127.0.0.1:0", "--data-dir", system.new_path("data")]
    broker = Broker(*system.start("broker", *as_first_process_with_orphan(leaving), *server))
    (node,) = children(broker.process.pid)
    assert children(node)
    leaving.touch()
    wait_for("the child to be gone", lambda: not children(node))
    os.kill(node, signal.SIGTERM)
    assert broker.wait() == 0


def test_dmq_up_as_process_1_collects_orphans_and_still_restarts_its_node(system):
    leaving, port = system.new_path("leave"), free_port()
    command = [system.dmq, "up", 1, "--dir", system.new_path("cluster"), "--port", port, "--restart", "100ms"]
    process, log = system.start("up", *as_first_process_with_orphan(leaving), *command)
    wait_for("the cluster", lambda: "a cluster of 1" in log.read_text())
    (first,) = children(process.pid)
    assert len(children(first)) == 2
    leaving.touch()
    wait_for("the orphan to be gone", lambda: len(children(first)) == 1)
    os.kill(children(first)[0], signal.SIGKILL)
    wait_for("the restart", lambda: "node 1 starts again" in log.read_text())
    os.kill(first, signal.SIGTERM)
    assert process.wait(60) == 0


def test_process_1_ends_on_sigterm_before_it_serves(system):
    settings = [
        "node.id=4",
        "process.roles=broker",
        f"controller.quorum.bootstrap.servers=127.0.0.1:{free_port()}",
    ]
    server = [system.dmq, "server", "--listen", "127.0.0.1:0", "--data-dir", system.new_path("data")]
    process, log = system.start("node", *AS_FIRST_PROCESS, *server, *(f"--set={line}" for line in settings))
    wait_for("the question", lambda: "asking for the cluster's ID" in log.read_text())
    os.kill(children(process.pid)[0], signal.SIGTERM)
    assert process.wait(60) == 128 + signal.SIGTERM


@pytest.mark.parametrize("name", ["dmq", "dmq-bench", "dmq-dump-log"])
def test_a_program_finds_its_arguments_after_a_library_has_set_a_variable(system, name):
    """libfaketime does that when it is loaded."""
    source, library = system.new_path("early.c"), system.new_path("early.so")
    source.write_text(
        '#include <stdlib.h>\n__attribute__((constructor)) void f(void) { setenv("A", "b", 1); }'
    )
    assert system.run("clang", "-shared", "-fPIC", source, "-o", library).status == 0
    finished = system.run("env", f"LD_PRELOAD={library}", system.dmq.with_name(name), "--version")
    assert finished.status == 0 and finished.output.startswith(f"{name} ")
