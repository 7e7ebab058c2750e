"""Runs the commands of containers without a container engine. Needs root.

Each container has a network namespace, a host name and a root folder of its own, with this machine's /usr and
the tested dmq. A bridge joins them in a further namespace, "the host", on whose loopback address their ports
are published. Nothing is reachable from this machine's network.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from harness import BROKER_SECONDS, ROOT, SCRIPTS, Finished, System
from scripts.waiting import wait_for

HOST_ADDRESS = "10.92.0.254"

# Arguments: root, host name, user, working directory, pairs of source and mount point, "--", the command.
ENTER = """
root=$1 user=$3 directory=$4
hostname "$2"
shift 4
while [ "$1" != -- ]; do
    mount --rbind "$1" "$root$2"
    shift 2
done
shift
exec chroot --userspec "$user:$user" "$root" env --ignore-environment --chdir "$directory" "$@"
"""


def conda_program(name: str) -> str:
    return subprocess.check_output([ROOT / "tools/conda-program", name], text=True).strip()


class Image:
    """What the last stage of packaging/Dockerfile says about its containers."""

    def __init__(self) -> None:
        text = (ROOT / "packaging/Dockerfile").read_text().replace("\\\n", "").rpartition("\nFROM ")[2]
        words = dict(re.findall(r"^([A-Z]+) (.*)$", text, re.MULTILINE))
        self.user = int(words["USER"])
        self.directory = words["WORKDIR"]
        self.command: list[str] = json.loads(words["ENTRYPOINT"]) + json.loads(words["CMD"])
        self.environment = dict(re.findall(r"(\w+)=(\S+)", words["ENV"]))
        self.health_check = ["sh", "-c", words["HEALTHCHECK"].partition(" CMD ")[2]]
        self.own_folders = [self.directory, *re.findall(r"install -d -o dmq -g dmq (.*)", text)[0].split()]


IMAGE = Image()


class Namespace:
    """A network namespace, which a sleeping process keeps until the test ends."""

    def __init__(self, system: System) -> None:
        holder, _ = system.start("namespace", "unshare", "--net", "sleep", "infinity")
        self.pid = holder.pid
        path = f"/proc/{self.pid}/ns/net"
        wait_for("a namespace", lambda: os.readlink(path) != os.readlink("/proc/self/ns/net"))
        self.enter = ["nsenter", f"--net={path}"]
        self.ip("link set lo up")

    def ip(self, *commands: str) -> None:
        subprocess.run([*self.enter, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class Container:
    def __init__(self, system: System, name: str, address: str) -> None:
        self.system, self.name, self.address = system, name, address
        self.namespace = Namespace(system)
        self.root = system.new_path(name)
        self.environment: dict[str, str] = {}
        self.command = IMAGE.command
        # Sources by their mount points.
        self.mounts: dict[str, Path] = {}
        self._process: subprocess.Popen[bytes] | None = None
        self._log = Path(os.devnull)
        for folder in ["/etc", "/image", "/dev/shm", "/tmp", *IMAGE.own_folders]:
            self.path(folder).mkdir(parents=True, exist_ok=True)
        for folder in ["/dev/shm", "/tmp", *IMAGE.own_folders]:
            os.chown(self.path(folder), IMAGE.user, IMAGE.user)
        self.path("/dev/fd").symlink_to("/proc/self/fd")
        libraries = re.findall(r"=> (/\S+)/", subprocess.check_output(["ldd", system.dmq], text=True))
        shared = ["/usr", "/bin", "/lib", "/lib64", "/proc", "/dev/null", "/dev/urandom", "/etc/ld.so.cache"]
        shared += [folder for folder in set(libraries) if not folder.startswith(("/usr/", "/lib"))]
        self._image = {path: Path(path) for path in shared if os.path.exists(path)} | {
            "/image/dmq": system.dmq
        }

    def path(self, inside: str) -> Path:
        return self.root / inside.lstrip("/")

    def _enter(self, command: Sequence[object]) -> list[object]:
        pairs: list[object] = []
        for inside, source in (self._image | self.mounts).items():
            point = self.path(inside)
            (point if source.is_dir() else point.parent).mkdir(parents=True, exist_ok=True)
            if not point.exists():
                point.touch()
            pairs += [source, inside]
        variables = {"PATH": "/image:/usr/bin:/bin", **IMAGE.environment, **self.environment}
        return [
            *[*self.namespace.enter, "unshare", "--mount", "--uts", "bash", "-euc", ENTER, "enter"],
            *[self.root, self.name, IMAGE.user, IMAGE.directory, *pairs, "--"],
            *[f"{name}={value}" for name, value in variables.items()],
            *command,
        ]

    def run(self, *command: object) -> Finished:
        return self.system.run(*self._enter(command), seconds=BROKER_SECONDS)

    def start(self) -> None:
        self._process, self._log = self.system.start(self.name, *self._enter(self.command))

    def log(self) -> str:
        return self._log.read_text(errors="replace")

    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def wait_until(self, what: str, condition: Callable[[], bool]) -> None:
        wait_for(f"{what} of {self.name}", lambda: not self.is_running() or condition())
        assert self.is_running(), f"{self.name} has ended: {self.log()[-1000:]}"

    def wait_until_healthy(self) -> None:
        self.wait_until("the health check", lambda: self.run(*IMAGE.health_check).status == 0)

    def stop(self) -> None:
        assert self._process is not None
        self._process.terminate()
        assert self._process.wait(BROKER_SECONDS) == 0


class Host:
    def __init__(self, system: System) -> None:
        assert os.geteuid() == 0, "these tests need root, for namespaces"
        self.system = system
        self.namespace = Namespace(system)
        self.namespace.ip(
            "link add bridge0 type bridge",
            f"address add {HOST_ADDRESS}/24 dev bridge0",
            "link set bridge0 up",
        )
        self._containers: list[Container] = []
        self._hosts = "127.0.0.1 localhost\n"

    def add(self, name: str, *aliases: str) -> Container:
        number = len(self._containers) + 1
        container = Container(self.system, name, f"10.92.0.{number}")
        self.namespace.ip(
            f"link add port{number} type veth peer name eth0 netns {container.namespace.pid}",
            f"link set port{number} master bridge0 up",
        )
        container.namespace.ip(f"address add {container.address}/24 dev eth0", "link set eth0 up")
        self._containers.append(container)
        self._hosts += f"{container.address} {' '.join([name, *aliases])}\n"
        for each in self._containers:
            each.path("/etc/hosts").write_text(self._hosts)
        return container

    def serve(self, script: str, *arguments: object) -> None:
        """Starts a server from the folder `scripts`."""
        command = [*self.namespace.enter, sys.executable, "-B", SCRIPTS / script, *arguments]
        process, log = self.system.start(Path(script).stem, *command)
        wait_for(script, lambda: "listening" in log.read_text() or process.poll() is not None)
        assert process.poll() is None, log.read_text()

    def publish(self, port: int, container: Container, target: int) -> None:
        self.serve("published_port.py", port, container.address, target)

    def run(self, *command: object) -> Finished:
        return self.system.run(*self.namespace.enter, *command, seconds=BROKER_SECONDS)

    def volume(self, files: Mapping[str, bytes] | None = None) -> Path:
        """A new folder: an empty one that containers can write, or one with files that they can read."""
        folder = self.system.new_path("volume")
        folder.mkdir()
        if files is None:
            os.chown(folder, IMAGE.user, IMAGE.user)
        for name, content in (files or {}).items():
            (folder / name).write_bytes(content)
        return folder


def compose_services(file: Path) -> dict[str, Any]:
    command: list[str | Path] = [
        conda_program("docker-compose"),
        "--file",
        file,
        "config",
        "--format",
        "json",
    ]
    services: dict[str, Any] = json.loads(subprocess.check_output(command))["services"]
    return services


def compose_up(host: Host, services: Mapping[str, Any]) -> dict[str, Container]:
    """Starts dmq's image for each of these services."""
    containers = {}
    for name, service in services.items():
        container = host.add(service.get("hostname", name), name, service.get("container_name", name))
        # The output of `config` is a compose file again, in which a dollar is written twice.
        container.environment = {
            key: (value or "").replace("$$", "$") for key, value in service.get("environment", {}).items()
        }
        for volume in service.get("volumes", []):
            source = host.volume()
            if volume["type"] == "bind" and os.path.isdir(volume["source"]):
                shutil.copytree(volume["source"], source, dirs_exist_ok=True)
            container.mounts[volume["target"]] = source
        for port in service.get("ports", []):
            if "published" in port:
                host.publish(int(port["published"]), container, port["target"])
        containers[name] = container
    for container in containers.values():
        container.start()
    return containers


def exchange(place: Host | Container, servers: str, topic: str, *options: object) -> None:
    """Writes a record to each partition of a topic, and reads them, with kcat."""
    kcat = ["kcat", "-q", "-b", servers, *options]
    listed = place.run(*kcat, "-L", "-J", "-m", 60, "-t", topic)
    assert listed.status == 0
    count = len(json.loads(listed.output[listed.output.index('{"orig') :])["topics"][0]["partitions"])
    expected = [f"{servers}/{partition}" for partition in range(count)]
    assert expected, f"there is no topic {topic}"
    for partition, value in enumerate(expected):
        write = [*kcat, "-P", "-t", topic, "-p", partition, "-X", "acks=all"]
        assert place.run("sh", "-c", 'echo "$0" | "$@"', value, *write).status == 0
    assert set(expected) <= set(place.run(*kcat, "-C", "-t", topic, "-e").output.split())
