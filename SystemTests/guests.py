"""A machine under QEMU's emulation, for what needs another kernel, systemd, a container engine or power cuts.

tools/guest-tests runs the whole test process in namespaces of its own. The guest's only network is a tap
device there, so clients in the test reach it directly. Emulation is slow: tests judge results, not times.
"""

import os
import shlex
import shutil
import socket
import subprocess
from collections.abc import Sequence
from pathlib import Path

from guest_images import DISK_FOLDER, GUEST, HOST
from harness import Finished, System
from scripts.waiting import wait_for

# This limit only ends what hangs.
GUEST_SECONDS = 900
# A guest that hangs while it boots is reported sooner than a command that hangs.
BOOT_SECONDS = 300
KERNEL_ARGUMENTS = (
    "root=/dev/vda rw console=ttyS0 quiet panic=-1 net.ifnames=0 fsck.mode=skip systemd.getty_auto=no"
    # These spare the emulator work.
    " mitigations=off norandmaps nowatchdog tsc=reliable"
)


def connect_network() -> None:
    names = {name for _, name in socket.if_nameindex()}
    if "tap0" in names:
        return
    assert os.getpid() == 1, "only tools/guest-tests runs these tests, in a network of their own"
    commands = ["link set lo up", "tuntap add tap0 mode tap", f"address add {HOST}/24 dev tap0"]
    subprocess.run(
        ["ip", "-batch", "-"], input="\n".join([*commands, "link set tap0 up"]), text=True, check=True
    )


class Guest:
    """`share` is the guest's /share. `disks` are sizes such as "1G", which become /dev/vdb and so on."""

    def __init__(
        self, system: System, kernel: str, cores: int = 2, megabytes: int = 2048, disks: Sequence[str] = ()
    ) -> None:
        connect_network()
        self.system, self.kernel, self.cores, self.megabytes = system, kernel, cores, megabytes
        self.share = system.new_path("share")
        self.share.mkdir()
        base = ["-b", str(DISK_FOLDER / "root.img"), "-F", "raw"]
        self._disks = [self._new_disk(*base), *(self._new_disk("-o", f"size={size}") for size in disks)]
        self.boot()

    def _new_disk(self, *options: str) -> Path:
        path = self.system.new_path("disk.qcow2")
        subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", *options, path], check=True)
        return path

    def boot(self) -> None:
        console = self.system.new_path("console.log")
        self._process, log = self.system.start(
            "qemu",
            *["qemu-system-x86_64", "-accel", "tcg,thread=multi,tb-size=1024", "-machine", "q35"],
            *["-cpu", "Westmere", "-smp", self.cores, "-m", self.megabytes, "-nodefaults", "-no-reboot"],
            *["-kernel", DISK_FOLDER / f"vmlinuz-{self.kernel}", "-append", KERNEL_ARGUMENTS],
            *["-initrd", DISK_FOLDER / f"initrd-{self.kernel}", "-display", "none"],
            *["-serial", f"file:{console}", "-device", "virtio-rng-pci"],
            *[word for disk in self._disks for word in ("-drive", f"if=virtio,format=qcow2,file={disk}")],
            *["-virtfs", f"local,path={self.share},mount_tag=share,security_model=mapped-xattr"],
            *["-netdev", "tap,id=tap,ifname=tap0,script=no,downscript=no"],
            *["-device", "virtio-net-pci,netdev=tap,romfile="],
        )

        def listens() -> bool:
            assert self._process.poll() is None, log.read_text()
            with socket.socket() as attempt:
                attempt.settimeout(2)
                return attempt.connect_ex((GUEST, 22)) == 0

        wait_for(f"the guest to boot, see {console}", listens, BOOT_SECONDS, pause=1)
        # A login takes seconds, so all commands share one connection.
        self._control = self.system.new_path("ssh")
        self._connection, _ = self.system.start("ssh", *self._ssh("-M", "-N"))
        wait_for("the connection", self._control.exists, GUEST_SECONDS)

    def _ssh(self, *options: str) -> list[object]:
        settings = ["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=error"]
        return [
            *["ssh", "-F", "none", "-i", DISK_FOLDER / "key", "-S", self._control, *options],
            *[f"-o{setting}" for setting in settings],
            f"root@{GUEST}",
        ]

    def attempt(self, script: str) -> Finished:
        """Runs commands of bash as root, up to the first that fails."""
        command = shlex.join(["bash", "-eo", "pipefail", "-c", script])
        return self.system.run(*self._ssh(), command, seconds=GUEST_SECONDS)

    def run(self, script: str) -> str:
        finished = self.attempt(script)
        assert finished.status == 0, finished.output
        return finished.output

    def offer(self, file: Path | str) -> str:
        """Returns the path at which the guest finds a copy of the file."""
        return f"/share/{Path(shutil.copy(file, self.share)).name}"

    def write(self, path: str, text: str) -> None:
        self.run(f"mkdir -p {Path(path).parent} && printf %s {shlex.quote(text)} >{path}")

    def cut_power(self) -> None:
        """The guest loses its page cache, and its disks the allocations that it has not flushed."""
        for process in (self._process, self._connection):
            process.kill()
            process.wait()
