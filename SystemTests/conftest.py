"""Options, fixtures, the order of tests, and logs in the reports of failures."""

import fcntl
import json
import os
import signal
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from cloud_stores import Cloud, open_cloud
from harness import RELEASED, ROOT, System
from lane_counts import lane_count
from object_stores import KEY_ID, SECRET, MockStore
from realms import Realm
from scripts.ports import reserve
from stored_features import SOURCE_PORT
from stored_schemas import PROFILE_PORT

CLOUD_VARIABLES = ("AWS_", "AZURE_", "GCE_", "GOOGLE_", "MINIO_", "DMQ_REMOTE_")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--dmq", type=Path, default=ROOT / ".build/release/dmq", help="the program to test")
    parser.addoption("--kafka", type=Path, help="an unpacked release of Kafka, for the tests marked kafka")
    parser.addoption("--karapace", type=Path, help="a Python that has Karapace, for the test marked karapace")
    parser.addoption("--earlier", type=Path, help="dmq of the last release, for the tests marked earlier")
    parser.addoption("--lanes", type=int, help="the number of lanes for all tests that name none")
    parser.addoption("--resume", type=Path, help="a file of the tests that have passed, which are left out")
    parser.addoption("--forbid-skips", action="store_true", help="count a skipped test as failed")


def pytest_configure(config: pytest.Config) -> None:
    # A shell starts background jobs with SIGINT ignored. Programs that tests interrupt would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # Without a handler the fixtures would not end their brokers.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # Some fixtures are programs too, and import others.
    os.environ["PYTHONPATH"] = os.pathsep.join(map(str, config.getini("pythonpath")))
    if hasattr(config, "workerinput") or config.option.collectonly:
        return
    if not os.access(config.option.dmq, os.X_OK) and not config.option.help:
        raise pytest.UsageError(f"there is no program {config.option.dmq}: build it, or name one with --dmq")
    # A stored cluster needs the ports that it had. If one is in use now, its test waits for it.
    for file in RELEASED.glob("*/cluster.json"):
        for port in json.loads(file.read_text())["ports"]:
            reserve(port)
    reserve(SOURCE_PORT)
    reserve(PROFILE_PORT)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Starts the longest tests first, and those that run alone last."""

    def seconds(item: pytest.Item) -> float:
        if item.get_closest_marker("alone"):
            return -1
        marker = item.get_closest_marker("seconds")
        return marker.args[0] if marker else 0

    if config.option.resume and config.option.resume.exists():
        passed = config.option.resume.read_text().splitlines()
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid in passed])
        items[:] = [item for item in items if item.nodeid not in passed]
    items.sort(key=seconds, reverse=True)
    # Each worker begins with two consecutive tests. A long one is paired with a short one.
    workers = getattr(config, "workerinput", {}).get("workercount", 0)
    shared = sum(seconds(item) >= 0 for item in items)
    for worker in range(min(workers, shared // 2)):
        items.insert(2 * worker + 1, items.pop(shared - 1))


@pytest.fixture(autouse=True)
def machine(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """The workers of a run share the parent of their folders, and lock a file there."""
    with (tmp_path_factory.getbasetemp().parent / "machine.lock").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX if request.node.get_closest_marker("alone") else fcntl.LOCK_SH)
        yield


@pytest.fixture(autouse=True)
def cpu_time(request: pytest.FixtureRequest) -> Iterator[None]:
    """Adds the CPU seconds of the test and its programs to the JUnit report."""
    before = sum(os.times()[:4])
    yield
    request.node.user_properties.append(("cpu_seconds", round(sum(os.times()[:4]) - before, 2)))


@pytest.fixture(autouse=True)
def profiles(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """Hides the developer's profiles from the commands. Returns the path of the test's own."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "xdg"))
    monkeypatch.delenv("DMQ_PROFILE", raising=False)
    return tmp_path / "xdg/dmq/profiles"


@pytest.fixture
def system(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[System]:
    if marker := request.node.get_closest_marker("lanes"):
        (lanes,) = marker.args
    else:
        lanes = request.config.option.lanes or lane_count(f"{request.path.name}::{request.node.name}")
    system = System(request.config.option.dmq.absolute(), tmp_path, lanes)
    yield system
    system.close()
    # A cluster hides the crash of one node from its clients.
    assert not system.crashes()


@pytest.fixture
def mock_store(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[MockStore]:
    """Hides the machine's credentials and proxies, and points all of AWS's endpoints at a mock."""
    for name in list(os.environ):
        if name.startswith(CLOUD_VARIABLES) or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    with MockStore() as store:
        for name in ["ENDPOINT_URL", "EC2_METADATA_SERVICE_ENDPOINT", "CONTAINER_CREDENTIALS_FULL_URI"]:
            monkeypatch.setenv(f"AWS_{name}", store.url)
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", KEY_ID)
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)
        monkeypatch.setenv("HOME", str(tmp_path))
        yield store
        store.shutdown()


@pytest.fixture
def realm(system: System, monkeypatch: pytest.MonkeyPatch) -> Realm:
    """A KDC, which all programs of the test use in place of the machine's."""
    realm = Realm(system)
    realm.use(monkeypatch)
    return realm


@pytest.fixture
def cloud(
    request: pytest.FixtureRequest, system: System, mock_store: MockStore, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Cloud]:
    """The store that the test's parameter, or else its module's CLOUD, names, with its token service."""
    # A request that missed the mocks would go to a cloud with HTTPS. It ends at this proxy instead.
    monkeypatch.setenv("https_proxy", mock_store.url)
    with open_cloud(system, getattr(request, "param", None) or request.module.CLOUD) as cloud:
        monkeypatch.setenv("GCE_METADATA_HOST", cloud.tokens.url.removeprefix("http://"))
        for name in ["AZURE_AUTHORITY_HOST", "AZURE_POD_IDENTITY_AUTHORITY_HOST"]:
            monkeypatch.setenv(name, cloud.tokens.url)
        yield cloud


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.skipped and item.config.option.forbid_skips:
        report.outcome, report.longrepr = "failed", str(report.longrepr)
    if report.passed and report.when == "call" and item.config.option.resume:
        with item.config.option.resume.open("a") as file:
            print(item.nodeid, file=file)
    if report.failed and "system" in item.funcargs:
        system = item.funcargs["system"]
        if report.when == "call":
            report.sections += system.logs().items()
        for count in system.lane_settings.values():
            note = f"dmq.lanes={count} on the nodes whose settings name no number"
            # Unlike the sections of the report, this one is in the JUnit file, which tools/test prints.
            if hasattr(report.longrepr, "addsection"):
                report.longrepr.addsection("lanes", note)
    return report
