"""`dmq produce` and `dmq consume`: input, output, positions, refusals, and a broker that is killed."""

import json
import os
import random
import time

import pytest

from command_lines import Shell, broker_shell
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, SHORT_PAUSE, wait_for
from single_requests import ask


@pytest.fixture
def shell(system):
    return broker_shell(system)


def random_lines(seed):
    """Lines with and without keys, with empty values, and with bytes that are not UTF-8."""
    generator = random.Random(seed)
    keys = (b"key%d" % generator.randrange(50) if number % 7 else b"" for number in range(2000))
    return b"".join(
        b"%b\t%b\n" % (key, bytes(generator.choices(range(32, 256), k=generator.randrange(300))))
        for key in keys
    )


def test_kcat_and_dmq_read_each_others_records_with_every_codec(system, shell):
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        lines = random_lines(codec)
        (system.folder / codec).write_bytes(lines)
        shell.dmq(rf"produce ours-{codec} -z {codec} -K '\t' --file {codec}")
        assert shell.kcat(rf"-C -t ours-{codec} -e -q -f '%k\t%s\n'").output == lines, codec
        shell.kcat(f"-P -t theirs-{codec} -z {codec} -K '\t' -l {codec}")
        assert shell.dmq(rf"consume theirs-{codec} --exit --format '%k\t%v\n'").output == lines, codec


def test_lines_become_records_with_keys_headers_times_and_nulls(shell):
    written = shell.dmq(
        "produce t -K : --null -H h=1 --timestamp 2026-01-31T12:00:00Z --print", b"a:1\nb:\nc\n"
    )
    assert written.text == "t/0@0\nt/0@1\nt/0@2\n"
    assert shell.dmq(r"consume t -e -f '%p@%o %D %k=%v %K,%S %h\n'").text == (
        "0@0 2026-01-31T12:00:00.000Z a=1 1,1 h=1\n"
        "0@1 2026-01-31T12:00:00.000Z b= 1,-1 h=1\n"
        "0@2 2026-01-31T12:00:00.000Z =c -1,1 h=1\n"
    )

    before = time.time_ns() // 1_000_000
    shell.dmq("produce times --timestamp '1 hour ago'", b"old\n")
    shell.dmq("produce times", b"new\n")
    old, new = map(int, shell.dmq(r"consume times -e -f '%T\n'").lines)
    assert before <= old + 3_600_000 <= new <= time.time() * 1000


def test_json_has_one_object_for_each_record_and_other_bytes_than_text_in_hexadecimal(shell):
    written = shell.dmq("produce t -K : --json -H a=b", b"k:v\nk:\xff\n")
    assert [one["offset"] for one in written.objects] == [0, 1]
    text, binary = shell.dmq("consume t -e --json").objects
    assert (text["key"], text["value"], binary["key"], binary["valueHex"]) == ("k", "v", "k", "ff")
    assert (text["headers"], text["timestampType"]) == ([{"key": "a", "value": "b"}], "CreateTime")


def test_files_and_pipes_are_written_in_parts_repeatedly_or_whole(system, shell):
    (system.folder / "file").write_text("one;two;")
    shell.dmq("produce parts --file file -d ';' --repeat 3")
    assert shell.dmq("consume parts -e").lines == ["one", "two"] * 3
    shell.dmq("produce whole --whole-file --file file --key name")
    assert shell.dmq("consume whole -e -f '%k %v'").text == "name one;two;"
    shell.dmq("produce pipes --file <(seq 2)")
    assert shell.dmq("consume pipes -e").lines == ["1", "2"]


def test_every_kind_of_text_file_gives_the_same_records_and_raw_keeps_all_bytes(system, shell):
    text = "größe\r\n\r\nlast"
    marked = [f"\ufeff{text}".encode(encoding) for encoding in ("utf-8", "utf-16-le", "utf-16-be")]
    for number, content in enumerate([text.encode(), text.replace("\r\n", "\n").encode(), *marked]):
        (system.folder / "file").write_bytes(content)
        assert shell.dmq(f"produce t{number} --file file").errors == ""
        assert shell.dmq(f"consume t{number} -e").text == "größe\n\nlast\n", content
    shell.dmq("produce whole --whole-file --file file")
    assert shell.dmq("consume whole -e -f %v").output == marked[-1]
    raw = "a\r\nb\r\n".encode("utf-8-sig")
    shell.dmq("produce raw --raw", raw)
    assert shell.dmq("consume raw -e").output == raw


def test_reading_begins_and_ends_where_the_options_say(shell):
    records = "".join(json.dumps({"value": str(n), "timestamp": n * 1000}) + "\n" for n in range(20))
    shell.dmq("produce t --from-json", records.encode())
    shell.dmq("produce t --timestamp 20000", b"20\n")
    for options, expected in {
        "-e": range(21),
        "--from beginning -n 3": range(3),
        "--from 7 -e": range(7, 21),
        "--from -4 -e": range(17, 21),
        "--last 2 -n 2": range(19, 21),
        "--last 99 -e": range(21),
        "--from end -e": [],
        "--from-time 5000 -e": range(5, 21),
        "--from-time 20000 -e": [20],
        "--from-time 20001 -e": [],
        "--from-time 1970-01-01T00:00:17.5Z -e": range(18, 21),
        "--from-time 2100-01-01T00:00:00Z -e": [],
    }.items():
        assert shell.dmq(f"consume t {options}").lines == list(map(str, expected)), options


def test_several_topics_and_patterns_are_read_together(system):
    shell = broker_shell(system, {"num.partitions": 4})
    for topic in ("events-1", "events-2", "other"):
        shell.dmq(f"produce {topic}", topic.encode())
    assert sorted(shell.dmq("consume 'events-*' -e").lines) == ["events-1", "events-2"]
    assert len(shell.dmq("consume other 'events-?' -e").lines) == 3
    assert shell.dmq("consume other --from-time 1h -e").lines == ["other"]
    assert shell.dmq("consume other --from-time 2100-01-01 -e").lines == []
    assert "no topic matches 'x*'" in shell.refusal("consume 'x*' -e")


def test_a_reader_at_the_end_gets_later_records(system, shell):
    shell.dmq("produce t", b"old\n")
    words = ["consume", "t", "--from", "end", "-n", 3, "-b", shell.address]
    reader, log = system.start("consume", system.dmq, *words)
    # The reader skips the records that are written before it has found the log end offset.
    wait_for("the reader's exit", lambda: shell.dmq("produce t", b"new\n") and reader.poll() is not None)
    assert (reader.returncode, log.read_text()) == (0, "new\nnew\nnew\n")


def test_a_pipe_that_is_closed_early_is_no_failure(shell):
    shell.dmq("produce t", b"line\n" * 50_000)
    assert shell.run("set -o pipefail; dmq consume t -e | head -n 2").text == "line\nline\n"


def test_missing_files_partitions_and_offsets_and_colliding_names_are_refused(shell):
    assert "there is no file" in shell.refusal("produce t --file missing")
    assert "is a directory" in shell.refusal("produce t --file .")
    assert shell.dmq("topic list").text == ""
    shell.dmq("produce a.b", b"x\n")
    assert "collides with that of topic a.b" in shell.refusal("produce a_b", b"x\n")
    assert "it has 1 partitions" in shell.refusal("consume a.b -p 7 -e")
    assert "offset 1000 is not in the log of a.b-0" in shell.refusal("consume a.b --from 1000 -n 1")
    assert "no partition 3 of topic a.b" in shell.refusal("produce a.b -p 3", b"x\n")


def test_a_missing_topic_or_broker_is_named_on_the_standard_error(system):
    shell = broker_shell(system, {"auto.create.topics.enable": "false"})
    unknown = shell.retried_failure("consume nothing -e", "create the topic, or check its name")
    assert unknown.output == b"" and unknown.errors.startswith("dmq: ")
    assert "topic nothing" in unknown.errors and "\x1b" not in unknown.errors
    shell.retried_failure("produce nothing", "UNKNOWN_TOPIC_OR_PARTITION", b"x\n")
    closed = f"127.0.0.1:{free_port()}"
    shell.retried_failure(f"cluster info -b {closed}", closed)


@pytest.mark.seconds(8)
def test_each_record_is_stored_once_and_in_order_although_the_broker_is_killed(system):
    address, data, pipe = f"127.0.0.1:{free_port()}", system.new_path("data"), system.new_path("pipe")
    settings = {"listeners": f"PLAINTEXT://{address}"}
    broker, shell = system.broker(settings, data), Shell(system, address)
    shell.dmq("topic create t -p 2")
    os.mkfifo(pipe)
    options = ["--file", pipe, "-K", ":", "--batch", "1KiB", "--linger", "0s", "-b", address]
    writer, _ = system.start("produce", system.dmq, "produce", "t", *options)

    def stored_count():
        ends = [{"partition_index": index, "timestamp": -1} for index in range(2)]
        answer = ask(address, "list_offsets", 1, replica_id=-1, topics=[{"name": "t", "partitions": ends}])
        return sum(one.offset for one in answer.topics[0].partitions)

    # The writer waits for more input, so it is still running at each kill.
    with pipe.open("wb") as lines:
        for first in range(0, 100_000, 20_000):
            lines.write(b"".join(b"%d:%d\n" % (n % 2, n) for n in range(first, first + 20_000)))
            lines.flush()
            wait_for("new records", lambda first=first: stored_count() > first, pause=SHORT_PAUSE)
            broker.kill()
            broker = system.broker(settings, data)
    assert writer.wait(PATIENCE_SECONDS) == 0
    records = shell.dmq(r"consume t -e -f '%k %v\n'").lines
    for key in range(2):
        expected = [f"{key} {n}" for n in range(key, 100_000, 2)]
        assert [line for line in records if line.startswith(f"{key} ")] == expected
