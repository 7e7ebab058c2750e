"""Runs the commands of containers without a container engine. Needs root.

Each container has a network namespace, a host name and a root folder of its own, a copy of the image
that tools/image has built. A bridge joins them in a further namespace, "the host", on whose loopback address
their ports are published. Nothing is reachable from this machine's network.
"""

import functools
import json
import os
import signal
import subprocess
import sys
import tarfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from harness import BROKER_SECONDS, ROOT, SCRIPTS, Finished, System
from scripts.waiting import wait_for

HOST_ADDRESS = "10.92.0.254"
OWN_PROCESSES = ["unshare", "--pid", "--fork", "--kill-child"]
IMAGE_FILE = ROOT / ".build/image/dmq.tar"

# Arguments: root, host name, user, working directory, pairs of source and mount point, "--", the command.
ENTER = """
root=$1 user=$3 directory=$4
hostname "$2"
shift 4
mount -t proc proc "$root/proc"
while [ "$1" != -- ]; do
    # Seen from outside, an absolute link such as /var/run would lead out of the root.
    point=$root$(chroot "$root" /usr/bin/realpath -m "$2")
    mkdir -p "${point%/*}"
    [ -e "$point" ] || if [ -d "$1" ]; then mkdir -p "$point"; else touch "$point"; fi
    mount --rbind "$1" "$point"
    shift 2
done
shift
chroot "$root" /bin/mkdir -p "$directory"
exec chroot --userspec "$user" "$root" /usr/bin/env --ignore-environment --chdir "$directory" "$@"
"""


def conda_program(name: str) -> str:
    return subprocess.check_output([ROOT / "tools/conda-program", name], text=True).strip()


class Image:
    """The files of the built image, and what it says about its containers."""

    def __init__(self, folder: Path) -> None:
        assert IMAGE_FILE.exists(), "these tests need the image: run tools/package and tools/image"
        with tarfile.open(IMAGE_FILE) as archive:
            archive.extractall(folder)
        (manifest,) = json.loads((folder / "manifest.json").read_text())
        (layer,) = manifest["Layers"]
        self.root = folder / "root"
        self.root.mkdir()
        subprocess.run(["tar", "-xf", folder / layer, "-C", self.root, "--numeric-owner"], check=True)
        (folder / layer).unlink()
        config = json.loads((folder / manifest["Config"]).read_text())["config"]
        self.user: str = config["User"]
        self.directory: str = config["WorkingDir"]
        self.entry_point: list[str] = config["Entrypoint"]
        self.command: list[str] = config["Cmd"]
        self.environment: dict[str, str] = dict(pair.split("=", 1) for pair in config["Env"])
        self.health_check = health_command(config["Healthcheck"]["Test"])
        self.volumes: list[str] = list(config["Volumes"])

    def copy(self, root: Path) -> None:
        """Containers do not change the programs, so those are hard links."""
        linked = ["./usr", "./opt/dmq"]
        root.mkdir()
        copy = 'tar -c --exclude ./dev "$@" . | tar -x --numeric-owner -C "$0"'
        others = ["sh", "-c", copy, str(root), *(f"--exclude={path}" for path in linked)]
        subprocess.run(others, cwd=self.root, check=True)
        subprocess.run(["cp", "--archive", "--link", "--parents", *linked, root], cwd=self.root, check=True)

    def account(self, user: str) -> tuple[str, str]:
        """The user with its group, and its home. As in Docker, an unknown user is in the group root."""
        name, _, group = user.partition(":")
        rows = [line.split(":") for line in (self.root / "etc/passwd").read_text().splitlines()]
        row = next((row for row in rows if name in (row[0], row[2])), [name, "", name, "0", "", "/"])
        return f"{row[2]}:{group or row[3]}", row[5]


unpacked_image = functools.cache(Image)


def health_command(test: Sequence[str]) -> list[str]:
    return ["/bin/sh", "-c", *test[1:]] if test[0] == "CMD-SHELL" else list(test[1:])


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
    def __init__(self, system: System, image: Image, name: str, address: str) -> None:
        self.system, self.image, self.name, self.address = system, image, name, address
        self.namespace = Namespace(system)
        self.environment: dict[str, str] = {}
        self.command = image.entry_point + image.command
        self.user, self.directory, self.health_check = image.user, image.directory, image.health_check
        # Sources by their mount points.
        self.mounts: dict[str, Path] = {}
        self.hosts = system.new_path("hosts")
        self._process: subprocess.Popen[bytes] | None = None
        self._log = Path(os.devnull)
        self.create()

    def create(self) -> None:
        """Gives the container new files and new anonymous volumes, as `compose down` and `up` do."""
        self.root = self.system.new_path(self.name)
        self.image.copy(self.root)
        self.path("/dev/shm").mkdir(parents=True)
        self.path("/dev/shm").chmod(0o1777)
        for name, target in {"fd": "", "stdin": "0", "stdout": "1", "stderr": "2"}.items():
            self.path(f"/dev/{name}").symlink_to(f"/proc/self/fd/{target}")
        # The machine's name servers cannot be reached.
        self.path("/etc/nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files\n")

    def path(self, inside: str) -> Path:
        return self.root / inside.lstrip("/")

    def _enter(self, command: Sequence[object], processes: Sequence[str]) -> list[object]:
        mounts = {path: Path(path) for path in ("/dev/null", "/dev/urandom", "/dev/zero")}
        mounts |= {"/etc/hosts": self.hosts} | {path: self.path(path) for path in self.image.volumes}
        pairs = [
            word for inside, source in sorted((mounts | self.mounts).items()) for word in (source, inside)
        ]
        user, home = self.image.account(self.user)
        variables = {"HOME": home, "HOSTNAME": self.name, **self.image.environment, **self.environment}
        return [
            *[
                *self.namespace.enter,
                *processes,
                "unshare",
                "--mount",
                "--uts",
                "bash",
                "-euc",
                ENTER,
                "enter",
            ],
            *[self.root, self.name, user, self.directory, *pairs, "--"],
            *[f"{name}={value}" for name, value in variables.items()],
            *command,
        ]

    def _first_process(self) -> int | None:
        if self._process is None or not self.is_running():
            return None
        pid = self._process.pid
        return int(Path(f"/proc/{pid}/task/{pid}/children").read_text() or 0) or None

    def run(self, *command: object) -> Finished:
        """Runs a program of the image, beside the container's processes if it has any."""
        first = self._first_process()
        processes = [f"--pid=/proc/{first}/ns/pid"] if first else OWN_PROCESSES
        return self.system.run(*self._enter(command, processes), seconds=BROKER_SECONDS)

    def run_client(self, *command: object) -> Finished:
        """Runs a program of this machine, with the container's network and names."""
        names = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', self.hosts]
        return self.system.run(*self.namespace.enter, *names, *command, seconds=BROKER_SECONDS)

    def start(self) -> None:
        self._process, self._log = self.system.start(self.name, *self._enter(self.command, OWN_PROCESSES))

    def log(self) -> str:
        return self._log.read_text(errors="replace")

    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def wait_until(self, what: str, condition: Callable[[], bool]) -> None:
        wait_for(f"{what} of {self.name}", lambda: not self.is_running() or condition())
        assert self.is_running(), f"{self.name} has ended: {self.log()[-1000:]}"

    def wait_until_healthy(self) -> None:
        self.wait_until("the health check", lambda: self.run(*self.health_check).status == 0)

    def wait(self) -> int:
        """Returns the exit status."""
        assert self._process is not None
        return self._process.wait(BROKER_SECONDS)

    def end(self, number: signal.Signals) -> int:
        if first := self._first_process():
            os.kill(first, number)
        return self.wait()

    def stop(self) -> None:
        assert self.end(signal.SIGTERM) == 0


class Host:
    def __init__(self, system: System) -> None:
        assert os.geteuid() == 0, "these tests need root, for namespaces"
        self.system = system
        self.image = unpacked_image(system.folder.parent / "image")
        self.namespace = Namespace(system)
        self.namespace.ip(
            "link add bridge0 type bridge",
            f"address add {HOST_ADDRESS}/24 dev bridge0",
            "link set bridge0 up",
        )
        self._containers: list[Container] = []
        self._hosts = "127.0.0.1 localhost\n::1 localhost\n"

    def add(self, name: str, *aliases: str) -> Container:
        number = len(self._containers) + 1
        container = Container(self.system, self.image, name, f"10.92.0.{number}")
        self.namespace.ip(
            f"link add port{number} type veth peer name eth0 netns {container.namespace.pid}",
            f"link set port{number} master bridge0 up",
        )
        container.namespace.ip(f"address add {container.address}/24 dev eth0", "link set eth0 up")
        self._containers.append(container)
        self._hosts += f"{container.address} {' '.join([name, *aliases])}\n"
        for each in self._containers:
            each.hosts.write_text(self._hosts)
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
            os.chown(folder, int(self.image.user), int(self.image.user))
        for name, content in (files or {}).items():
            (folder / name).write_bytes(content)
        return folder


def exchange(place: Host | Container, servers: str, topic: str, *options: object) -> None:
    """Writes a record to each partition of a topic, and reads them, with kcat."""
    kcat = ["kcat", "-q", "-b", servers, *options]
    run = place.run if isinstance(place, Host) else place.run_client
    listed = run(*kcat, "-L", "-J", "-m", 60, "-t", topic)
    assert listed.status == 0
    count = len(json.loads(listed.output[listed.output.index('{"orig') :])["topics"][0]["partitions"])
    expected = [f"{servers}/{partition}" for partition in range(count)]
    assert expected, f"there is no topic {topic}"
    for partition, value in enumerate(expected):
        write = [*kcat, "-P", "-t", topic, "-p", partition, "-X", "acks=all"]
        assert run("sh", "-c", 'echo "$0" | "$@"', value, *write).status == 0
    assert set(expected) <= set(run(*kcat, "-C", "-t", topic, "-e").output.split())
