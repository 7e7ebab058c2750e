"""`dmq topic`, `dmq config` and `dmq quota`."""

from command_lines import broker_shell


def offsets(shell, topic, field):
    return [one[field] for one in shell.entry(f"topic describe {topic} --offsets")["partitions"]]


def test_topics_are_listed_and_described_with_their_offsets(system):
    shell = broker_shell(system, {"num.partitions": 3})
    assert shell.dmq("topic list").text == ""
    shell.dmq("produce b -p 1", b"1\n2\n")
    shell.dmq("produce a", b"1\n")
    assert shell.dmq("topic list").lines == ["a", "b"]
    assert shell.column("topic list", "partitions") == [3, 3]
    assert offsets(shell, "b", "firstOffset") == [0, 0, 0]
    assert offsets(shell, "b", "nextOffset") == [0, 2, 0]
    described = shell.dmq("topic describe b --offsets")
    assert "topic b" in described.text and len(described.lines) == 5
    missing = shell.dmq("topic describe c a", status=1)
    assert "topic c" in missing.errors and "topic a" in missing.text
    # Only a terminal gets colours.
    for line in ("topic describe a", "cluster info", "topic list"):
        assert "\x1b" not in shell.dmq(line).text


def test_topics_are_created_altered_and_deleted_and_refusals_say_why(system):
    shell = broker_shell(system)
    assert shell.column("topic create a b -p 3 -c retention.ms=5000", "partitions") == [3, 3]
    again = shell.dmq("topic create a c", status=1)
    assert "TOPIC_ALREADY_EXISTS" in again.errors and "topic c made" in again.text
    shell.dmq("topic create a --if-not-exists")
    assert "can be made" in shell.dmq("topic create d --dry-run").text
    for words in ("bad/name", "e -c retention.mss=1", "e -r 9"):
        assert shell.refusal(f"topic create {words}").startswith("dmq: CreateTopics")

    shell.dmq("topic alter a -p 5 -c cleanup.policy=compact")
    described = shell.entry("topic describe a")
    assert len(described["partitions"]) == 5
    assert described["config"] == {"cleanup.policy": "compact", "retention.ms": "5000"}
    assert "INVALID_PARTITIONS" in shell.refusal("topic alter a -p 2")

    assert shell.dmq("topic delete a c").lines == [f"topic {name} deleted with 0 records" for name in "ac"]
    shell.dmq("topic delete a", status=1)
    shell.dmq("topic delete a --if-exists")
    assert shell.dmq("topic list").lines == ["b"]


def test_records_are_trimmed_up_to_an_offset_a_time_or_the_end(system):
    shell = broker_shell(system, {"num.partitions": 2})
    for day in ("2026-01-01", "2026-01-02"):
        shell.dmq(f"produce t -p 0 --timestamp {day}", b"a\nb\nc\n")
    shell.dmq("produce t -p 1", b"x\n")
    assert shell.dmq("topic trim t --before-offset 1 --dry-run").lines == [
        "t-0: offsets 0 to 0 can be deleted: 1 record; this frees no space, because it ends"
        " within the first segment",
        "t-1: offsets 0 to 0 can be deleted: 1 record; this frees 1 KiB on each replica",
    ]
    assert offsets(shell, "t", "firstOffset") == [0, 0]
    shell.dmq("topic trim t:0 --before-offset 1")
    assert offsets(shell, "t", "firstOffset") == [1, 0]
    shell.dmq("topic trim t --before-time 2026-01-02")
    assert offsets(shell, "t", "firstOffset") == [3, 0]
    rest = shell.dmq("topic trim t:0 --before-offset 99")
    assert rest.text == "t-0: offsets 3 to 5 deleted: 3 records; this frees 1 KiB on each replica\n"
    shell.dmq("topic trim t --all")
    assert offsets(shell, "t", "firstOffset") == [6, 1]
    assert shell.dmq("topic trim t --all").text == "nothing to delete\n"


def test_internal_topics_are_deleted_trimmed_and_grown_only_with_force(system):
    shell = broker_shell(system)
    shell.dmq("produce t", b"x\n")
    shell.dmq("consume t --group g -e")
    for words in ("delete t", "trim --all", "alter -p 99"):
        refusal = shell.refusal(f"topic {words} __consumer_offsets")
        assert "the committed offsets of all consumer groups" in refusal
    assert shell.dmq("topic list --internal").lines == ["__consumer_offsets", "t"]
    shell.dmq("config set --topic __consumer_offsets dmq.protected=false")
    shell.dmq("topic delete __consumer_offsets --force")


def test_settings_are_listed_read_changed_and_removed(system):
    shell = broker_shell(system)
    shell.dmq("topic create t")
    assert shell.column("config set --topic t retention.ms=60000", "value") == ["60000"]
    assert shell.dmq("config get --topic t retention.ms").text == "60000\n"
    changed = shell.entry("config list --topic t --changed")
    assert (changed["name"], changed["source"]) == ("retention.ms", "DYNAMIC_TOPIC_CONFIG")
    shell.dmq("config set --topic t retention.ms=")
    for setting in ("retention.ms=soon", "nonsense=1"):
        assert "INVALID_CONFIG" in shell.refusal(f"config set --topic t {setting}")
    shell.dmq("config set --topic t retention.ms=1 --dry-run")
    assert shell.dmq("config list --topic t --changed --json").text == ""
    assert "log.dirs" in shell.dmq("config list --broker 1").text
    shell.dmq("config get --topic t nonsense", status=1)


def test_settings_take_units_and_changed_ones_are_listed_first(system):
    shell = broker_shell(system)
    shell.dmq("topic create t -c segment.ms=5000 -c retention.ms=1h30m")
    names = [line.split()[0] for line in shell.dmq("config list --topic t").lines]
    assert names[1:3] == ["retention.ms", "segment.ms"] and len(names) > 20
    assert names[3:] == sorted(names[3:])
    assert shell.dmq("config get --topic t retention.ms").text == "5400000\n"
    shell.dmq("config set --topic t retention.ms=7d 'retention.bytes=1.5 GB'")
    both = shell.dmq("config get --topic t retention.ms retention.bytes")
    assert both.lines == ["retention.ms=604800000", "retention.bytes=1500000000"]


def test_quotas_are_set_listed_and_removed(system):
    shell = broker_shell(system)
    assert shell.dmq("quota list").text == ""
    changed = shell.dmq("quota set --client importer producer_byte_rate=1MB request_percentage=50")
    assert changed.text == "producer_byte_rate, request_percentage of client importer changed\n"
    shell.dmq("quota set --user-defaults consumer_byte_rate=5")
    importer, defaults = shell.dmq("quota list --json").objects
    assert importer["client"] == "importer"
    assert importer["quotas"] == {"producer_byte_rate": 1_000_000, "request_percentage": 50}
    assert defaults["userDefaults"] is True and defaults.get("client") is None
    assert len(shell.dmq("quota list --client importer").lines) == 3

    shell.dmq("quota set --client x request_percentage=5 --dry-run")
    shell.dmq("quota remove --client importer request_percentage")
    assert shell.column("quota list", "quotas")[0] == {"producer_byte_rate": 1_000_000}
    removed = shell.dmq("quota remove --client importer")
    assert removed.text == "producer_byte_rate of client importer removed\n"
    assert shell.dmq("quota list --json").objects == [defaults]
    assert "client importer has no quotas" in shell.refusal("quota remove --client importer")
    assert "nonsense" in shell.refusal("quota set --client importer nonsense=1")
