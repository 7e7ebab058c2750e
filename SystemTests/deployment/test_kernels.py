"""The Debian package under systemd, on the kernels of Debian 11, 12 and 13."""

import re

import pytest

from checked_traffic import CheckedTraffic
from guest_images import CACHE, GUEST, KERNELS
from guests import GUEST_SECONDS, Guest
from harness import System
from scripts.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.kernels]

ADDRESS = f"{GUEST}:9092"
SETTINGS = "/etc/dmq/server.properties"
DATA = "/srv/dmq"
# The data lie on a mapped device, whose table a test can replace.
MAP = 'dmsetup {action} volume --table "0 $(blockdev --getsz /dev/vdb) {target}"'
WORKING = "linear /dev/vdb 0"


class Machine(Guest):
    def __init__(self, system, kernel, **options):
        super().__init__(system, kernel, disks=["4G"], **options)
        (package,) = (CACHE / "packages").glob("dmq_*.deb")
        self.run(f"dpkg --install {self.offer(package)}; dmq cluster health; systemctl disable dmq")
        assert self.run("uname -r").startswith(f"{kernel}.")
        self.run(f"{MAP.format(action='create', target=WORKING)}; mkdir {DATA}")

    def configure(self, *lines, data=DATA):
        self.write(SETTINGS, "\n".join([f"log.dirs={data}", f"listeners=PLAINTEXT://{ADDRESS}", *lines, ""]))

    def start_anew(self, file_system, *lines, limits=()):
        """Starts the service on a new file system, and creates the topic `events`."""
        self.run(f"systemctl stop dmq; systemctl revert dmq; ! mountpoint -q {DATA} || umount {DATA}")
        self.run(f"wipefs -aq /dev/mapper/volume; mkfs.{file_system} -q /dev/mapper/volume")
        self.configure(*lines)
        if limits:
            self.write("/etc/systemd/system/dmq.service.d/limits.conf", "\n".join(["[Service]", *limits]))
        self.run(f"mount /dev/mapper/volume {DATA}; chown dmq: {DATA}; systemctl daemon-reload; sync")
        self.run("systemctl reset-failed; systemctl start dmq")
        self.dmq("topic", "create", "events", "--partitions", 16)

    def dmq(self, *arguments):
        finished = self.system.run(self.system.dmq, *arguments, "-b", ADDRESS, "--timeout", "2m")
        assert finished.status == 0, finished.output
        return finished.output

    def unit(self, name):
        return self.run(f"systemctl show dmq --value --property {name}").strip()

    def log(self):
        """That of the service's last run."""
        return self.run(
            f"journalctl --sync; journalctl -o cat _SYSTEMD_INVOCATION_ID={self.unit('InvocationID')}"
        )

    def lane_count(self):
        return len(re.findall(r"^dmq_lane_turns_total\{", self.run(f"curl -s {ADDRESS}/metrics"), re.M))

    def uses_ring(self):
        return "io_uring" in self.run(f"ls -l /proc/{self.unit('MainPID')}/fd")


@pytest.fixture(scope="module", params=[("5.10", 2), ("6.1", 2), ("6.12", 16)], ids=list(KERNELS))
def guest(request, tmp_path_factory):
    system = System(request.config.option.dmq.absolute(), tmp_path_factory.mktemp("guest"))
    kernel, cores = request.param
    try:
        yield Machine(system, kernel, cores=cores)
    finally:
        system.close()


def traffic(**options):
    return CheckedTraffic(
        {"bootstrap.servers": ADDRESS, "reconnect.backoff.max.ms": 1000}, "events", **options
    )


@pytest.mark.parametrize("file_system, back_end", [("ext4", "auto"), ("xfs", "epoll")])
def test_a_restart_a_write_error_and_a_power_cut_lose_no_record(guest, file_system, back_end):
    guest.start_anew(file_system, f"dmq.io.back.end={back_end}")
    assert (guest.uses_ring(), guest.lane_count()) == (back_end == "auto", guest.cores)
    with traffic(rate=200, size=1000) as records:
        guest.run("systemctl restart dmq")
        records.wait_for_progress()

        guest.run(f"{MAP.format(action='load', target='error')}; dmsetup resume --nolockfs volume")
        wait_for("the node to give up", lambda: guest.unit("NRestarts") != "0", GUEST_SECONDS, pause=1)
        guest.run(f"systemctl stop dmq; {MAP.format(action='load', target=WORKING)}")
        guest.run(f"dmsetup resume --nolockfs volume; umount {DATA}; mount /dev/mapper/volume {DATA}")
        guest.run("systemctl reset-failed; systemctl start dmq")
        records.wait_for_progress(600)

        guest.cut_power()
        guest.boot()
        guest.run(f"{MAP.format(action='create', target=WORKING)}; mount /dev/mapper/volume {DATA}")
        guest.run("systemctl start dmq")
        records.wait_for_progress()
    guest.system.expect_no_damage(ADDRESS)


def test_the_node_keeps_within_the_limits_of_its_control_group(guest):
    limits = ["MemoryMax=160M", "CPUQuota=100%", "TasksMax=64", "IOWriteBandwidthMax=/dev/mapper/volume 20M"]
    guest.start_anew("xfs", limits=limits)
    assert guest.lane_count() == 1
    with traffic(rate=400, size=50_000) as records:
        # That is more than the limit, which the page cache counts against.
        records.wait_for_progress(4000)
    assert "oom_kill 0" in guest.run("cat /sys/fs/cgroup/system.slice/dmq.service/memory.events")
    assert guest.unit("NRestarts") == "0"
    guest.dmq("cluster", "health")


def test_the_service_reports_a_failed_start_and_survives_sighup(guest):
    guest.start_anew("ext4")
    process = guest.unit("MainPID")
    assert guest.unit("StatusText") == "serving"
    guest.run("systemctl kill --signal HUP dmq")
    guest.dmq("cluster", "health")
    assert guest.unit("MainPID") == process

    guest.configure("num.partitions=many")
    assert guest.attempt("systemctl restart dmq").status != 0

    guest.configure(data="/home")
    guest.run("install -d -o dmq /home; systemctl stop dmq; systemctl reset-failed")
    checked = guest.attempt(f"dmq server --check --config {SETTINGS}")
    assert checked.status == 1 and "ProtectHome=false" in checked.output
    assert guest.attempt("systemctl restart dmq").status != 0
    assert "ProtectHome=false" in guest.run("systemctl stop dmq; journalctl --sync; journalctl -u dmq -n 20")
    guest.write("/etc/systemd/system/dmq.service.d/override.conf", "[Service]\nProtectHome=false\n")
    guest.run(f"dmq server --check --config {SETTINGS}; systemctl daemon-reload; systemctl reset-failed")
    guest.run("systemctl start dmq")
    assert "ProtectHome" not in guest.log()


def test_a_shared_folder_is_named_at_the_start(guest):
    guest.configure(data="/share/data")
    guest.run("install -d -o dmq /share/data; chmod 755 /share; systemctl reset-failed; systemctl stop dmq")
    guest.attempt("systemctl start dmq")
    assert "/share/data is on the file system 9p" in guest.run("journalctl --sync; journalctl -u dmq -n 40")
    guest.run("systemctl stop dmq")
