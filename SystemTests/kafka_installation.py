"""Runs Kafka's Java client, and the programs of the Kafka release that `--kafka` names."""

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from subprocess import Popen, check_output

from harness import ROOT, System
from scripts.waiting import wait_for

# The tests are too short for the optimizing compiler.
JAVA_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m"]
CLUSTER_ID = "c3RyZWFtcy1ncm91cHMtMQ"


@cache
def java_class_path() -> str:
    """Installs Kafka's Java client, and compiles the scenarios for it."""
    return check_output([ROOT / "tools/java-client"], text=True).strip()


class KafkaInstallation:
    def __init__(self, system: System, folder: Path) -> None:
        self.system = system
        self._classes = system.new_path("classes")
        self._class_path = f"{self._classes}:{folder}/libs/*"

    def compile(self, *sources: Path) -> None:
        options = [*(f"-J{option}" for option in JAVA_OPTIONS), "-proc:none", "-cp", self._class_path]
        assert self.system.run("javac", *options, "-d", self._classes, *sources).status == 0

    def command(self, main_class: str, *arguments: object) -> list[object]:
        # A killed program leaves the native libraries behind that it has unpacked.
        properties = ["-Dlog4j2.level=INFO", f"-Djava.io.tmpdir={self.system.folder}"]
        return ["java", *JAVA_OPTIONS, *properties, "-cp", self._class_path, main_class, *arguments]

    def start_node(self, settings: Mapping[str, object]) -> Popen[bytes]:
        """Starts a node, and formats its directory if that does not exist."""
        file = self.system.new_path("server.properties")
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        if not Path(str(settings["log.dirs"])).exists():
            arguments = ["format", "--config", file, "--cluster-id", CLUSTER_ID]
            assert self.system.run(*self.command("kafka.tools.StorageTool", *arguments)).status == 0
        process, log = self.system.start("kafka", *self.command("kafka.Kafka", file))

        def has_started() -> bool:
            assert process.poll() is None, "Kafka has ended at its start"
            return "Kafka Server started" in log.read_text(errors="replace")

        wait_for("the start of Kafka", has_started)
        return process
