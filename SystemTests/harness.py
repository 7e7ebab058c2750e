"""The processes of one test: brokers, scripts and other programs, with their output in the test's folder."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from scripts.waiting import SHORT_PAUSE, wait_for

ROOT = Path(__file__).resolve().parents[1]
SCRIPTS = ROOT / "SystemTests/scripts"
RELEASED = ROOT / "SystemTests/Released"

# These limits only end what hangs. The scripts have shorter time-outs, with better messages.
PROGRAM_SECONDS = 600
BROKER_SECONDS = 120
# Of each log in the report of a failure.
REPORTED_LINES = 60
# For scripts that are run again after a crash: librdkafka sometimes crashes while a consumer closes.
LIBRDKAFKA_ATTEMPTS = 3
# A command prints this if it is quicker than a starting node.
RETRY_NOTICE = re.compile(r"^dmq: no broker can be reached: .*; trying again for \S+\n", re.M)

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
PLAIN_ADMIN = {
    "listener.name.clients.plain.sasl.jaas.config": (
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret";'
    )
}
_WITH_USERS = {
    "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,OTHER:PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
    "listener.name.clients.plain.sasl.jaas.config": (
        'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret"'
        ' user_node="secret" user_admin="secret" user_bob="secret";'
    ),
    "super.users": "User:admin;User:node",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    **AUTHORIZER,
}
# A single broker, and the nodes of a cluster, whose listener CLIENTS admits admin and bob.
SECURED = {**_WITH_USERS, "listeners": "CLIENTS://127.0.0.1:0,OTHER://127.0.0.1:0"}
SECURED_NODES = {**_WITH_USERS, "sasl.mechanism.inter.broker.protocol": "PLAIN"}


def listener(protocol: str) -> dict[str, str]:
    """The settings for one listener, CLIENTS, on a free port."""
    return {"listeners": "CLIENTS://127.0.0.1:0", "listener.security.protocol.map": f"CLIENTS:{protocol}"}


@dataclass
class Finished:
    # Negative if a signal ended the process.
    status: int
    # Standard output and standard error together.
    output: str


def suspend(*processes: subprocess.Popen[bytes]) -> None:
    """Returns when all threads of the processes stand still. After SIGSTOP alone, some run on for a while."""
    for process in processes:
        process.send_signal(signal.SIGSTOP)
    for process in processes:
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


class Broker:
    """A `dmq server` process that accepts connections."""

    def __init__(self, process: subprocess.Popen[bytes], log: Path) -> None:
        self.process = process
        self.log = log

        def has_started() -> bool:
            if "data in" in log.read_text(errors="replace"):
                return True
            assert process.poll() is None, f"the broker ended with status {process.returncode} at its start"
            return False

        wait_for("the broker's addresses", has_started, pause=SHORT_PAUSE)
        text = log.read_text(errors="replace")
        banner = [line for line in text.partition("data in")[0].splitlines() if " level=" not in line]
        self.addresses: list[str] = re.findall(r"127\.0\.0\.1:\d+", "\n".join(banner))
        self.address = self.addresses[0]

    def wait(self) -> int:
        """Returns the exit status."""
        return self.process.wait(BROKER_SECONDS)

    def stop(self) -> int:
        """Stops the broker in order, and returns its exit status."""
        self.process.terminate()
        return self.wait()

    def kill(self) -> None:
        self.process.kill()
        self.wait()


class System:
    """Starts the processes of one test. `close` ends them, and all processes that they have started."""

    def __init__(self, dmq: Path, folder: Path, lanes: int | None = None) -> None:
        """`lanes` is for the brokers, also those of scripts, whose settings have no `dmq.lanes`."""
        self.dmq = dmq
        self.folder = folder
        self.lane_settings = {"dmq.lanes": lanes} if lanes else {}
        self._processes: list[subprocess.Popen[bytes]] = []
        self._path_count = 0

    def new_path(self, name: str) -> Path:
        """A path in the test's folder that does not exist yet."""
        self._path_count += 1
        return self.folder / f"{self._path_count}-{name}"

    def broker(self, settings: Mapping[str, str] | None = None, data: Path | None = None) -> Broker:
        """Starts a broker. Without `listeners` in the settings it has a PLAINTEXT listener on a free port."""
        log = self.new_path("broker.log")
        return Broker(self.start_broker(settings or {}, data, log), log)

    def start_broker(
        self, settings: Mapping[str, object], data: Path | None = None, log: Path | None = None
    ) -> subprocess.Popen[bytes]:
        """Starts a broker without waiting for it, as a node of a cluster needs: it waits for the others."""
        command: list[object] = [self.dmq, "server", "--data-dir", data or self.new_path("data")]
        if "listeners" not in settings:
            command += ["--listen", "127.0.0.1:0"]
        for key, value in {**self.lane_settings, **settings}.items():
            command += ["--set", f"{key}={value}"]
        return self._start(command, log or self.new_path("broker.log"))

    def start(self, name: str, *command: object) -> tuple[subprocess.Popen[bytes], Path]:
        """Starts a program in the background. Returns it with the file of its output."""
        log = self.new_path(f"{name}.log")
        return self._start(list(command), log), log

    def run(self, *command: object, seconds: float = PROGRAM_SECONDS) -> Finished:
        """Runs a program, and prints its output, which pytest shows if the test fails."""
        file = self.new_path("output.txt")
        process = self._start(list(command), file)
        try:
            process.wait(seconds)
        finally:
            self._end(process)
            output = file.read_text(errors="replace")
            print("$", *command)
            print("\n".join(line[:2000] for line in output.splitlines()))
        # Callers parse the output of a success, for example as JSON.
        return Finished(process.returncode, output if process.returncode else RETRY_NOTICE.sub("", output))

    def try_script(self, name: str, *arguments: object, seconds: float = PROGRAM_SECONDS) -> Finished:
        variables = [f"DMQ_LANES={count}" for count in self.lane_settings.values()]
        return self.run("env", *variables, sys.executable, "-B", SCRIPTS / name, *arguments, seconds=seconds)

    def script(self, name: str, *arguments: object, seconds: float = PROGRAM_SECONDS) -> str:
        """Runs a script that must succeed, and returns its output."""
        return self._expect_success(name, self.try_script(name, *arguments, seconds=seconds))

    def scenario(self, name: str, *arguments: object, attempts: int = 1) -> None:
        """Runs a script that starts its own brokers. A further attempt follows only if a signal ended it."""
        for _ in range(attempts):
            directory = self.new_path("nodes")
            finished = self.try_script(name, *arguments, "--program", self.dmq, "--directory", directory)
            if finished.status >= 0:
                break
        self._expect_success(name, finished)

    def expect_no_damage(self, bootstrap: str) -> None:
        """Scrubs a cluster. No node may have found damage since its start, repaired or not."""
        finished = self.run(self.dmq, "cluster", "scrub", "--json", "-b", bootstrap, seconds=BROKER_SECONDS)
        assert finished.status == 0, finished.output
        for node in json.loads(finished.output.splitlines()[-1])["nodes"]:
            assert node["foundCount"] == 0 and node["lastPassAgeMs"] is not None, node

    def logs(self) -> dict[str, str]:
        """The last lines of each log that a broker or a script has written, by its path."""
        # Segments end with .log too, but their names are numbers.
        # Path.rglob fails if a broker deletes a replica meanwhile.
        walk = os.walk(self.folder)
        found = [Path(folder, name) for folder, _, names in walk for name in names if name.endswith(".log")]
        files = [file for file in found if not re.fullmatch(r"[\d.]+", file.stem)]
        return {
            str(file): "\n".join(file.read_text(errors="replace").splitlines()[-REPORTED_LINES:])
            for file in sorted(files)
        }

    def close(self) -> None:
        for process in list(self._processes):
            self._end(process)

    def crashes(self) -> list[str]:
        """The lines in which the test's brokers have reported a crash."""
        logs = (log.read_text(errors="replace") for log in self.folder.glob("*-broker.log"))
        return [line for log in logs for line in log.splitlines() if " event=crashed " in line]

    def _start(self, command: list[object], output: Path) -> subprocess.Popen[bytes]:
        with output.open("wb") as file:
            process = subprocess.Popen(
                [str(word) for word in command],
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
                # Buffered output would be lost if a script hangs or crashes.
                env={**os.environ, "PYTHONUNBUFFERED": "1"},
                process_group=0,
            )
        self._processes.append(process)
        return process

    def _end(self, process: subprocess.Popen[bytes]) -> None:
        """Kills the whole process group, because a script that crashes leaves its brokers running."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        self._processes.remove(process)

    @staticmethod
    def _expect_success(name: str, finished: Finished) -> str:
        # The message is the script's error, without the logs of brokers and librdkafka around it.
        lines = [
            line[:400] for line in finished.output.splitlines() if not re.search(r" level=|^%\d\|", line)
        ]
        assert finished.status == 0, "\n".join([f"{name} ended with status {finished.status}", *lines[-12:]])
        return finished.output


def make_certificates(system: System, folder: Path, *options: object) -> None:
    made = system.run(system.dmq, "tls", "make-test-certificates", folder, "--host", "127.0.0.1", *options)
    assert made.status == 0


def stores(certificates: Path) -> dict[str, str]:
    return {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": f"{certificates}/node.pem",
        "ssl.truststore.location": f"{certificates}/ca.pem",
    }
