"""`dmq.journal.dir` with real volumes: crashes, and a volume that hangs, is full or is lost."""

import shutil

import pytest

from clusters import ALONE, Cluster
from health_reports import codes, finding, told
from journal_loads import (
    SETTINGS,
    Load,
    discard_unsynced,
    dump,
    expect_each_record_once,
    journals,
    read_numbers,
    use_journal,
)
from runbook_entries import following
from scripts.waiting import SHORT_PAUSE, wait_for
from volumes import frozen, second_disk


class Node:
    """One node of a cluster, in the form that `Load` takes."""

    def __init__(self, cluster):
        self.address = cluster.bootstrap


def apart(folder):
    return {**SETTINGS, "dmq.journal.dir": str(folder)}


def files_on(folder):
    return sorted(folder.glob("*/dmq-journal-*"))


def crash_under_load(cluster):
    with Load(Node(cluster), partitions=20) as load:
        use_journal(load, cluster.data(1), 3000)
        cluster.stop(1, kills=True)
    discard_unsynced(cluster.data(1))
    return load


def refusal(cluster):
    assert cluster.running.pop(1).wait(60) == 1
    return cluster.log(1).splitlines()[-1]


@pytest.mark.parametrize("back_end", ["io_uring", "epoll"])
@pytest.mark.seconds(3)
def test_a_crash_is_replayed_from_the_volume_also_without_the_setting(system, back_end):
    data, folder = system.new_path("data"), system.new_path("journals")
    broker = system.broker({**apart(folder), "dmq.io.back.end": back_end}, data)
    with Load(broker, partitions=50) as load:
        use_journal(load, data, 3000)
        command = [system.dmq, "log-dirs", "-b", broker.address]
        wait_for("the journal's place", lambda: "journal on its own volume" in system.run(*command).output)
        assert str(data) in str(finding(system, broker.address, "journal-shares-disk"))
        broker.kill()
    discard_unsynced(data)
    (link,), (journal,) = journals(data), files_on(folder)
    assert link.name == journal.name and link.stat().st_size < 1 << 14
    assert dump(system, "--verify", data)[1]["summary"][0]["recordsOnlyInJournals"] > 0
    expect_each_record_once(system.broker(SETTINGS, data), load)
    assert files_on(folder) == []


@pytest.mark.seconds(6)
def test_a_node_waits_for_its_volume_after_a_crash(system):
    folder, away = system.new_path("journals"), system.new_path("unmounted")
    cluster = Cluster(system, {**apart(folder), **ALONE}, voters=1)
    load = crash_under_load(cluster)
    folder.rename(away)
    cluster.launch(1)
    assert f"{folder}/" in refusal(cluster)

    def is_down():
        return not (cluster.nodes and cluster.is_ready(1))

    with following("journal-missing", cluster, symptom=is_down) as step:
        assert "dmq runbook journal-missing" in step("journalctl", node=1)
        away.rename(folder)
        step("systemctl start", node=1)
    expect_each_record_once(Node(cluster), load)
    assert codes(system, cluster.bootstrap) <= {"journal-shares-disk", "lone-broker"}


@pytest.mark.seconds(10)
def test_an_accepted_loss_is_reported_and_the_records_return_with_the_volume(system):
    folder, away = system.new_path("journals"), system.new_path("lost")
    cluster = Cluster(system, {**apart(folder), **ALONE}, voters=1)
    load = crash_under_load(cluster)
    (name,) = (journal.name for journal in files_on(folder))
    folder.rename(away)
    cluster.launch(1)
    assert f"dmq.journal.accept.loss={name};" in refusal(cluster)
    cluster.settings["dmq.journal.accept.loss"] = name
    cluster.start(1)
    told(cluster, "records-set-aside", "dmq-journal")
    lost = load.acknowledged - set(read_numbers(Node(cluster), load.partitions))
    assert lost

    cluster.stop(1)
    shutil.rmtree(folder)
    away.rename(folder)
    cluster.start(1)
    with following("journal-left-over", cluster, leads_to="records-set-aside") as step:
        assert name in str(step.found)
        step("systemctl stop", node=1)
        shutil.move(files_on(folder)[0], cluster.data(1))
        step("systemctl start", node=1)
    kept = b"".join(path.read_bytes() for path in cluster.data(1).glob("keyed-*-stray/*.log.aside"))
    assert all(b"<%d>" % number in kept for number in lost)


@pytest.mark.seconds(16)
def test_records_are_acknowledged_while_the_volume_hangs_and_it_is_used_again(system):
    with second_disk(system) as folder:
        data = system.new_path("data")
        broker = system.broker(apart(folder), data)
        with Load(broker, partitions=20) as load:
            use_journal(load, data, 1000)
            with frozen(system, folder):
                assert "does not answer" in str(finding(system, broker.address, "journal-volume-fails"))
                load.wait_for_more(1000)
                wait_for("the end of the link", lambda: not any(path.suffix == "" for path in journals(data)))
                assert not codes(system, broker.address) & {"disk-hangs", "disk-slow"}
            wait_for("a new journal", lambda: "journal volume works again" in broker.log.read_text())
            load.wait_for_more(1000)
            wait_for("the removal of the old one", lambda: len(journals(data)) == len(files_on(folder)) == 1)
            assert not any(code.startswith("journal") for code in codes(system, broker.address))
            broker.kill()
        discard_unsynced(data)
        broker = system.broker(apart(folder), data)
        expect_each_record_once(broker, load)
        broker.kill()


@pytest.mark.seconds(5)
def test_a_node_stops_in_order_while_the_volume_hangs(system):
    with second_disk(system) as folder:
        data = system.new_path("data")
        broker = system.broker(apart(folder), data)
        with Load(broker, partitions=20) as load:
            use_journal(load, data, 1000)
            # The kernel ends the process only after the thaw.
            with frozen(system, folder):
                broker.process.terminate()
                wait_for("the marker", (data / ".kafka_cleanshutdown").exists, pause=SHORT_PAUSE)
            assert broker.wait() == 0
    broker = system.broker(SETTINGS, data)
    assert journals(data) == []
    expect_each_record_once(broker, load)


@pytest.mark.seconds(14)
def test_a_full_volume_is_reported_and_refuses_no_record(system):
    with second_disk(system) as folder:
        size = shutil.disk_usage(folder).free - (1 << 20)
        assert system.run("fallocate", "-l", size, folder / "other").status == 0
        cluster = Cluster(system, {**apart(folder), **ALONE}, voters=1)
        with Load(Node(cluster), partitions=20) as load:
            told(cluster, "journal-volume-fails", "No space left")
            load.wait_for_more(1000)
        with following("journal-volume-fails", cluster):
            (folder / "other").unlink()
        expect_each_record_once(Node(cluster), load)
        assert cluster.stop(1) == [0]
        assert files_on(folder) == journals(cluster.data(1)) == []


@pytest.mark.seconds(10)
def test_the_setting_comes_and_goes_in_rolling_restarts_of_nodes_that_share_a_volume(system):
    folder = system.new_path("journals")
    cluster = Cluster(system, SETTINGS)
    with Load(Node(cluster), partitions=30, replicas=3) as load:
        for value, count in [(folder, 3), ("", 0)]:
            cluster.settings["dmq.journal.dir"] = value
            for node in (1, 2, 3):
                assert cluster.stop(node) == [0]
                assert journals(cluster.data(node)) == []
                cluster.start(node)
                use_journal(load, cluster.data(node), 500)
            assert len(files_on(folder)) == count
            assert "journal-left-over" not in codes(system, cluster.bootstrap)
    expect_each_record_once(Node(cluster), load)


@pytest.mark.parametrize(
    ("path", "words"),
    [
        ("journals", "absolute path"),
        ("/a,/b", "one absolute path"),
        ("{data}/journals", "lies in the log directory"),
        ("/dev/shm/journals", "a crash would lose"),
    ],
)
def test_a_place_that_endangers_records_is_refused(system, path, words):
    data = system.new_path("data")
    setting = f"dmq.journal.dir={path.format(data=data)}"
    done = system.run(system.dmq, "server", "--listen", "127.0.0.1:0", "--data-dir", data, "--set", setting)
    assert done.status not in (0, None) and words in done.output
