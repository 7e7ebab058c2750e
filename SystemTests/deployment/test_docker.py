"""The image and the compose files under Docker, in a guest. Docker's client and Compose run outside it."""

import json
import re
from pathlib import Path

import pytest

from guest_images import CACHE, GUEST
from guests import GUEST_SECONDS, Guest
from harness import ROOT, System
from installed_programs import conda_program
from scripts.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.pods]

MANUAL = (ROOT / "docs/reference/containers.md").read_text()


class Engine(Guest):
    def __init__(self, system):
        super().__init__(system, "6.1", megabytes=3072)
        listening = f"ExecStart=/usr/sbin/dockerd -H fd:// -H tcp://{GUEST}:2375 --tls=false"
        self.write("/etc/systemd/system/docker.service.d/tcp.conf", f"[Service]\nExecStart=\n{listening}\n")
        self.run("systemctl daemon-reload; systemctl start docker")
        self.run(f"docker load --input {self.offer(CACHE / 'packages/image.tar')}")
        self.home = system.new_path("home")
        (self.home / ".docker/cli-plugins").mkdir(parents=True)
        (self.home / ".docker/cli-plugins/docker-compose").symlink_to(conda_program("docker-compose"))

    def attempt_outside(self, script):
        path = f"PATH={Path(conda_program('docker')).parent}:/usr/bin:/bin"
        variables = [path, f"HOME={self.home}", f"DOCKER_HOST=tcp://{GUEST}:2375"]
        command = ["env", "--ignore-environment", "--chdir", ROOT, *variables, "bash", "-ec", script]
        return self.system.run(*command, seconds=GUEST_SECONDS)

    def outside(self, script):
        finished = self.attempt_outside(script)
        assert finished.status == 0, finished.output
        return finished.output.strip()

    def wait_until_healthy(self, name):
        status = f"docker inspect --format '{{{{.State.Health.Status}}}}' {name}"
        wait_for(f"{name} to be healthy", lambda: self.outside(status) == "healthy", GUEST_SECONDS, pause=2)

    def write_records(self, servers, numbers):
        """With a new kcat for each, on the machine that has the published ports."""
        self.run(f"for n in {{{numbers}}}; do echo $n | kcat -P -b {servers} -t events -X acks=all; done")

    def read_records(self, servers):
        return sorted(map(int, self.run(f"kcat -C -q -e -b {servers} -t events").split()))


@pytest.fixture(scope="module")
def engine(request, tmp_path_factory):
    system = System(request.config.option.dmq.absolute(), tmp_path_factory.mktemp("docker"))
    try:
        yield Engine(system)
    finally:
        system.close()


def printed(beginning):
    return re.search(f"^{beginning}.*", MANUAL, re.M)[0]


def test_the_image_keeps_its_records_reaps_orphans_and_does_without_io_uring(engine):
    command = printed("docker run").replace("docker run", "docker run --detach --name node")
    engine.outside(command)
    engine.wait_until_healthy("node")
    engine.write_records("127.0.0.1:9092", "1..3")
    engine.outside("docker exec node sh -c 'sleep 0.1 & exit'; sleep 2")
    assert "Z" not in engine.outside("docker exec node ps -e -o stat=")
    engine.outside("docker kill node; docker rm node")

    # Docker 25 and later refuse these calls by default.
    calls = [f"io_uring_{name}" for name in ("setup", "enter", "register")]
    profile = engine.system.new_path("seccomp.json")
    rules = [{"names": calls, "action": "SCMP_ACT_ERRNO"}]
    profile.write_text(json.dumps({"defaultAction": "SCMP_ACT_ALLOW", "syscalls": rules}))
    engine.outside(command.replace("--detach", f"--detach --security-opt seccomp={profile}"))
    engine.wait_until_healthy("node")
    assert "io_uring" not in engine.outside("docker exec node ls -l /proc/1/fd")
    assert engine.read_records("127.0.0.1:9092") == [1, 2, 3]
    assert engine.outside("docker stop node >/dev/null; docker wait node; docker rm node").split()[0] == "0"


def test_the_advice_for_a_bind_mount_of_root_works(engine):
    options = "--volume /srv/data:/var/lib/dmq dmq"
    refused = engine.attempt_outside(f"docker run --rm {options}")
    assert refused.status == 2
    engine.run(re.search("chown .* FOLDER", refused.output)[0].replace("FOLDER", "/srv/data"))
    engine.outside(f"docker run --detach --name bound {options}")
    engine.wait_until_healthy("bound")
    engine.outside("docker rm --force bound")


def test_the_compose_file_of_one_node_serves_kcat_every_time(engine):
    up = printed("docker compose")
    engine.outside(up)
    engine.write_records("127.0.0.1:9092", "1..14")
    engine.outside(up.replace("up --wait", "down"))
    engine.outside(up)
    assert engine.read_records("127.0.0.1:9092") == list(range(1, 15))
    engine.outside(up.replace("up --wait", "down --volumes"))


def test_the_compose_file_of_three_nodes_survives_the_loss_of_one(engine):
    compose = "docker compose --file packaging/compose/three-nodes.yaml"
    engine.outside(f"{compose} up --wait")
    engine.write_records("127.0.0.1:9092,127.0.0.1:9192,127.0.0.1:9292", "1..7")
    engine.outside(f"{compose} kill dmq1")
    engine.write_records("127.0.0.1:9192,127.0.0.1:9292", "8..14")
    assert set(engine.read_records("127.0.0.1:9292")) == set(range(1, 15))
    engine.outside(f"{compose} down --volumes")
