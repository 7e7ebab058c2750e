"""The topics of other registries, and the checks of dmq schema take-over."""

import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from commands import dmq
from harness import RELEASED, SECURED_NODES, listener, make_certificates
from other_registries import Node, level, version
from rest_client import Rest, basic

INT, LONG, TEXT = '"int"', '"long"', '"string"'


def compacted(records):
    last = {key: index for index, (key, _) in enumerate(records)}
    return [pair for index, pair in enumerate(records) if last[pair[0]] == index and pair[1] is not None]


@pytest.mark.parametrize(("start", "padding"), [(0, 0), (1, 0), (40, 0), (0, 1)])
def test_void_records_of_redpanda_are_ignored_at_any_offsets(system, start, padding):
    node = Node(
        system,
        *[({"keytype": "NOOP", "magic": 0}, None)] * padding,
        version("a", 1, 1, INT, seq=start, node=0),
        version("a", 1, 1, LONG, seq=start, node=1),
        level("a", "NONE", seq=start + 1, node=2),
        version("a", 2, 2, LONG, seq=start + 3, node=1),
        version("b", 1, 3, TEXT, seq=start + 4, node=1),
        ({"keytype": "DELETE_SUBJECT", "subject": "b", "seq": start + 5, "node": 0}, {"subject": "b"}),
    )
    assert [(item["id"], item["schema"]) for item in node("GET /schemas")] == [(1, INT), (2, LONG)]
    assert node("GET /config/a")["error_code"] == 40408
    assert node.run("schema take-over").count("ignored: subject a") == 2
    node.run("backup saved")
    restored = Node(system)
    restored.run("restore saved")
    assert restored("GET /schemas?deleted=true") == node("GET /schemas?deleted=true")


def test_deletions_outlast_the_compaction_of_foreign_keys(system):
    gone = version("gone", 1, 2, LONG)
    node = Node(
        system,
        version("a", 1, 1, INT, seq=0, node=0),
        level(None, "NONE"),
        gone,
        level("gone", "NONE"),
        (gone[0], ""),
    )
    assert "deleted: subject gone" in node.run("schema take-over")
    for path in "subjects/a", "subjects/a?permanent=true", "config":
        node(f"DELETE /{path}")
    later = Node(system, *compacted(node.read("_schemas")))
    assert later("GET /subjects?deleted=true") == []
    assert later("GET /config/gone?defaultToGlobal=true") == {"compatibilityLevel": "BACKWARD"}


def test_a_contested_id_keeps_its_meaning_after_compaction(system):
    node = Node(system, version("a", 1, 1, INT), version("b", 1, 1, LONG))
    node.run("schema take-over --force")
    assert node("DELETE /subjects/a/versions/1") == 1
    assert Node(system, *compacted(node.read("_schemas")))("GET /schemas/ids/1")["schema"] == INT


def test_two_losers_stay_void_without_their_winner(system):
    writes = [("w", 1, 0, 0), ("x", 1, 0, 1), ("y", 2, 1, 2), ("x", 2, 3, 1), ("y", 3, 4, 2)]
    records = [
        version(name, 1, id, f'{{"title":"{name}"}}', "JSON", seq=seq, node=by)
        for name, id, seq, by in writes
    ]
    # An empty record leaves the same gap as compaction.
    node = Node(system, ("", ""), *records[1:])
    assert [(item["subject"], item["id"]) for item in node("GET /schemas")] == [("x", 2), ("y", 3)]


def test_a_repaired_text_gets_a_new_id(system):
    node = Node(system, version("s", 1, 1, '{"title":"a","title":"b"}', "JSON"))
    node.run("schema take-over")
    assert node.register("t", '{"title":"b"}', "JSON") == 2


def test_a_stored_schema_with_a_wrong_default_can_be_shared_and_evolve(system):
    def text(*defaults):
        fields = [{"name": f"f{n}", "type": "string", "default": value} for n, value in enumerate(defaults)]
        return json.dumps({"type": "record", "name": "R", "fields": fields})

    node = Node(system, version("s", 1, 1, text(None)))
    node.run("schema take-over")
    assert [node.register("retries", text(None)), node.register("s", text(None, ""))] == [1, 2]
    assert node.register("s", text(None, "", None)) == 40901
    assert node.register("new", text(5)) == 42201
    node("PUT /config/new", {"validateNewSchemas": False})
    assert node.register("new", text(5)) == 3


def test_ids_and_guids_that_a_release_has_given_out_after_a_take_over_stay(system):
    stored = json.loads((RELEASED / "eb2ece4/taken-over.json").read_text())
    node = Node(system, *stored["records"])
    for request, answer in stored["registrations"]:
        assert node(f"POST /subjects/{answer['subject']}/versions", request) == answer
        assert node(f"GET /schemas/ids/{answer['id']}")["schema"] == answer["schema"]
        assert node(f"GET /schemas/guids/{answer['guid']}")["schema"] == answer["schema"]


# The format, the stored text, what producers send, and a schema with another meaning.
REWRITTEN = {
    "sorted": ("JSON", '{"maximum":1000.0,"type":"number"}', '{"type":"number","maximum":1e3}', ("e3", "e4")),
    "repeated key": ("JSON", '{"title":"b"}', '{"title":"a","title":"b"}', (',"title":"b"', "")),
    "draft 3": ("JSON", '{"required":true,"type":"any"}', '{"type":"any","required":true}', ("any", "null")),
    "split name": (
        "AVRO",
        '{"type":"fixed","name":"F","namespace":"n","size":1,"a":1,"b":2}',
        '{"type":"fixed","name":"n.F","b":2,"a":1,"size":1}',
        ("n.F", "m.F"),
    ),
    "full names": (
        "PROTOBUF",
        "package p; message M { optional .p.E e = 1; } enum E { A = 1; B = 2; }",
        "package p; enum E { A = 1; B = 2; } message M { optional E e = 1; }",
        ("A = 1; B = 2;", "B = 2; A = 1;"),
    ),
    "no reference": (
        "PROTOBUF",
        'import "x.proto";\nmessage M {\n  optional X x = 1;\n}\n',
        'import "x.proto"; /* new */ message M { optional X x = 1; }',
        ("= 1", "= 2"),
    ),
}


@pytest.mark.parametrize("name", REWRITTEN)
def test_a_rewritten_schema_keeps_its_id(system, name):
    kind, stored, sent, change = REWRITTEN[name]
    node = Node(system, version("s", 1, 7, stored, kind), version("t", 1, 7, sent, kind), level(None, "NONE"))
    node.run("schema take-over")
    for ending in "", "/versions", "/versions?normalize=true":
        for subject in "s", "t":
            assert [node.register(subject, text, kind, ending) for text in (stored, sent)] == [7, 7]
    assert node.register("s", sent.replace(*change), kind) != 7


def test_the_dry_run_names_subjects_and_the_level(system):
    repaired = version("repaired", 1, 1, TEXT)
    node = Node(
        system,
        version("a", 1, 1, INT),
        version("clash", 1, 1, LONG),
        version(":.team:\x1b[2J", 1, 1, LONG),
        version("broken", 1, 2, "{"),
        repaired,
        (repaired[0], None),
        level("a", "NONE"),
        ({"keytype": "MODE", "magic": 0}, {"mode": "READONLY"}),
    )
    output = node.run("schema take-over --dry-run", status=1)
    for part in "lost: subject clash", "default level BACKWARD", "a keeps the level NONE", "mode READONLY":
        assert part in output
    assert "\x1b" not in output
    report = json.loads(node.run("schema take-over --level FULL --json", status=1).splitlines()[0])
    found = [(item["kind"], item["subject"][:6]) for item in report["findings"]]
    assert found == [("lost", "clash"), ("lost", ":.team"), ("limited", "broken")] and not report["changed"]
    node.run("schema take-over --level FULL --force --dry-run")
    assert node("GET /config") == {"compatibilityLevel": "BACKWARD"}
    assert "chosen level FULL" in node.run("schema take-over --level FULL --force")
    assert node("GET /config") == {"compatibilityLevel": "FULL"}
    assert "stored level FULL" in node.run("schema take-over --level FULL")
    assert "dmq schema config" in node.run("schema take-over --level NONE", status=1)


def test_each_difference_from_the_running_registry_stops_the_take_over(system):
    same, hidden = version("a/b é?", 1, 1, INT), version("hidden", 1, 1, INT)
    ours = [same, hidden, version("id", 1, 2, LONG), version("text", 1, 3, TEXT), version("ours", 1, 1, INT)]
    node = Node(system, *ours)
    other = Node(
        system,
        same,
        (hidden[0], hidden[1] | {"deleted": True}),
        version("id", 1, 9, LONG),
        version("text", 1, 3, '"bytes"'),
        version("theirs", 1, 1, INT),
        level("id", "NONE"),
        level(None, "FULL"),
    )
    lines = node.run(f"schema take-over --force --compare http://{other.address}", status=1).splitlines()
    assert [line.removeprefix("different: ") for line in lines if line.startswith("different")] == [
        "the registry: the level is FULL there and BACKWARD here; --level FULL keeps it",
        "subject hidden: version 1 is deleted only there",
        "subject id: version 1 has the ID 9 there and 2 here",
        "subject id: the level is NONE there and BACKWARD here",
        "subject ours: version 1 is missing there",
        "subject text: version 1 with the ID 3 is another schema there",
        "subject theirs: version 1 is missing here",
    ]
    assert "no schema registry" in node.run(f"schema take-over --compare http://{other.address}/x", status=1)
    assert "this cluster" in node.run(f"schema take-over --compare http://{node.address}", status=1)
    assert node.register("new", INT) == 42205
    node.run(f"schema take-over --compare http://{Node(system, *ours).address}/")
    assert node.register("new", INT) == 1


class EmptyRegistry(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.logins.add(self.headers["Authorization"])
        self.send_response(200 if self.headers["Authorization"] else 401)
        body = b'{"compatibilityLevel": "BACKWARD"}' if self.path == "/config" else b"[]"
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def secured_registry(system):
    make_certificates(system, system.folder / "tls")
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=system.folder / "tls/ca.pem")
    context.load_cert_chain(system.folder / "tls/node.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    with HTTPServer(("127.0.0.1", 0), EmptyRegistry) as server:
        server.socket, server.logins = context.wrap_socket(server.socket, server_side=True), set()
        threading.Thread(target=server.serve_forever, args=[0.02]).start()
        yield server
        server.shutdown()


def test_the_other_registry_gets_only_its_own_login(system, secured_registry):
    address = system.broker(SECURED_NODES | listener("SASL_PLAINTEXT")).address
    login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.password=secret"

    def run(line, status=0, user="admin"):
        secured_registry.logins.clear()
        return dmq(system, f"{line} -b {address} {login} -X sasl.username={user}", status=status)

    run("topic create _schemas --partitions 1")
    check = f"schema take-over --dry-run --compare https://127.0.0.1:{secured_registry.server_port}"
    for half in "--compare-ca tls/ca.pem", "--compare-certificate tls/node.pem":
        run(f"{check} {half}", status=1)
        assert not secured_registry.logins
    check += " --compare-ca tls/ca.pem --compare-certificate tls/node.pem"
    assert "--compare-login" in run(check, status=1) and secured_registry.logins == {None}
    (system.folder / "login").write_text("eve:p@ss\r\n", "utf-16")
    for line in f"{check} --compare-login login", check.replace("//", "//eve:p%40ss@"):
        assert "eve:" not in run(line) and secured_registry.logins == set(basic("eve", "p@ss").values())
    (system.folder / "token").write_text("t" * 6000)
    run(f"{check} --compare-token token --compare-key tls/node.pem")
    assert secured_registry.logins == {"Bearer " + "t" * 6000}

    rest = Rest(address, basic("admin"))
    rest.post("storage/topics/_schemas/partitions/0", {"records": [{"key": "{}", "value": "{}"}]}, 201)
    for operation in "Describe", "AlterConfigs":
        rest.allow("bob", operation, "Topic", "_schemas")
    assert "permission Read" in run("schema take-over --force --dry-run", status=1, user="bob")
    assert "permission Read" in run("schema take-over --force", user="bob")


def test_a_known_schema_costs_less_than_parsing_it(system):
    node = Node(system)
    fields = "".join(f"M0 f{number}={number};" for number in range(1, 30))
    text = 'syntax="proto3";' + "".join(f"message M{number}{{{fields}}}" for number in range(200))

    def cpu_nanoseconds():
        threads = Path(f"/proc/{node.broker.process.pid}/task").glob("*/schedstat")
        return sum(int(file.read_text().split()[0]) for file in threads)

    def cost(spaces):
        start = cpu_nanoseconds()
        assert node.register("s", text + " " * spaces, "PROTOBUF") == 1
        return cpu_nanoseconds() - start

    new, known = (min(map(cost, range(5))) for _ in range(2))
    assert known < new / 2


def test_routes_answer_as_at_confluent(system):
    node = Node(system)

    def stating(number):
        return {"schema": INT, "metadata": {"properties": {"confluent:version": str(number)}}}

    node.register("s", INT)
    node("POST /subjects/s/versions", stating(2))
    node("PUT /config/other", {"alias": "s"})
    assert [
        node("GET /"),
        node("GET //subjects"),
        [item.get("aliases") for item in node("GET /schemas?aliases=true&subjectPrefix=o")],
        [node("POST /subjects/s", stating(number)).get("version") for number in (1, 2, 3, 7)],
    ] == [{}, ["s"], [["other"], ["other"]], [1, 2, None, None]]
    assert "aliases" not in node("GET /schemas")[0]
    assert node("PUT /config//", {"compatibility": "NONE"})["error_code"] == 42208
