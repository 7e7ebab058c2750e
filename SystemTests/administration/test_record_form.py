"""Records keep their content and their meaning through each export and each import."""

import contextlib
import json
import os
import pty
import shutil
import subprocess
import time

import pytest

from harness import BROKER_SECONDS, ROOT
from record_sites import AVRO, ITEM, PROTOBUF, Record, Site, lines
from scripts.waiting import eventually

COUNT = 60
RECEIVE = "queues/workers/topics/t/receive?decode=true&limit=1000&waitMs=1s"


@pytest.fixture
def source(system):
    site = Site(system)
    site.register_all()
    return site


@pytest.fixture
def target(system):
    """Its ID 1 reads the same bytes as another field."""
    site = Site(system)
    site.register("refunds-value", AVRO.replace("number", "cents"))
    return site


def downloaded(system, records):
    pages = shutil.copytree(ROOT / "Sources/Admin/CConsole/Pages", system.folder / "pages")
    (pages / "package.json").write_text('{"type": "module"}')
    script = "import { recordLine } from './export.js';"
    script += f"for (const one of {json.dumps(records)}) process.stdout.write(recordLine(one, 3));"
    command = ["node", "--input-type=module"]
    return subprocess.check_output(command, input=script, cwd=pages, text=True, timeout=BROKER_SECONDS)


def given_up(site):
    """Receives and rejects all records."""
    received = []

    def has_all():
        jobs = site.rest.post(RECEIVE)["records"]
        site.rest.post("queues/workers/acknowledge", {"reject": [job["receipt"] for job in jobs]})
        received.extend(jobs)
        return len(received) >= COUNT

    eventually(has_all)
    eventually(lambda: site.run("queue dead-letters workers --json").count("\n") == COUNT)
    return received


@pytest.mark.parametrize(("seed", "copies"), [(1, "true"), (2, "false")])
def test_random_records_pass_each_export_and_import(system, source, target, seed, copies):
    target.register_all()
    prefix = "errors.deadletterqueue"
    source.rest.create_topic("t", 3)
    source.rest.create_topic("dlq.t", config={f"{prefix}.group.enable": True})
    source.run(
        "config set --group workers share.auto.offset.reset=earliest"
        f" {prefix}.topic.name=dlq.t {prefix}.copy.record.enable={copies}"
    )
    source.write("t", source.random_records(seed, COUNT))
    assert source.read("t") == source.random_records(seed, COUNT)
    page = source.rest.get("storage/topics/t/records?decode=true&limit=1000")
    exports = {
        "consume": source.run("consume t -e --json"),
        "decoded": source.run("consume t -e --json --decode"),
        "read": lines(source.objects("t")),
        "base64": lines(source.objects("t", "decode=true&encoding=base64")),
        "search": json.dumps(page),
        "console": downloaded(system, page["records"]),
        "received": lines(given_up(source)),
        "letters": source.run("queue dead-letters workers --json"),
        "decoded-letters": source.run("queue dead-letters workers --json --decode"),
    }
    for name, text in exports.items():
        assert target.run(f"produce {name} --from-json", text) == "", name
        target.rest.create_topic(f"{name}-posted", 3)
        assert "warning" not in target.rest.post(f"storage/topics/{name}-posted/records", text.encode(), 201)
        for topic in name, f"{name}-posted":
            found, wanted = target.read(topic), target.random_records(seed, COUNT)
            if "letters" in name:
                # A letter has the time at which its record was given up.
                found, wanted = ([one._replace(timestamp=0) for one in some] for some in (found, wanted))
            assert found == wanted, topic


def test_a_missing_schema_is_named_before_anything_is_written(system, source, target):
    source.run("produce avro", "plain\n" * 10_000)
    source.run("produce avro --schema avro-value", '{"number":4711}')
    export = source.run("consume avro -e --json")
    (system.folder / "in").write_text(export)
    last, guid = export.splitlines()[-1], source.schemas["avro-value"]["guid"]
    target.rest.create_topic("t")
    error = target.run("produce t --from-json --file in", status=1)
    assert "line 10001 of in" in error and f"schema show --id {guid} --only-schema" in error
    assert target.rest.post("storage/topics/t/records", json.loads(last), 404)["error"] == "unknown_schema"
    assert target.read("t") == []
    target.run("produce t --from-json --keep-schema-ids", last)
    target.rest.post("storage/topics/t/records?keepSchemaIds=true", json.loads(last), 201)
    target.run("schema register t-value", source.run(f"schema show --id {guid} --only-schema"))
    target.run("produce t --from-json", last)
    assert target.run("consume t -e --decode").split() == ['{"cents":4711}'] * 2 + ['{"number":4711}']


def test_references_count_by_their_texts_and_not_by_their_versions(source, target):
    source.run("produce t --schema proto-value --message Second", '{"item":{"number":5}}')
    export = source.run("consume t -e --json")
    target.register("item", ITEM.replace("number", "cents"), "PROTOBUF")
    target.register("other", PROTOBUF, "PROTOBUF", 1)
    assert target.schemas["other"]["guid"] == source.schemas["proto-value"]["guid"]
    assert "refers to other schemas" in target.run("produce early --from-json", export)
    target.register("item", ITEM, "PROTOBUF")
    target.register("t-value", PROTOBUF, "PROTOBUF", 2)
    target.run("produce t --from-json", export)
    assert target.run("consume t -e --decode") == '{"item":{"number":5}}\n'
    # Exported files must stay readable.
    assert json.loads(export)["valueSchema"]["fingerprint"] == "c890db78b2b72a9c"


def test_numbers_that_look_like_schema_ids_stay_as_they_are(source, target):
    target.register_all()
    # The first two begin with the ID 1, and the rest of the second fits that schema.
    keys = [(number << 24).to_bytes(8) for number in range(100, 300)]
    keys = [b"\0\0\0\0\1\0\0\0\0", b"\0\0\0\0\1\x80\x80\1", *keys]

    def records(site):
        # A record that does not fit the topic's own schema is still one of that schema.
        return [Record(0, 1, key, None, []) for key in keys] + [
            Record(0, 1, None, site.prefix("avro-value"), [])
        ]

    source.write("avro", records(source))
    target.run("produce t --from-json", source.run("consume avro -e --json"))
    assert target.read("t") == records(target)
    target.run("produce decoded --from-json", source.run("consume avro -o 1 -n 1 --json --decode"))
    assert target.read("decoded")[0].key == keys[1]


def test_values_of_eight_bytes_are_translated_like_their_neighbours_or_their_origin(source, target):
    target.register_all()
    values = '{"number":10000}\n{"number":1}\n'
    source.run("produce t --schema avro-value", values)
    for option in "", "--decode":
        export = source.run(f"consume t -e --json {option}")
        assert target.run("produce t --from-json", export) == ""
        target.rest.post("storage/topics/t/records", export.encode(), 201)
    newest = source.rest.get("storage/topics/t/records?decode=true&order=newest")
    target.run("produce t --from-json", json.dumps(newest))
    assert target.run("consume t -e --decode") == values * 5
    source.run("produce letters --schema avro-value -H __dlq.errors.topic=avro", values.split()[0])
    assert "guid" in source.run("consume letters -e --json") and source.objects("letters")[0]["valueSchema"]


def test_a_copy_that_is_not_known_to_be_misread_goes_on_with_a_warning(source, target):
    source.run("produce t --schema plain-value", '"a"\n"b"')
    export = source.run("consume t -e --json")
    assert target.run("produce t --from-json", export).count("is not registered here") == 1
    assert target.read("t") == source.read("t")
    redacted = json.loads(export.splitlines()[0]) | {"value": "redacted"}
    timed = redacted | {"keyHex": f"{1_700_000_000_000:016x}"}
    assert target.run("produce t --from-json", lines([redacted, timed])) == ""


def test_exports_of_earlier_releases_are_imported_with_a_warning(source):
    place = {"partition": 0, "offset": 7, "timestamp": 1, "key": None, "headers": []}
    earlier = [
        {"topic": "t", "timestampType": "CreateTime", "valueHex": "0000000001f80a"},
        {"value": {"number": 700}, "valueSchemaId": 1},
        {"valueHex": "0000000001f80a", "valueError": "no registry", "valueSchemaId": 1},
        {"valueBase64": "AAAAAAH4Cg==", "valueDecoded": {"schemaId": 1, "json": '{"number":700}'}},
        {"deliveryCount": None, "reason": "rejected", "valueHex": "0000000001f80a"},
    ]
    for fields in earlier:
        assert source.run("produce t --from-json", lines([place | fields] * 2)).count("schema ID 1,") == 1
        assert "schema ID 1," in source.rest.post("storage/topics/t/records", place | fields, 201)["warning"]
    assert source.run("consume t -e --decode") == '{"number":700}\n' * 15

    second = place | {"value": {"item": {}}, "valueSchemaId": source.schemas["proto-value"]["id"]}
    assert '"message":NAME' in source.run("produce p --from-json", lines([second]), 1)
    header = {"key": "__value_schema_id", "valueHex": source.prefix("proto-value").hex() + "0202"}
    for more in {"valueSchema": {"message": "Second"}}, {"headers": [header]}:
        source.run("produce p --from-json", lines([second | more]))
    assert source.run("consume p -e --decode") == '{"item":{}}\n' * 2

    cut = source.rest.get("storage/topics/t/records?previewBytes=3")["records"][0]
    unmarked = {name: value for name, value in cut.items() if name != "isCut"}
    for record, reason in (cut, "shortened"), (unmarked, "shortened"), (place, "no value"):
        assert reason in source.run("produce t --from-json", lines([record]), 1)
        assert reason in source.rest.post("storage/topics/t/partitions/0", record, 400)["message"]


def test_a_new_topic_fits_the_export_and_a_small_one_is_refused_first(system):
    site = Site(system)
    site.rest.create_topic("t", 6)
    site.run("produce t -p 0", "a")
    export = site.run("consume t -e --json")
    site.run("produce copy --from-json", export)
    assert site.partition_count("copy") == 6

    # Earlier releases do not print the count, and partition 4 comes after the first piece of the input.
    earlier = lines([{"partition": number, "offset": 0, "value": "x" * 600_000} for number in (0, 0, 4)])
    (system.folder / "in").write_text(earlier)
    site.run("produce piped --from-json", earlier)
    site.run("produce filed --from-json --file in")
    for topic in "piped", "filed":
        assert [record.partition for record in site.read(topic)] == [0, 0, 4]

    site.rest.create_topic("small", 2)
    error = site.run("produce small --from-json --file in", status=1)
    assert (
        "line 3 of in" in error and "alter small --partitions 5" in error and "nothing was written" in error
    )
    with (system.folder / "in").open() as file:
        command = [system.dmq, "produce", "small", "--from-json", "-b", site.address]
        assert subprocess.call(command, stdin=file, timeout=BROKER_SECONDS) == 1
    body = {"records": [{"partition": 0, "value": ""}, {"partition": 2, "value": ""}]}
    assert site.rest.post("storage/topics/small/records", body, 400)["record"] == 1
    assert site.read("small") == []
    site.rest.post("storage/topics/small/records?repartition=true", body, 201)
    assert "the exported one has 6" in site.run("produce small --from-json", export)
    assert "2 records written before it" in site.run("produce small --from-json", earlier, 1)
    assert site.partition_count("small") == 2

    strict = Site(system, {"auto.create.topics.enable": "false"})
    assert "topic create t --partitions 6" in strict.run("produce t --from-json", export, 1)


def test_a_terminal_gets_numbers_and_escapes_and_a_pipe_gets_bytes(system):
    site = Site(system)
    keys = [(7).to_bytes(8), (-2).to_bytes(4, signed=True), b"abcd", b"\0\xffa"]
    site.write("t", [Record(0, 1, key, "é\t\x1b[2J".encode(), [(b"\a", key)]) for key in keys])
    command = [system.dmq, "consume", "t", "-e", "-b", site.address, "-f"]
    assert subprocess.check_output([*command, "%k"], timeout=BROKER_SECONDS) == b"".join(keys)
    screen, terminal = pty.openpty()
    subprocess.run([*command, "%k %K %v %h\\n"], stdout=terminal, timeout=BROKER_SECONDS, check=True)
    os.close(terminal)
    shown = b""
    with contextlib.suppress(OSError):
        while more := os.read(screen, 4096):
            shown += more
    os.close(screen)
    wanted = [("7", 8), ("-2", 4), ("abcd", 4), ("\\x00\\xffa", 3)]
    assert shown.decode().splitlines() == [
        f"{key} {size} é\t\\u001b[2J \\u0007={key}" for key, size in wanted
    ]


def test_a_schema_id_that_a_filter_has_set_is_kept(source):
    source.register("cents-value", AVRO.replace("number", "cents"))
    old, new = source.prefix("avro-value"), source.prefix("cents-value")
    by_guid = [source.prefix(name, is_guid=True) + b"\2" for name in ("avro-value", "cents-value")]
    header = b"__value_schema_id"

    def records(prefix, long):
        return [Record(0, 1, prefix + b"\2", long, []), Record(0, 1, None, b"\2", [(header, prefix)])]

    source.write("t", records(old, by_guid[0]))
    first, second = map(json.loads, source.run("consume t -e --json").splitlines())
    first |= {"keyHex": (new + b"\2").hex(), "valueHex": by_guid[1].hex()}
    first = {name: value for name, value in first.items() if name not in ("key", "value")}
    second["headers"] = [{"key": header.decode(), "valueHex": new.hex()}]
    decoded = json.loads(source.run("consume t -o 1 -e --json --decode"))
    decoded |= {"value": {"cents": 1}, "valueSchemaId": source.schemas["cents-value"]["id"]}
    edited = lines([first, second, decoded])
    assert source.run("produce copy --from-json", edited).count("after the export") == 1
    assert (
        "after the export" in source.rest.post("storage/topics/copy/records", edited.encode(), 201)["warning"]
    )
    wanted = records(new, by_guid[1])
    assert source.read("copy") == [*wanted, wanted[1]] * 2

    # Release 0.5.0 does not print the ID, so only the subject of the topic shows the edit.
    del second["valueSchema"]["hex"]
    assert "unclear which is meant" in source.run("produce cents --from-json", lines([second]), 1)
    source.run("produce cents --from-json --keep-schema-ids", lines([second]))
    assert source.read("cents") == wanted[1:]


def test_records_that_retention_would_delete_are_announced_first(system):
    site = Site(system, {"log.retention.ms": str(7 * 86_400_000)})
    old = {"key": "k", "value": "old", "timestamp": 1_000_000}
    # The refused line comes before the old one, which is beyond the first piece of the input.
    (system.folder / "in").write_text(lines([{"wrong": 1}, {"value": "x" * 1_100_000}, old]))
    error = site.run("produce t --from-json --file in", status=1)
    assert "line 3 of in: its timestamp 1970" in error and "nothing was written" in error
    as_text = old | {"timestamp": "2020-01-01T00:00:00Z"}
    assert site.run("produce t --from-json", lines([as_text] * 2)).count("retention.ms=604800000") == 1
    assert "retention" in site.run("produce t --timestamp 2020-01-01T00:00:00Z", "a")
    assert (
        "Record 1"
        in site.rest.post("storage/topics/t/records", lines([{"value": ""}, old]).encode(), 201)["warning"]
    )
    assert (
        site.run("produce t --from-json", lines([old | {"timestamp": int(time.time() - 86_400) * 1000}]))
        == ""
    )
    assert "too old" in site.rest.post("storage/topics/t/records", old | {"offset": 0}, 400)["message"]
    for setting in "cleanup.policy=compact", "retention.ms=-1", "message.timestamp.type=LogAppendTime":
        topic = setting.partition(".")[0]
        site.run(f"topic create {topic} -c {setting}")
        assert site.run(f"produce {topic} --from-json", lines([old])) == ""
        assert "warning" not in site.rest.post(f"storage/topics/{topic}/records", old, 201)


def test_text_in_a_topic_with_a_schema_gives_a_warning(source):
    source.register("keyed-key", AVRO)
    assert source.run("produce avro", "a\nb").count("--schema avro-value") == 1
    assert "line 2" in source.run("produce avro --from-json", lines([{"value": None}, {"value": "a"}]))
    assert "--key-schema keyed-key" in source.run("produce keyed -k a --schema avro-value", '{"number":1}')
    for path in "records", "partitions/0":
        assert "avro-value" in source.rest.post(f"storage/topics/avro/{path}", {"value": "a"}, 201)["warning"]
    assert (
        source.run("produce avro -k a --schema avro-value", '{"number":1}')
        == source.run("produce av", "a")
        == ""
    )
    assert "warning" not in source.rest.post("storage/topics/avro/records", {"valueJson": {"number": 1}}, 201)
