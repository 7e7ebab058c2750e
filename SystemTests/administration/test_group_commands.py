"""`dmq group`, and `dmq consume` as a member of a group."""

from datetime import timedelta

import pytest
from kio.schema.errors import ErrorCode

from command_lines import broker_shell
from scripts.waiting import PATIENCE_SECONDS, wait_for
from single_requests import ask

# Members that join with a single request send no heartbeats.
LONG_SESSIONS = {
    "group.consumer.session.timeout.ms": 600_000,
    "group.consumer.max.session.timeout.ms": 600_000,
}


@pytest.fixture
def shell(system):
    """A broker with ten records, which kcat has read and committed in the group `readers`."""
    shell = broker_shell(system, {"num.partitions": 2, **LONG_SESSIONS})
    shell.run("seq 10 | dmq produce events -p 0")
    assert len(shell.kcat("-G readers -q -e -X auto.offset.reset=earliest events").lines) == 10
    return shell


def offsets(shell, group="readers"):
    return shell.entry(f"group describe {group}")["offsets"]


def write_keyed(shell, first, last):
    """Writes numbers to all partitions of the topic t."""
    shell.dmq("produce t --key-separator :", "".join(f"{n}:{n}\n" for n in range(first, last + 1)).encode())


def test_groups_are_listed_and_described_with_their_lag_in_records_and_in_time(shell):
    assert shell.column("group list", "group") == ["readers"]
    assert shell.dmq("group list --state Stable").lines == []
    current = offsets(shell)[0]
    assert (current["committed"], current["lag"], current["lagMilliseconds"]) == (10, 0, 0)
    shell.dmq("produce events -p 0", b"11\n12\n")
    behind = offsets(shell)[0]
    assert behind["lag"] == 2 and 0 <= behind["lagMilliseconds"] < 600_000
    text = shell.dmq("group describe readers").text
    assert "group readers  Empty  0 members" in text and "events-0" in text
    assert "no group nobody" in shell.refusal("group describe nobody")


def test_a_consumer_group_is_described_with_its_epochs_and_target_assignment(shell):
    def join(member, instance):
        error = ask(
            shell.address,
            "consumer_group_heartbeat",
            1,
            group_id="watchers",
            member_id=member,
            member_epoch=0,
            instance_id=instance,
            rebalance_timeout=timedelta(minutes=10),
            subscribed_topic_names=["events"],
            topic_partitions=[],
        ).error_code
        assert error in (ErrorCode.none, ErrorCode.coordinator_load_in_progress)
        return error == ErrorCode.none

    wait_for("the first member", lambda: join("first", "one"))
    assert join("second", None)
    listed = [(one["group"], one["type"], one["state"]) for one in shell.dmq("group list --json").objects]
    assert listed == [("readers", "classic", "Empty"), ("watchers", "consumer", "Reconciling")]
    group = shell.entry("group describe watchers --members")
    assert (group["state"], group["assignor"]) == ("Reconciling", "uniform")
    assert (group["epoch"], group["assignmentEpoch"]) == (3, 3)
    first, second = group["members"]
    assert (first["member"], first["instance"]) == ("first", "one")
    assert (first["epoch"], first["partitions"]) == (2, ["events-0", "events-1"])
    assert (second["epoch"], second["partitions"]) == (3, [])
    assert sorted([first["target"], second["target"]]) == [["events-0"], ["events-1"]]
    heading = "group watchers  Reconciling  2 members  assignor uniform  epoch 3, assigned 3"
    assert heading in shell.dmq("group describe watchers").text
    rows = shell.dmq("group describe watchers --members").lines
    assert any("first" in row and "events-0 events-1" in row for row in rows)
    assert "NON_EMPTY_GROUP" in shell.refusal("group delete watchers")


def test_offsets_are_reset_only_with_execute(shell):
    def reset(words):
        changes = shell.dmq(f"group reset-offsets readers --json {words}").objects
        return {one["partition"]: one["to"] for one in changes}

    assert reset("--to-earliest")[0] == 0
    assert offsets(shell)[0]["committed"] == 10
    assert reset("--shift-by=-3 --execute")[0] == 7
    assert offsets(shell)[0]["committed"] == 7
    assert reset("--shift-by=100")[0] == 10
    assert reset("--to-offset 4 -t events:0") == {0: 4}
    assert reset("--to-time 1970-01-01T00:00:00Z -t events") == {0: 0, 1: 0}
    assert reset("--to-time 2100-01-01T00:00:00Z -t events:0") == {0: 10}
    assert reset("--to-latest -t events:0") == {0: 10}
    assert shell.kcat("-G readers -q -e events").lines == ["8", "9", "10"]
    assert "--topic" in shell.refusal("group reset-offsets nobody --to-earliest")


def test_offsets_and_groups_are_deleted(shell):
    shell.dmq("group reset-offsets readers --to-latest -t events --execute")
    assert len(offsets(shell)) == 2
    shell.dmq("group delete-offsets readers -t events:1")
    assert [one["partition"] for one in offsets(shell)] == [0]
    assert "no committed offsets" in shell.refusal("group delete-offsets readers -t events:1")
    deleted = shell.dmq("group delete nobody readers", status=1)
    assert "GROUP_ID_NOT_FOUND" in deleted.errors and "group readers deleted" in deleted.text
    assert shell.dmq("group list").lines == []


def test_consume_commits_what_it_has_printed_and_another_client_continues(system):
    shell = broker_shell(system, {"num.partitions": 4})
    write_keyed(shell, 1, 50)
    assert sorted(map(int, shell.dmq("consume t --group g -e").lines)) == list(range(1, 51))
    assert shell.dmq("consume t --group g -e").lines == []
    write_keyed(shell, 51, 60)
    assert len(shell.dmq("consume t --group g -n 3").lines) == 3
    assert len(shell.kcat("-G g -q -e t").lines) == 7
    group = shell.entry("group describe g")
    assert [one["lag"] for one in group["offsets"]] == [0, 0, 0, 0] and group["members"] == []


@pytest.mark.seconds(8)
def test_two_consumers_share_the_partitions_and_one_that_stops_leaves_at_once(system):
    shell = broker_shell(system)
    shell.dmq("topic create t -p 4")

    def start():
        return system.start("consume", system.dmq, "consume", "t", "--group", "g", "-b", shell.address)

    def shares():
        groups = shell.dmq("group describe g --members --json", status=None).objects
        return [len(member["partitions"]) for group in groups for member in group["members"]]

    def numbers(*logs):
        return [int(line) for log in logs for line in log.read_text().splitlines() if line.isdigit()]

    def stop(process):
        process.terminate()
        process.wait(PATIENCE_SECONDS)

    first, first_log = start()
    wait_for("one member with all partitions", lambda: shares() == [4])
    second, second_log = start()
    wait_for("two members with partitions", lambda: shares() == [2, 2])
    write_keyed(shell, 1, 100)
    wait_for("all records", lambda: len(numbers(first_log, second_log)) >= 100)
    assert sorted(numbers(first_log, second_log)) == list(range(1, 101))
    assert numbers(first_log) and numbers(second_log)

    stop(first)
    # Without the member's request to leave, the coordinator would wait for the end of its session.
    assert len(shares()) == 1
    wait_for("the remaining member with all partitions", lambda: shares() == [4])
    before = len(numbers(second_log))
    write_keyed(shell, 101, 140)
    wait_for("the new records", lambda: len(numbers(second_log)) >= before + 40)
    assert sorted(numbers(second_log)[-40:]) == list(range(101, 141))
    stop(second)
    assert shell.dmq("consume t --group g -e").lines == []
