"""The rule for commands that destroy records or access, and commands that wait for a controller."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from kio.schema.errors import ErrorCode

from clusters import Cluster
from mirror_sites import Site
from scripts.waiting import PATIENCE_SECONDS, eventually
from single_requests import ask
from terminals import at_terminal

AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


def typed(site, line, answer):
    return at_terminal([site.system.dmq, *line.split(), "-b", site.address], answer)


def test_a_terminal_is_shown_a_named_loss_and_asked(system):
    site = Site(system)
    site.dmq("topic create t -c dmq.delete.grace.ms=1h")
    site.dmq("queue create jobs")
    (system.folder / "password").write_text("secret")
    site.dmq("user add alice --password-file password")
    site.write("abc")
    for line, effect, outcome in (
        ("topic trim t --before-offset 1", "offsets 0 to 0 can be deleted", "nothing to delete"),
        ("topic delete t --json", "topic t would be deleted with 2 records", "UNKNOWN_TOPIC"),
        ("topic purge t", "topic t would be purged with 2 records", "no deleted topic t"),
        ("queue delete jobs", "topic jobs would be deleted", "no queue"),
        ("user remove alice", "this removes user alice", "no user alice"),
    ):
        status, shown = typed(site, line, "n")
        assert status == 1 and effect in shown.split("Continue?")[0] and "nothing was changed" in shown
        assert outcome not in site.dmq(f"{line} --dry-run")
        assert typed(site, line, "y")[0] == 0
        assert outcome in site.dmq(f"{line} --dry-run", None)


def test_no_question_is_asked_with_yes_in_a_script_or_about_a_missing_topic(system):
    site = Site(system)
    site.dmq("topic create a b")
    assert typed(site, "topic delete a --yes", "n")[0] == 0
    site.dmq("topic delete b")
    assert site.dmq("topic list") == ""
    status, shown = typed(site, "topic delete c", "y")
    assert status == 1 and "Continue?" not in shown


def test_a_script_needs_yes_for_what_its_command_line_does_not_name(system):
    site = Site(system, AUTHORIZER)
    for topic in "ab":
        site.dmq(f"acl add alice read topic:{topic}")
    refusal = site.dmq("acl remove alice any any", 1)
    assert refusal.count("can be removed") == 2 and "add --yes" in refusal
    site.dmq("acl remove alice read topic:a")
    assert "topic:b" in site.dmq("acl list")
    site.dmq("acl remove alice any any --yes")
    assert site.dmq("acl list") == ""

    site.dmq("topic create a")
    assert "add --yes" in site.dmq("topic elect-leaders --unclean", 1)
    site.dmq("topic elect-leaders a --unclean")


def test_only_a_shorter_retention_needs_yes_if_records_cannot_be_counted(system):
    cluster = Cluster(system, voters=1)
    cluster.start(2)
    cluster.dmq("topic", "create", "t", "-p", 2, "-r", 1, "-c", "retention.ms=1d")
    cluster.stop(2)
    cluster.wait_offline(2)
    refusal = cluster.dmq("topic", "alter", "t", "-c", "retention.ms=1h", status=1)
    assert "1 partition cannot be counted" in refusal and "add --yes" in refusal
    assert "cannot be counted" not in cluster.dmq("topic", "alter", "t", "-c", "retention.ms=2d")
    # The default does not reach a topic with a retention of its own.
    cluster.dmq("config", "set", "--broker", "all", "log.retention.ms=1h")


@pytest.mark.seconds(15)
def test_changes_wait_for_a_controller(system):
    cluster = Cluster(system, AUTHORIZER)
    cluster.dmq("topic", "create", "old", "small")
    cluster.dmq("topic", "create", "kept", "purged", "-c", "dmq.delete.grace.ms=1h")
    cluster.dmq("topic", "delete", "kept", "purged")
    cluster.catch_up()
    address = cluster.addresses[1]

    def is_refused():
        topic = {"name": "x", "num_partitions": 1, "replication_factor": 1, "assignments": [], "configs": []}
        answer = ask(address, "create_topics", 5, topics=[topic], validate_only=True)
        return answer.topics[0].error_code == ErrorCode.not_controller

    def run(line):
        words = [*line.split(), "-b", address, "--timeout", f"{PATIENCE_SECONDS}s"]
        return system.run(system.dmq, *words, seconds=2 * PATIENCE_SECONDS)

    lines = [
        "topic create new -r 1",
        "topic delete old",
        "topic alter small -p 2",
        "topic undelete kept",
        "topic purge purged",
        "acl add alice read topic:new",
        "queue create jobs -r 1",
    ]
    cluster.stop(2, 3, kills=True)
    with ThreadPoolExecutor(len(lines)) as pool:
        outcomes = pool.map(run, lines)
        # The second refusal comes after the commands have got theirs.
        for _ in range(2):
            eventually(is_refused)
        cluster.start(2, 3)
        assert [one.output for one in outcomes if one.status] == []
