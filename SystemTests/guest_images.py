"""Makes the disk and the kernels of the guests from Debian's packages, and keeps them in .build/guests.

Run it as a program, as root and with a network. An interrupted run keeps the parts that were complete.
"""

import hashlib
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

from harness import ROOT

# The release of Debian that has each kernel.
KERNELS = {"5.10": "bullseye", "6.1": "bookworm", "6.12": "trixie"}
HOST, GUEST = "10.77.0.1", "10.77.0.2"
CACHE = ROOT / ".build/guests"

PACKAGES = [
    *"systemd-sysv udev dbus kmod initramfs-tools openssh-server procps iproute2 curl kcat".split(),
    *"e2fsprogs xfsprogs dmsetup".split(),
    # dmq's package depends on these.
    *"libmicrohttpd12 libpcre2-8-0 libsnappy1v5 libsqlite3-0 liburing2 libyaml-0-2".split(),
    *"docker.io containerd containernetworking-plugins apparmor conntrack iptables busybox-static".split(),
]
FILES = {
    "etc/hostname": "guest",
    "etc/hosts": "127.0.0.1 localhost guest\n::1 localhost",
    "etc/resolv.conf": f"nameserver {HOST}",
    "etc/fstab": "share /share 9p trans=virtio,msize=524288 0 0",
    # A second family of addresses has `localhost` lead to ::1 too, as on most machines.
    "etc/systemd/network/guest.network": (
        f"[Match]\nName=eth0\n[Network]\nAddress={GUEST}/24\nAddress=2001:db8::2/64\nGateway={HOST}"
    ),
    "etc/systemd/system.conf.d/slow.conf": (
        "[Manager]\nDefaultTimeoutStartSec=900\nDefaultDeviceTimeoutSec=900"
    ),
    "etc/ssh/sshd_config.d/guest.conf": "UsePAM no\nUseDNS no",
    "etc/initramfs-tools/conf.d/guest": "MODULES=list\nCOMPRESS=gzip\nRESUME=none\nBUSYBOX=n",
    "etc/initramfs-tools/modules": "virtio_pci\nvirtio_blk\ncrc32c_generic\next4",
    "etc/modules": "9pnet_virtio",
}
# Tests start the engines when they need them.
IDLE_UNITS = ["docker.service", "docker.socket", "containerd.service", "e2scrub_reap.service"]
# Another recipe makes another disk.
DISK_FOLDER = CACHE / f"disk-{hashlib.sha256(Path(__file__).read_bytes()).hexdigest()[:12]}"


def call(*words: object) -> None:
    subprocess.run([str(word) for word in words], check=True)


def cached(folder: Path, make: Callable[[Path], None]) -> Path:
    """Has `make` fill the folder, unless an earlier run has completed it."""
    if not folder.exists():
        print(f"making {folder}", flush=True)
        draft = folder.with_name(f"{folder.name}.draft")
        if draft.exists():
            # An interrupted mmdebstrap may have left /dev mounted.
            call("rm", "--recursive", "--one-file-system", draft)
        draft.mkdir(parents=True)
        make(draft)
        draft.rename(folder)
    return folder


def bootstrap(suite: str, target: Path, *options: str) -> None:
    call("unshare", "--mount", "mmdebstrap", "--quiet", *options, suite, target)


def unpacked_kernel(version: str) -> Path:
    options = ["--variant=extract", "--include=linux-image-amd64"]
    return cached(CACHE / f"linux-{version}", lambda folder: bootstrap(KERNELS[version], folder, *options))


def installed_system() -> Path:
    name = hashlib.sha256(" ".join(PACKAGES).encode()).hexdigest()[:12]
    options = ["--variant=minbase", "--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr"]
    options.append(f"--include={','.join(PACKAGES)}")
    return cached(CACHE / f"system-{name}", lambda folder: bootstrap("bookworm", folder, *options))


def add_kernel(version: str, root: Path, folder: Path) -> None:
    """Puts the modules into `root`, and what the guest boots from into `folder`."""
    package = unpacked_kernel(version)
    (modules,) = {path.resolve() for path in package.glob("**/lib/modules/*")}
    release = modules.name
    (root / "usr/lib/modules").mkdir(exist_ok=True)
    call("cp", "--archive", "--link", modules, root / "usr/lib/modules")
    # Real drivers are most of a kernel.
    for unused in ("sound", "drivers/gpu", "drivers/media", "drivers/net/ethernet", "drivers/net/wireless"):
        shutil.rmtree(root / "usr/lib/modules" / release / "kernel" / unused)
    shutil.copy(package / f"boot/config-{release}", root / "boot")
    shutil.copy(package / f"boot/vmlinuz-{release}", folder / f"vmlinuz-{version}")
    call("chroot", root, "depmod", release)
    call("chroot", root, "mkinitramfs", "-o", "/boot/initrd", release)
    (root / "boot/initrd").rename(folder / f"initrd-{version}")


def make_disk(folder: Path) -> None:
    root = folder / "root"
    call("cp", "--archive", installed_system(), root)
    call("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key")
    for name, text in (FILES | {"root/.ssh/authorized_keys": (folder / "key.pub").read_text()}).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).unlink(missing_ok=True)
        (root / name).write_text(text + "\n")
    (root / "share").mkdir()
    for wanted in list(root.glob("etc/systemd/system/*.wants/*")):
        if wanted.name in IDLE_UNITS or wanted.suffix == ".timer":
            wanted.unlink()
    network = root / "etc/systemd/system/multi-user.target.wants/systemd-networkd.service"
    network.symlink_to("/lib/systemd/system/systemd-networkd.service")
    for version in KERNELS:
        add_kernel(version, root, folder)
    shutil.copy(root / "usr/bin/busybox", folder)
    call("mke2fs", "-q", "-t", "ext4", "-N", "300000", "-d", root, folder / "root.img", "30G")
    shutil.rmtree(root)


if __name__ == "__main__":
    cached(DISK_FOLDER, make_disk)
