"""Without further settings, only this machine reaches a node, and only its user reads what dmq writes."""

import os
import re
import stat
from pathlib import Path

import pytest

from commands import dmq
from harness import ROOT
from scripts.waiting import wait_for

# A network of the node's own, where port 9092 is free. There 10.9.0.1 is the machine's other address.
SET_UP = 'ip link set lo up && ip address add 10.9.0.1/32 dev lo && exec "$@"'
OWN_NETWORK = ["unshare", "--map-root-user", "--net", "sh", "-c", SET_UP, "sh"]
METADATA = "__cluster_metadata-0"


def start_in_own_network(system, options, *variables):
    server = [system.dmq, "server", "--data-dir", system.new_path("data"), *options.split()]
    return system.start("broker", *OWN_NETWORK, "env", *variables, *server)


def in_network_of(process):
    return ["nsenter", "--target", process.pid, "--user", "--net", "--preserve-credentials"]


def accepts(system, process, address):
    """Whether the address accepts connections in the network of the process."""
    connect = f"exec 3<>/dev/tcp/{address.replace(':', '/')}"
    return system.run(*in_network_of(process), "bash", "-c", connect).status == 0


def test_a_node_without_settings_serves_only_this_machine(system):
    process, log = start_in_own_network(system, "")
    wait_for("the broker's start", lambda: "data in" in log.read_text())
    assert system.run(*in_network_of(process), system.dmq, "topic", "create", "orders").status == 0
    assert not accepts(system, process, "10.9.0.1:9092")
    assert "only this machine is served" in log.read_text()


@pytest.mark.parametrize(
    "options, variables, port, is_open",
    [
        ("--listen 9093", [], 9093, False),
        ("--set advertised.listeners=PLAINTEXT://localhost:9092", [], 9092, False),
        ("--set controller.quorum.bootstrap.servers=localhost:9092", [], 9092, False),
        ("--listen :9093", [], 9093, True),
        ("--set advertised.listeners=PLAINTEXT://10.9.0.1:9092", [], 9092, True),
        ("--set controller.quorum.voters=1@10.9.0.1:9092", [], 9092, True),
        ("--listen 9093 --set controller.quorum.voters=1@10.9.0.1:9093", [], 9093, True),
        ("--listen 127.0.0.1:9093 --set advertised.listeners=PLAINTEXT://10.9.0.1:9093", [], 9093, False),
        ("--ignore-environment", ["DMQ_IN_IMAGE=true"], 9092, True),
    ],
)
def test_other_addresses_are_served_when_a_setting_asks_for_them(system, options, variables, port, is_open):
    process, log = start_in_own_network(system, options, *variables)
    wait_for("the broker's start", lambda: "data in" in log.read_text())
    assert accepts(system, process, f"127.0.0.1:{port}")
    assert accepts(system, process, f"10.9.0.1:{port}") == is_open


@pytest.mark.parametrize("setting", ["advertised.listeners=PLAINTEXT://", "controller.quorum.voters=1@"])
def test_another_loopback_address_opens_no_other_one(system, setting):
    process, log = start_in_own_network(system, f"--set {setting}127.0.0.2:9092")
    wait_for("the broker's start", lambda: "data in" in log.read_text())
    assert accepts(system, process, "127.0.0.2:9092") and not accepts(system, process, "10.9.0.1:9092")


def test_the_printed_docker_commands_publish_to_this_machine_only():
    for name in ("docs/reference/containers.md", "packaging/Dockerfile"):
        (published,) = re.findall(r"docker run --publish (\S+)", (ROOT / name).read_text())
        assert published.startswith("127.0.0.1:")


@pytest.fixture
def open_umask():
    previous = os.umask(0)
    yield
    os.umask(previous)


def mode(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode) & 0o777


def fill(system, data, settings=None):
    broker = system.broker(settings, data)
    dmq(system, f"produce salaries -b {broker.address}", b"secret\n")
    return broker


def test_all_files_of_a_node_are_private_whatever_the_umask(system, open_umask):
    root = system.new_path("root")
    (root / "bucket").mkdir(parents=True)
    settings = {"dmq.remote.storage.url": (root / "bucket").as_uri(), "dmq.journal.dir": root / "journal"}
    broker = fill(system, root / "data", settings)
    tiered = "-c remote.storage.enable=true -c dmq.remote.upload.interval.ms=500"
    dmq(system, f"topic create tiered {tiered} -b {broker.address}")
    dmq(system, f"produce tiered -b {broker.address}", b"secret\n")
    wait_for("an upload", lambda: list(root.glob("bucket/segments/**/*.segment")))
    broker.kill()
    modes = {path: mode(path) for path in root.rglob("*") if path != root / "bucket"}
    assert list(root.glob("journal/*/.lock")) and root / "data/salaries-0" in modes
    assert {path: oct(bits) for path, bits in modes.items() if bits & 0o077} == {}


def test_the_group_of_a_shared_directory_reads_the_segments_but_not_the_metadata_log(system, open_umask):
    data = system.new_path("data")
    data.mkdir()
    # What Kubernetes does for an fsGroup.
    data.chmod(0o2775)
    fill(system, data).stop()
    shared = [data / ".lock", data / "meta.properties", *data.glob("salaries-0/*")]
    assert mode(data / "salaries-0") == 0o750 and {mode(path) for path in shared} == {0o640}
    assert mode(data / METADATA) == 0o700


def test_a_start_closes_an_existing_metadata_log_and_leaves_other_modes(system):
    data = system.new_path("data")
    fill(system, data).stop()
    for name in (METADATA, "salaries-0"):
        (data / name).chmod(0o755)
    system.broker(data=data)
    assert (mode(data / METADATA), mode(data / "salaries-0")) == (0o700, 0o755)


def test_manual_pages_are_for_all_users(system, open_umask):
    dmq(system, "help --man-pages pages")
    assert (mode(system.folder / "pages"), mode(system.folder / "pages/dmq.1")) == (0o755, 0o644)


def test_purging_the_package_keeps_the_records(system):
    root = system.new_path("root")
    segment = root / "var/lib/dmq/orders-0/0.log"
    segment.parent.mkdir(parents=True)
    segment.touch()
    (root / "etc/dmq").mkdir(parents=True)
    # The script works on the test's folder, and does not call the machine's service manager.
    script = (ROOT / "packaging/debian/postrm").read_text().replace("deb-systemd-helper", "true")
    script = re.sub(r"/(var/lib|etc)/dmq", lambda found: f"{root}{found[0]}", script)
    assert system.run("sh", "-c", script, "postrm", "purge").status == 0
    assert segment.exists() and not (root / "etc/dmq").exists()
