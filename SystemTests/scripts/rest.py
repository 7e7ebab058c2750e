"""Checks of the REST interface: rest.py NAME --address HOST:PORT.

Every answer is compared with the OpenAPI document that the server serves, by a validator of JSON Schema that
knows nothing of dmq, and the document with what OpenAPI 3.1 demands. Ends with status 0 when all held.
"""

import argparse
import base64
import gzip
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import threading
import time
import traceback
import urllib.parse

import confluent_kafka
import confluent_kafka.admin

CHECKS = {}
TOPICS = "/api/v1/metadata/topics"
PATIENCE_SECONDS = 60


def check(function):
    CHECKS[function.__name__.replace("_", "-")] = function
    return function


class Answer:
    def __init__(self, response, body):
        self.status = response.status
        self.headers = response.headers
        self.body = body

    @property
    def json(self):
        return json.loads(self.body)


class Document:
    """The OpenAPI document, and answers held against it."""

    def __init__(self, content):
        self.content = content

    def operation(self, method, path):
        asked = [urllib.parse.unquote(part) for part in path.split("?")[0].strip("/").split("/")]
        for template, operations in self.content["paths"].items():
            parts = template.strip("/").split("/")
            if len(parts) == len(asked) and all(p == a or p[0] == "{" for p, a in zip(parts, asked)):
                name = "get" if method == "HEAD" else method.lower()
                if name in operations:
                    return operations[name]
        return None

    def compare(self, method, path, answer, body=None):
        operation = self.operation(method, path)
        if operation is None:
            schema = {"$ref": "#/components/schemas/Error"}
            assert answer.status in (400, 404, 405), f"{method} {path}: {answer.status}"
        else:
            known = operation["responses"].get(str(answer.status))
            assert known, f"{method} {path}: the document has no status {answer.status}: {answer.body}"
            content = known["content"]
            kind = answer.headers["Content-Type"].split(";")[0]
            assert kind in content, f"{method} {path}: {kind} is none of {list(content)}"
            schema = content[kind].get("schema")
        if body is not None and operation and answer.status < 300:
            self.validate(body, operation["requestBody"]["content"]["application/json"]["schema"])
        if schema and method != "HEAD":
            self.validate(answer.json, schema)

    def validate(self, value, schema):
        whole = dict(schema)
        whole["components"] = self.content["components"]
        # Imported late, as it takes 0.3 s and every user of the harness imports this module.
        import jsonschema
        jsonschema.Draft202012Validator(whole).validate(value)


class Client:
    """A connection that is kept, whose every answer is compared with the document."""

    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        self.address = (host, int(port))
        self.connection = http.client.HTTPConnection(host, int(port), timeout=PATIENCE_SECONDS)
        self.document = None
        self.document = Document(self.call("GET", "/api/v1/openapi.json").json)

    def call(self, method, path, body=None, expected=None):
        data = None if body is None else json.dumps(body).encode()
        self.connection.request(method, path, data)
        response = self.connection.getresponse()
        answer = Answer(response, response.read())
        if self.document:
            self.document.compare(method, path, answer, body)
        if expected is not None:
            assert answer.status == expected, f"{method} {path}: {answer.status} {answer.body}"
        return answer

    def get(self, path, expected=200):
        return self.call("GET", path, expected=expected).json

    def post(self, path, body, expected=201):
        return self.call("POST", path, body, expected=expected).json

    def raw(self, *pieces, finish=True):
        """Sends bytes as they are, and gives all that comes until the server ends the connection."""
        with socket.create_connection(self.address, PATIENCE_SECONDS) as peer:
            try:
                for piece in pieces:
                    peer.sendall(piece)
                if finish:
                    peer.shutdown(socket.SHUT_WR)
            except OSError:
                # Refused before it was said to its end; the answer is there.
                pass
            return received(peer)


def received(peer):
    answer = b""
    try:
        while more := peer.recv(1 << 16):
            answer += more
    except ConnectionResetError:
        pass
    return answer


def quoted(text):
    return urllib.parse.quote(text, safe="")


def expect(found, wanted):
    assert found == wanted, f"{found!r} is not {wanted!r}"


@check
def health(client):
    expect(client.get("/health/live"), {"status": "UP"})
    expect(client.get("/health/serving"), {"status": "SERVING"})
    expect(client.get("/health/ready"), {"status": "READY"})


@check
def document(client):
    paths = client.document.content["paths"]
    names = [operation["operationId"] for methods in paths.values() for operation in methods.values()]
    expect(len(names), len(set(names)))
    import openapi_spec_validator
    openapi_spec_validator.validate(client.document.content)
    for template, methods in paths.items():
        places = [part[1:-1] for part in template.split("/") if part.startswith("{")]
        for operation in methods.values():
            declared = [p["name"] for p in operation.get("parameters", []) if p["in"] == "path"]
            expect(sorted(declared), sorted(places))


@check
def errors(client):
    expect(client.get("/nothing/here", 404)["error"], "not_found")
    assert "/health/live" in client.get("/healt/live", 404)["hint"]
    client.get("//health//live", 404)
    client.get("/health/live/", 200)
    client.get("/health/%6cive", 200)
    for path in ("/health/%00live", "/health/%", "/health/%6", "/health/%zz", "/health/%ff"):
        client.get(path, 400)
    client.get("/health/live?deep=true", 400)
    for method in ("POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE"):
        answer = client.call(method, "/health/live", expected=405)
        expect(answer.headers["Allow"], "GET, HEAD")
    head = client.call("HEAD", "/health/live", expected=200)
    expect(head.body, b"")
    expect(head.headers["Content-Length"], "15")
    # A browser that a page of somebody else's has write something.
    host = "%s:%d" % client.address
    for origin, status in (("http://evil.example", 403), ("null", 403), (f"http://{host}", 400)):
        client.connection.request("POST", TOPICS, b"{}", {"Origin": origin})
        response = client.connection.getresponse()
        answer = Answer(response, response.read())
        client.document.compare("POST", TOPICS, answer)
        expect(answer.status, status)
    # The same connection carried it all, but for what it had to be closed for.
    client.get("/health/live")


def ask(connection, path, expected, user=None, host=None):
    """Asks with a user, NAME:PASSWORD, and under another name."""
    headers = {"Authorization": f"Basic {base64.b64encode(user.encode()).decode()}"} if user else {}
    if host:
        headers["Host"] = host
    connection.request("GET", path, headers=headers)
    response = connection.getresponse()
    response.read()
    assert response.status == expected, f"{path} as {user} at {host}: {response.status}"
    return response


@check
def login(client):
    admin = confluent_kafka.admin
    users = admin.AdminClient({"bootstrap.servers": "%s:%d" % client.address})
    for name, mechanism in (("alice", "SCRAM_SHA_256"), ("bob", "SCRAM_SHA_512")):
        credential = admin.ScramCredentialInfo(admin.ScramMechanism[mechanism], 4096)
        change = admin.UserScramCredentialUpsertion(name, credential, "wön:der".encode())
        for done in users.alter_user_scram_credentials([change]).values():
            done.result(PATIENCE_SECONDS)
    closed, port = client.closed.rsplit(":", 1)
    closed = http.client.HTTPConnection(closed, int(port), timeout=PATIENCE_SECONDS)
    refused = ask(closed, TOPICS, 401)
    assert refused.headers["WWW-Authenticate"].startswith("Basic ")
    # The console has a login of its own, and its pages are there before that.
    closed.request("GET", TOPICS, headers={"X-Requested-With": "dmq-console"})
    refused = closed.getresponse()
    refused.read()
    expect((refused.status, refused.headers["WWW-Authenticate"]), (401, 'Console realm="dmq"'))
    ask(closed, "/console/app.js", 200)
    ask(closed, "/metrics", 401)
    ask(closed, "/health/live", 200, host="elsewhere.example")
    ask(closed, "/health/ready", 200)
    # Requests of several users over one connection: none has what another one may do.
    for connection, anonymous in ((closed, 401), (client.connection, 200)):
        for name in ("alice", "bob"):
            ask(connection, TOPICS, 200, f"{name}:wön:der")
            ask(connection, TOPICS, 200, f"{name}:wön:der")
            ask(connection, TOPICS, anonymous)
        for wrong in ("alice:wrong", "nobody:wön:der", "alice:", "alice"):
            ask(connection, TOPICS, 401, wrong)
    open_one = client.connection
    for host in ("elsewhere.example", "elsewhere.example:9092", "127.0.0.1.elsewhere.example", "elsewhere.example."):
        ask(open_one, TOPICS, 403, host=host)
        ask(open_one, TOPICS, 200, "alice:wön:der", host=host)
    for host in ("localhost", "LOCALHOST:1", "dmq", "dmq-0.dmq.svc.cluster.local:9092", "[::1]:9092", "10.0.0.1",
                 "proxy.example"):
        ask(open_one, TOPICS, 200, host=host)


@check
def raw(client):
    host = b"Host: x\r\n"
    get = b"GET /health/live HTTP/1.1\r\n" + host
    # Byte by byte.
    answer = client.raw(*[bytes([b]) for b in get + b"Connection: close\r\n\r\n"], finish=False)
    assert answer.startswith(b"HTTP/1.1 200 OK\r\n"), answer
    # Several at once are answered in their order.
    live, missing = get + b"\r\n", b"GET /missing HTTP/1.1\r\n" + host + b"\r\n"
    answer = client.raw(live + missing + live + get + b"Connection: close\r\n\r\n", finish=False)
    expect(re.findall(rb"HTTP/1.1 (\d+)", answer), [b"200", b"404", b"200", b"200"])
    # HTTP/1.0 closes by itself.
    assert client.raw(b"GET /health/live HTTP/1.0\r\n\r\n", finish=False).endswith(b'{"status":"UP"}')
    # A client that says no more after its request gets its answer.
    assert b"200 OK" in client.raw(live)
    for broken in (
        b"GET\r\n\r\n",
        b"GET /health/live\r\n\r\n",
        b"GET /health/live HTTP/9.9\r\n" + host + b"\r\n",
        b"GET /health/live HTTP/1.1\r\n\r\n",
        get + b"Content-Length: x\r\n\r\n",
        get + b"Content-Length: -1\r\n\r\n",
        b"POST /health/live HTTP/1.1\r\n" + host + b"Transfer-Encoding: chunked\r\n\r\nzz\r\n",
        get + b"X: " + b"y" * 70_000 + b"\r\n\r\n",
        b"GET /" + b"y" * 70_000 + b" HTTP/1.1\r\n" + host + b"\r\n",
        b"GET \0\0\0\0\r\n\r\n",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
    ):
        answer = client.raw(broken)
        status = answer[9:12]
        assert answer == b"" or b"400" <= status <= b"505", (broken[:50], answer[:200])
    client.get("/health/live")




def records_of(topic, partition=0):
    return f"/api/v1/storage/topics/{quoted(topic)}/partitions/{partition}"


@check
def cluster(client):
    brokers = client.get("/api/v1/metadata/brokers")["brokers"]
    host, port = client.address
    known = {key: brokers[0][key] for key in ("brokerId", "host", "port", "rack", "status")}
    expect(known, {"brokerId": 1, "host": host, "port": port, "rack": None, "status": "ONLINE"})
    assert brokers[0]["lastHeartbeat"] > 0
    expect(client.get("/api/v1/metadata/brokers/1")["brokerId"], 1)
    client.get("/api/v1/metadata/brokers/7", 404)
    client.get("/api/v1/metadata/brokers/x", 400)
    controller = client.get("/api/v1/metadata/controller")
    expect(controller["controllerId"], 1)
    expect(controller["controllerUrl"], f"http://{host}:{port}")
    before = client.get("/api/v1/metadata/cluster")
    client.post(TOPICS, {"topicName": "seen", "numPartitions": 3})
    after = client.get("/api/v1/metadata/cluster")
    expect(after["totalPartitions"], before["totalPartitions"] + 3)
    assert after["version"] > before["version"]
    expect(after["controllerInfo"]["controllerTerm"], controller["controllerTerm"])
    expect(after["activeMetadataNodes"], [1])
    admin = confluent_kafka.admin.AdminClient({"bootstrap.servers": f"{host}:{port}"})
    expect(admin.describe_cluster().result(PATIENCE_SECONDS).cluster_id, after["clusterId"])
    raft = client.get("/api/v1/raft/status")
    expect((raft["state"], raft["isLeader"], raft["leaderId"]), ("LEADER", True, 1))
    expect(raft["currentTerm"], controller["controllerTerm"])
    assert raft["commitIndex"] == raft["lastApplied"] >= after["version"]
    expect([(voter["nodeId"], voter["lag"]) for voter in raft["voters"]], [(1, 0)])


@check
def topics(client):
    made = client.call(
        "POST",
        TOPICS,
        {
            "topicName": "orders",
            "numPartitions": 2,
            "replicationFactor": 1,
            "config": {"retention.ms": 60000, "cleanup.policy": "compact", "unclean.leader.election.enable": True},
        },
        201,
    )
    expect(made.headers["Location"], TOPICS + "/orders")
    expect([(p["id"], p["leader"], p["replicas"], p["isr"]) for p in made.json["partitions"]],
           [(0, 1, [1], [1]), (1, 1, [1], [1])])
    expect(
        made.json["config"],
        {"cleanup.policy": "compact", "retention.ms": "60000", "unclean.leader.election.enable": "true"},
    )
    expect(client.get(TOPICS + "/orders"), made.json)
    expect(client.post(TOPICS, {"topicName": "plain"})["numPartitions"], 1)
    expect([t["topicName"] for t in client.get(TOPICS)["topics"]], ["orders", "plain"])
    # Clients of Kafka see them, and what they make is seen here.
    host, port = client.address
    admin = confluent_kafka.admin.AdminClient({"bootstrap.servers": f"{host}:{port}"})
    expect(len(admin.list_topics(timeout=PATIENCE_SECONDS).topics["orders"].partitions), 2)
    admin.create_topics([confluent_kafka.admin.NewTopic("theirs", 4, 1)])["theirs"].result(PATIENCE_SECONDS)
    expect(client.get(TOPICS + "/theirs")["numPartitions"], 4)
    # What is refused, and how.
    expect(client.post(TOPICS, {"topicName": "orders"}, 409)["error"], "topic_already_exists")
    expect(client.post(TOPICS, {"topicName": "x", "replicationFactor": 3}, 400)["error"], "invalid_replication_factor")
    expect(client.post(TOPICS, {"topicName": "../x"}, 400)["error"], "invalid_topic_exception")
    expect(client.post(TOPICS, {"topicName": ""}, 400)["error"], "invalid_topic_exception")
    expect(client.post(TOPICS, {"topicName": "x", "config": {"retention.ms": "soon"}}, 400)["error"], "invalid_config")
    for body in ({}, [], None, "x", {"topicName": 7}, {"topicName": "x", "numPartitions": 0},
                 {"topicName": "x", "numPartitions": 1.5}, {"topicName": "x", "config": {"a": []}},
                 {"topicName": "x", "config": 1}):
        client.connection.request("POST", TOPICS, json.dumps(body))
        answer = client.connection.getresponse()
        expect((answer.status, json.loads(answer.read())["error"]), (400, "bad_request"))
    assert "topicName" in client.post(TOPICS, {"topicname": "x"}, 400)["hint"]
    for body in (b"", b"{", b"[[[[[[[[[[[[", b"\xff", b'{"topicName":"a","topicName":"b"}'):
        client.connection.request("POST", TOPICS, body)
        answer = client.connection.getresponse()
        expect((answer.status, json.loads(answer.read())["error"]), (400, "bad_request"))
    expect(client.get(TOPICS + "/missing", 404)["error"], "unknown_topic_or_partition")
    expect([t["topicName"] for t in client.get(TOPICS)["topics"]], ["orders", "plain", "theirs"])
    # Gone is gone, for all.
    expect(client.call("DELETE", TOPICS + "/orders", expected=200).json["topicId"], made.json["topicId"])
    client.get(TOPICS + "/orders", 404)
    client.call("DELETE", TOPICS + "/orders", expected=404)
    assert "orders" not in admin.list_topics(timeout=PATIENCE_SECONDS).topics


@check
def records(client):
    host, port = client.address
    bootstrap = f"{host}:{port}"
    client.post(TOPICS, {"topicName": "r", "numPartitions": 2})
    path = records_of("r")
    # Much older, and it would lie in a segment of its own, which is read by itself.
    then = int(time.time() * 1000) - 5000
    one = client.post(path, {"key": "k", "value": "grüße 🙂", "headers": {"a": "b", "n": None}, "timestamp": then})
    expect((one["offset"], one["lastOffset"], one["count"]), (0, 0, 1))
    raw = bytes(range(256))
    many = client.post(path, {"records": [
        {"value": "text"},
        {"keyBase64": base64.b64encode(raw).decode(), "valueBase64": base64.b64encode(raw[:-1]).decode()},
        {"key": "gone", "value": None},
        {"key": "", "value": "", "headers": [{"key": "h", "valueBase64": "/w=="}, {"key": "h", "value": "2"}]},
    ]})
    expect((many["offset"], many["lastOffset"], many["count"]), (1, 4, 4))
    read = client.get(path)
    expect((read["nextOffset"], read["highWatermark"], read["logStartOffset"]), (5, 5, 0))
    found = read["records"]
    expect([record["offset"] for record in found], [0, 1, 2, 3, 4])
    expect(found[0], {"offset": 0, "timestamp": then, "key": "k", "value": "grüße 🙂",
                      "headers": [{"key": "a", "value": "b"}, {"key": "n", "value": None}]})
    expect((found[1]["key"], found[1]["value"]), (None, "text"))
    expect(base64.b64decode(found[2]["keyBase64"]), raw)
    expect(base64.b64decode(found[2]["valueBase64"]), raw[:-1])
    expect((found[3]["key"], found[3]["value"]), ("gone", None))
    expect((found[4]["key"], found[4]["value"]), ("", ""))
    expect(found[4]["headers"], [{"key": "h", "valueBase64": "/w=="}, {"key": "h", "value": "2"}])
    # All in base64, a part of them, from a time on.
    expect(client.get(path + "?encoding=base64")["records"][1]["valueBase64"], "dGV4dA==")
    part = client.get(path + "?offset=1&limit=2")
    expect(([record["offset"] for record in part["records"]], part["nextOffset"]), ([1, 2], 3))
    expect(client.get(path + "?offset=3&limit=1")["records"][0]["key"], "gone")
    expect(client.get(path + f"?timestamp={then + 1}")["records"][0]["offset"], 1)
    expect(client.get(path + "?timestamp=99999999999999")["records"], [])
    expect(client.get(path + "?offset=5")["records"], [])
    expect(client.get(records_of("r", 1))["records"], [])
    # Clients of Kafka see the same.
    kcat = subprocess.run(
        ["kcat", "-b", bootstrap, "-C", "-t", "r", "-p", "0", "-e", "-q", "-f", "%o %k=%s %h\\n"],
        capture_output=True, timeout=PATIENCE_SECONDS, check=True).stdout
    assert kcat.startswith("0 k=grüße 🙂 a=b,n=NULL\n1 =text".encode()), kcat[:80]
    # And what they write, compressed, is read here.
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, "compression.type": codec, "linger.ms": 50})
        for number in range(20):
            producer.produce("r", f"{codec}-{number}", f"key {number}", partition=1, headers={"c": codec})
        expect(producer.flush(PATIENCE_SECONDS), 0)
        end = client.get(records_of("r", 1) + "?offset=0&limit=1")["highWatermark"]
        last = client.get(records_of("r", 1) + f"?offset={end - 20}")["records"]
        expect([record["value"] for record in last], [f"{codec}-{number}" for number in range(20)])
        expect(last[0]["headers"], [{"key": "c", "value": codec}])
    # All of it in small steps.
    offset, seen = 0, 0
    while offset < 100:
        page = client.get(records_of("r", 1) + f"?offset={offset}&limit=7&maxBytes=300")
        assert page["nextOffset"] > offset, page
        seen += len(page["records"])
        offset = page["nextOffset"]
    expect(seen, 100)


@check
def record_errors(client):
    client.post(TOPICS, {"topicName": "e", "config": {"max.message.bytes": 1000}})
    path = records_of("e")
    expect(client.post(records_of("none"), {"value": "x"}, 404)["error"], "unknown_topic_or_partition")
    expect(client.post(records_of("e", 9), {"value": "x"}, 404)["error"], "unknown_topic_or_partition")
    client.get(records_of("none"), 404)
    client.get(records_of("e", 9), 404)
    expect(client.get(path + "?offset=17", 400)["error"], "offset_out_of_range")
    client.get(path + "?offset=0&timestamp=0", 400)
    for query in ("offset=-1", "offset=x", "limit=0", "limit=10001", "maxBytes=0", "waitMs=30001", "encoding=hex", "from=1"):
        client.get(path + "?" + query, 400)
    expect(client.post(path, {"value": "x" * 2000}, 413)["error"], "message_too_large")
    for body in ({"records": []}, {"records": 1}, {"value": 1}, {"valueBase64": "?"}, {"valueBase64": "YQ"},
                 {"value": "a", "valueBase64": "YQ=="}, {"timestamp": -1}, {"timestamp": "soon"}, {"headers": 1},
                 {"headers": {"a": 1}}, {"headers": [{"value": "x"}]}, {"records": [{"value": "a"}, {"value": 1}]},
                 {"valeu": "x"}):
        client.connection.request("POST", path, json.dumps(body))
        answer = client.connection.getresponse()
        expect((answer.status, json.loads(answer.read())["error"]), (400, "bad_request"))
    # Nothing of all that was written.
    expect(client.get(path)["highWatermark"], 0)
    client.post(TOPICS, {"topicName": "keyed", "config": {"cleanup.policy": "compact"}})
    expect(client.post(records_of("keyed"), {"value": "no key"}, 400)["error"], "invalid_record")


@check
def units(client):
    """Numbers may have units, as on command lines."""
    client.post(TOPICS, {"topicName": "u", "config": {"retention.ms": "7d", "retention.bytes": "1.5 GB"}})
    expect(client.get(TOPICS + "/u")["config"], {"retention.ms": "604800000", "retention.bytes": "1500000000"})
    path = records_of("u")
    client.post(path, {"records": [{"value": "old", "timestamp": "1 hour ago"}, {"value": "new"}]})
    client.post(path, {"value": "then", "timestamp": "2026-01-31T23:59:59,5+0530"})
    records = client.get(path + "?timestamp=30m&maxBytes=1MiB&waitMs=1s")["records"]
    expect([record["value"] for record in records], ["new", "then"])
    expect(records[1]["timestamp"], 1769884199500)
    for query in ("waitMs=1h", "waitMs=1x", "maxBytes=1GiB", "timestamp=soon"):
        client.get(path + "?" + query, 400)


@check
def waiting(client):
    client.post(TOPICS, {"topicName": "w"})
    path = records_of("w")
    expect(client.get(path + "?waitMs=50")["records"], [])
    # Who waits gets the record that comes meanwhile. As long as it waits others are served.
    answers = []
    reader = Client("%s:%d" % client.address)
    thread = threading.Thread(target=lambda: answers.append(reader.get(path + "?waitMs=20000")))
    thread.start()
    while client.get("/health/live")["status"] != "UP" or not thread.is_alive():
        pass
    client.post(path, {"value": "at last"})
    thread.join(PATIENCE_SECONDS)
    expect([record["value"] for record in answers[0]["records"]], ["at last"])


@check
def transactions(client):
    host, port = client.address
    client.post(TOPICS, {"topicName": "t"})
    producer = confluent_kafka.Producer({"bootstrap.servers": f"{host}:{port}", "transactional.id": "rest"})
    producer.init_transactions(PATIENCE_SECONDS)
    for text, commits in (("first", True), ("never", False), ("second", True)):
        producer.begin_transaction()
        producer.produce("t", text, partition=0)
        producer.flush(PATIENCE_SECONDS)
        producer.commit_transaction(PATIENCE_SECONDS) if commits else producer.abort_transaction(PATIENCE_SECONDS)
    # The markers of a transaction may be written when the producer knows already how it ended.
    deadline = time.monotonic() + PATIENCE_SECONDS
    while (read := client.get(records_of("t")))["nextOffset"] < 6 and time.monotonic() < deadline:
        pass
    expect([record["value"] for record in read["records"]], ["first", "second"])
    expect((read["nextOffset"], read["highWatermark"]), (6, 6))


@check
def groups(client):
    host, port = client.address
    expect(client.get("/api/v1/groups"), {"groups": [], "missingBrokers": []})
    expect(client.get("/api/v1/groups/none", 404)["error"], "group_id_not_found")
    client.post(TOPICS, {"topicName": "g", "numPartitions": 2})
    client.post(records_of("g"), {"records": [{"value": str(number)} for number in range(10)]})
    for protocol in ("classic", "consumer"):
        consumer = confluent_kafka.Consumer({
            "bootstrap.servers": f"{host}:{port}", "group.id": protocol, "group.protocol": protocol,
            "auto.offset.reset": "earliest", "enable.auto.commit": False, "client.id": "reader"})
        consumer.subscribe(["g"])
        for _ in range(4):
            message = consumer.poll(PATIENCE_SECONDS)
            assert message and not message.error(), message
        consumer.commit(message, asynchronous=False)
        group = client.get(f"/api/v1/groups/{protocol}")
        expect((group["state"], group["type"], group["protocolType"]), ("Stable", protocol, "consumer"))
        expect([member["clientId"] for member in group["members"]], ["reader"])
        if protocol == "consumer":
            expect(sorted(place["partition"] for place in group["members"][0]["partitions"]), [0, 1])
        expect(group["offsets"], [{"topic": "g", "partition": 0, "offset": 4, "endOffset": 10, "lag": 6}])
        expect(group["totalLag"], 6)
        consumer.close()
    odd = confluent_kafka.Consumer({"bootstrap.servers": f"{host}:{port}", "group.id": "a/b ü?%"})
    odd.commit(offsets=[confluent_kafka.TopicPartition("g", 1, 0)], asynchronous=False)
    odd.close()
    expect(client.get("/api/v1/groups/" + quoted("a/b ü?%"))["offsets"][0]["partition"], 1)
    listed = [group for group in client.get("/api/v1/groups")["groups"] if group["protocolType"]]
    expect([(group["groupId"], group["type"]) for group in listed], [("classic", "classic"), ("consumer", "consumer")])


@check
def replication(client):
    client.post(TOPICS, {"topicName": "p", "numPartitions": 3})
    client.post(records_of("p", 2), {"value": "x"})
    status = client.get("/api/v1/storage/replication/status")
    expect((status["underReplicatedPartitions"], status["offlinePartitions"], status["partitions"]), (0, 0, []))
    status = client.get("/api/v1/storage/replication/status?topic=p")
    expect(status["totalPartitions"], 3)
    expect([(p["partition"], p["leader"], p["isr"], p["highWatermark"]) for p in status["partitions"]],
           [(0, 1, [1], 0), (1, 1, [1], 0), (2, 1, [1], 1)])
    client.get("/api/v1/storage/replication/status?topic=none", 404)


def samples(client):
    """The samples of /metrics by name, those of one family added up."""
    page = client.call("GET", "/metrics", expected=200)
    expect(page.headers["Content-Type"], "text/plain; version=0.0.4; charset=utf-8")
    found, families = {}, {}
    for line in page.body.decode().splitlines():
        if line.startswith("# "):
            _, word, name, rest = line.split(" ", 3)
            assert word in ("HELP", "TYPE"), line
            families.setdefault(name, []).append(word)
            continue
        match = re.fullmatch(r'([a-z_]+)(?:\{[a-z]+="[^"]+"(?:,[a-z]+="[^"]*")*\})? ([0-9.e+-]+)', line)
        assert match, line
        family = match[1] if match[1] in families else re.sub("_(bucket|sum|count)$", "", match[1])
        assert families[family] == ["HELP", "TYPE"], line
        found[match[1]] = found.get(match[1], 0) + float(match[2])
    return found


@check
def metrics(client):
    before = samples(client)
    client.post(TOPICS, {"topicName": "m", "numPartitions": 5})
    client.post(records_of("m"), {"value": "x" * 1000})
    after = samples(client)
    expect(after["dmq_log_partitions"] - before["dmq_log_partitions"], 5)
    assert after["dmq_log_bytes"] - before["dmq_log_bytes"] > 1000
    assert after["dmq_requests_total"] - before["dmq_requests_total"] >= 2
    assert after["dmq_http_requests_total"] - before["dmq_http_requests_total"] >= 2
    assert after["dmq_raft_commit_index"] > before["dmq_raft_commit_index"]
    expect((after["dmq_raft_leader"], after["dmq_controller_brokers"], after["dmq_controller_failed"]), (1, 1, 0))
    assert after["dmq_log_directory_volume_bytes"] > after["dmq_log_directory_free_bytes"] > 0
    expect((after["dmq_log_directory_offline"], after["dmq_log_appends_rejected_total"]), (0, 0))
    expect(after["dmq_http_connections"], 1)


@check
def pages(client):
    """The console is for browsers; programs get at / what they got before."""

    def load(path, **headers):
        client.connection.request("GET", path, headers={name.replace("_", "-"): value for name, value in headers.items()})
        response = client.connection.getresponse()
        return Answer(response, response.read())

    page = load("/", Accept="text/html,application/xhtml+xml,*/*;q=0.8")
    expect((page.status, page.headers["Content-Type"]), (200, "text/html; charset=utf-8"))
    policy = page.headers["Content-Security-Policy"]
    for part in ("default-src 'none'", "script-src 'self'", "frame-ancestors 'none'", "form-action 'none'"):
        assert part in policy, policy
    assert "unsafe" not in policy and "http" not in policy, policy
    expect(page.headers["X-Content-Type-Options"], "nosniff")
    expect(load("/", Accept="*/*").body, b"{}")
    expect(load("/").body, b"{}")
    size, todo, done = 0, ["/console/app.js", "/console/style.css", "/console/icon.svg"], set()
    while todo:
        path = todo.pop()
        if path in done:
            continue
        done.add(path)
        file = load(path)
        expect(file.status, 200)
        size += len(file.body)
        todo += ["/console/" + name for name in re.findall(r"from '\./([a-z.]+)'", file.body.decode())]
        small = load(path, Accept_Encoding="gzip, br")
        expect(gzip.decompress(small.body), file.body)
        assert small.headers["ETag"] != file.headers["ETag"]
        again = load(path, If_None_Match=file.headers["ETag"])
        expect((again.status, again.body), (304, b""))
    assert len(done) > 8 and size < 300_000, (done, size)
    expect(load("/console/../console/app.js").status, 404)
    expect(load("/console/none.js").status, 404)
    # A dialog of the browser would hide that of the console.
    expect(client.call("GET", "/console/none.js").json["error"], "not_found")


@check
def plain(client):
    for path in ("/", "/console/app.js"):
        client.connection.request("GET", path, headers={"Accept": "text/html"})
        response = client.connection.getresponse()
        response.read()
        expect(response.status, 404)


@check
def usage(client):
    client.post(TOPICS, {"topicName": "kept", "numPartitions": 2, "config": {"cleanup.policy": "compact"}})
    client.post(TOPICS, {"topicName": "aged", "numPartitions": 2,
                         "config": {"retention.ms": 3600000, "retention.bytes": 1 << 20}})
    now = int(time.time() * 1000)
    client.post(records_of("aged", 1), {"records": [{"value": "old", "timestamp": now - 60000}, {"value": "x" * 500}]})
    aged, kept = client.get("/api/v1/storage/usage")["topics"]
    expect((aged["topicName"], aged["recordCount"], aged["writtenCount"], aged["missingPartitions"]), ("aged", 2, 2, 0))
    next_one = aged["nextDeletion"]
    expect((next_one["partition"], next_one["firstOffset"], next_one["lastOffset"]), (1, 0, 1))
    # The youngest record decides.
    assert now + 3590000 < next_one["time"] <= now + 3660000, next_one
    expect(next_one["remainingBytes"], 1 << 20)
    expect((kept["topicName"], kept["sizeBytes"], kept["nextDeletion"]), ("kept", 0, None))
    expect(len(client.get("/api/v1/storage/usage?topics=kept,none")["topics"]), 1)
    partitions = client.get("/api/v1/storage/usage/aged")["partitions"]
    expect([(p["logStartOffset"], p["logEndOffset"], p["nextDeletion"] is None) for p in partitions],
           [(0, 0, True), (0, 2, False)])
    expect(partitions[1]["sizeBytes"], aged["sizeBytes"])
    client.get("/api/v1/storage/usage/none", 404)
    expect(client.get("/api/v1/storage/usage/aged/tiers"), {"tiers": [], "stores": []})


@check
def search(client):
    client.post(TOPICS, {"topicName": "s", "numPartitions": 2})
    now = int(time.time() * 1000)
    for partition in (0, 1):
        client.post(records_of("s", partition), {"records": [
            {"key": f"k{number}", "value": f"value {number} ü", "timestamp": now - 100000 + number * 1000,
             "headers": {"from": "shop" if number % 2 else "mail"}} for number in range(50)]})
    path = "/api/v1/storage/topics/s/records"

    def find(query):
        answer = client.get(f"{path}?{query}")
        return [(record["partition"], record["offset"]) for record in answer["records"]], answer

    found, answer = find("key=k7")
    expect((found, answer["isAtEnd"], answer["readCount"]), ([(0, 7), (1, 7)], True, 100))
    expect(find("value=" + quoted("value 4 ü"))[0], [(0, 4), (1, 4)])
    expect(find("key=k1&header=from")[0][:2], [(0, 1), (0, 10)])
    expect(find("key=k12&header=from%3Dmail")[0], [(0, 12), (1, 12)])
    expect(find("key=k12&header=from%3Dshop")[0], [])
    expect(find(f"partition=1&timestamp={now - 100000 + 47500}")[0], [(1, 48), (1, 49)])
    expect(find(f"partition=1&until={now - 100000 + 1500}")[0], [(1, 0), (1, 1)])
    expect(find("last=4")[0], [(0, 48), (0, 49), (1, 48), (1, 49)])
    expect(find("from=0:10,1:20&before=0:12,1:21")[0], [(0, 10), (0, 11), (1, 20)])
    # One page after the other has each record once.
    seen, query = [], ""
    while True:
        found, answer = find("limit=7" + query)
        seen += found
        query = "&from=" + ",".join(f"{p['partition']}:{p['nextOffset']}" for p in answer["partitions"])
        if answer["isAtEnd"]:
            break
    expect(sorted(seen), [(partition, offset) for partition in (0, 1) for offset in range(50)])
    client.post(records_of("s"), {"key": "long", "value": "ü" * 1000})
    long = client.get(path + "?key=long&previewBytes=99")["records"][0]
    expect((long["value"], long["valueSize"], long["isCut"]), ("ü" * 49, 2000, True))
    for wrong in ("from=1", "from=a:1", "before=0:-1", "limit=0", "partition=-1"):
        client.get(f"{path}?{wrong}", 400)
    client.get(path + "?partition=2", 404)
    client.get("/api/v1/storage/topics/none/records", 404)


def consumer_of(client, group, **settings):
    return confluent_kafka.Consumer({
        "bootstrap.servers": "%s:%d" % client.address, "group.id": group, "enable.auto.commit": False,
        "auto.offset.reset": "earliest", "client.id": "reader", **settings})


@check
def lag(client):
    client.post(TOPICS, {"topicName": "l", "numPartitions": 2})
    old = int(time.time() * 1000) - 5000
    client.post(records_of("l"), {"records": [{"value": str(n), "timestamp": old} for n in range(10)]})
    for protocol in ("classic", "consumer"):
        consumer = consumer_of(client, protocol, **{"group.protocol": protocol})
        consumer.subscribe(["l"])
        for _ in range(4):
            message = consumer.poll(PATIENCE_SECONDS)
        consumer.commit(message, asynchronous=False)
        group = client.get(f"/api/v1/lag/{protocol}?patienceMs=0")
        expect((group["state"], group["type"], group["totalLag"]), ("Stable", protocol, 6))
        expect(sorted(place["partition"] for place in group["members"][0]["partitions"]), [0, 1])
        place = group["partitions"][0]
        expect((place["offset"], place["endOffset"], place["lag"]), (4, 10, 6))
        assert place["lagMs"] >= 5000 and place["committedAt"] > old, place
        expect((place["memberId"], place["standstill"]["reason"]), (group["members"][0]["memberId"], "NOT_COMMITTING"))
        expect(client.get(f"/api/v1/lag/{protocol}")["partitions"][0]["standstill"], None)
        # Offsets do not change while there are members.
        preview = client.post(f"/api/v1/groups/{protocol}/offsets/preview", {"to": "SHIFT", "value": -1}, 200)
        assert "reader" in preview["obstacle"], preview
        change = [{"topic": "l", "partition": 0, "from": 4, "to": 3}]
        expect(client.post(f"/api/v1/groups/{protocol}/offsets", {"changes": change}, 409)["error"], "group_not_empty")
        expect(client.call("DELETE", f"/api/v1/groups/{protocol}", expected=409).json["error"], "non_empty_group")
        consumer.close()
        path = f"/api/v1/groups/{protocol}/offsets"
        expected = {"topic": "l", "partition": 0, "from": 4}
        for target, to, repeated, skipped in (
            ({"to": "EARLIEST"}, 0, 4, 0), ({"to": "LATEST"}, 10, 0, 6), ({"to": "OFFSET", "value": 7}, 7, 0, 3),
            ({"to": "TIME", "value": old + 1}, 10, 0, 6), ({"to": "SHIFT", "value": -99}, 0, 4, 0),
            ({"to": "SHIFT", "value": 1, "topic": "l", "partition": 0}, 5, 0, 1),
        ):
            preview = client.post(path + "/preview", target, 200)
            expect(preview, {"changes": [{**expected, "to": to, "repeatedCount": repeated, "skippedCount": skipped}],
                             "missingPartitions": [], "obstacle": None})
        change = [{**expected, "to": 5}]
        expect(client.post(path, {"changes": change}, 200), {"changes": change})
        expect(client.post(path, {"changes": change}, 409)["error"], "offset_changed")
        expect(client.get(f"/api/v1/groups/{protocol}")["offsets"][0]["offset"], 5)
    answer = client.get("/api/v1/lag?patienceMs=0")
    expect([(g["groupId"], g["totalLag"], g["standstillCount"]) for g in answer["groups"]],
           [("classic", 5, 1), ("consumer", 5, 1)])
    expect([(s["offset"], s["lag"], s["reason"]) for s in answer["standstills"]], [(5, 5, "NO_MEMBER")] * 2)
    expect(client.get("/api/v1/lag")["standstills"], [])
    client.get("/api/v1/lag/none", 404)
    client.call("DELETE", "/api/v1/groups/none", expected=404)
    expect(client.call("DELETE", "/api/v1/groups/consumer", expected=200).json, {"groupId": "consumer"})
    client.call("DELETE", "/api/v1/groups/consumer", expected=404)
    expect([group["groupId"] for group in client.get("/api/v1/groups")["groups"]], ["classic"])
    for body in ({"to": "NOWHERE"}, {"to": "OFFSET"}, {"to": "LATEST", "value": 1}, {"to": "LATEST", "partition": 0}, {}):
        client.call("POST", "/api/v1/groups/classic/offsets/preview", expected=400)
        client.connection.request("POST", "/api/v1/groups/classic/offsets/preview", json.dumps(body))
        answer = client.connection.getresponse()
        expect((answer.status, json.loads(answer.read())["error"]), (400, "bad_request"))


@check
def administration(client):
    client.post(TOPICS, {"topicName": "a", "config": {"retention.ms": "1h"}})
    path = TOPICS + "/a/settings"

    def settings(path):
        return {entry["name"]: entry for entry in client.get(path)["settings"]}

    known = settings(path)
    expect((known["retention.ms"]["value"], known["retention.ms"]["source"]), ("3600000", "TOPIC"))
    expect(known["cleanup.policy"]["source"], "DEFAULT")
    assert known["cleanup.policy"]["meaning"]
    body = {"retention.ms": "2h"}
    change = {"changes": [{"name": "retention.ms", "from": "3600000", "to": "7200000"}]}
    effect = {"deletedRecords": 0, "compactedRecords": 0, "uncountedPartitions": 0}
    expect(client.post(path + "?preview=true", body, 200), {**change, "effect": effect})
    expect(settings(path)["retention.ms"]["value"], "3600000")
    expect(client.post(path, body, 200), change)
    expect(settings(path)["retention.ms"]["value"], "7200000")
    client.post(path, {"retention.ms": None}, 200)
    expect(settings(path)["retention.ms"]["source"], "DEFAULT")
    expect(client.post(path + "?preview=true", {"retention.ms": "soon"}, 400)["error"], "invalid_config")
    client.post(path, {}, 400)
    expect(settings("/api/v1/metadata/brokers/1/settings")["dmq.lanes"]["value"], "2")
    client.get("/api/v1/metadata/brokers/7/settings", 404)
    state = client.get("/api/v1/overview")
    expect((state["nodeId"], state["topicCount"], state["partitionCount"], state["problems"]), (1, 1, 1, []))
    assert state["receivedBytes"] > 0 and state["directories"][0]["freeBytes"] > 0, state
    place = {"topic": "a", "partition": 0}
    expect(client.post("/api/v1/metadata/elections", {**place, "type": "PREFERRED"}, 200)["leader"], 1)
    expect(client.post("/api/v1/metadata/reassignments", {**place, "replicas": [1]}, 200)["replicas"], [1])
    client.post("/api/v1/metadata/reassignments", {**place, "replicas": [5]}, 400)
    expect(client.post("/api/v1/metadata/reassignments", {**place, "replicas": None}, 409)["error"],
           "no_reassignment_in_progress")
    client.post("/api/v1/metadata/elections", {"topic": "a", "partition": 4, "type": "PREFERRED"}, 404)
    client.post(TOPICS, {"topicName": "small", "config": {"max.message.bytes": 100}})
    client.post(records_of("small"), {"value": "x" * 200}, 413)
    last = client.get("/api/v1/rejections")["rejections"][0]
    expect(last["details"]["client"], "dmq-rest")
    assert "produce" in last["details"]["request"], last


SESSIONS = "/api/v1/coordination/sessions"
LEASES = "/api/v1/coordination/leases"
KEYS = "/api/v1/coordination/keys"


def later(address, method, path, body=None):
    """Asks on a connection of its own, and gives a function that waits for the answer."""
    found = []

    def run():
        found.append(Client(address).call(method, path, body))

    thread = threading.Thread(target=run)
    thread.start()

    def wait():
        thread.join(PATIENCE_SECONDS * 2)
        return found[0]

    return wait


@check
def leases(client):
    address = "%s:%d" % client.address
    one = client.post(SESSIONS, {"name": "one", "timeoutMs": 60000})
    expect({key: one[key] for key in ("name", "timeoutMs", "leases", "keys")},
           {"name": "one", "timeoutMs": 60000, "leases": [], "keys": []})
    other = client.post(SESSIONS, {})["sessionId"]
    one = one["sessionId"]
    lease = client.post(LEASES + "/job", {"sessionId": one}, 200)
    expect(client.post(LEASES + "/job", {"sessionId": one}, 200), lease)
    expect(client.post(LEASES + "/job", {"sessionId": other}, 409)["error"], "lease_held")
    expect(client.get(LEASES + "/job"), lease)
    expect(client.get(SESSIONS + "/" + one)["leases"], ["job"])
    # Who waits has it as soon as it is free, with a greater token.
    waiting = later(address, "POST", LEASES + "/job", {"sessionId": other, "waitMs": 20000})
    expect(client.call("DELETE", f"{LEASES}/job?sessionId={one}").json, lease)
    second = waiting()
    expect((second.status, second.json["sessionId"]), (200, other))
    assert second.json["token"] > lease["token"]
    client.call("DELETE", f"{LEASES}/job?sessionId={one}", expected=404)
    # So it has when the holder's session ends, and when nothing is heard of it for its time-out.
    waiting = later(address, "POST", LEASES + "/job", {"sessionId": one, "waitMs": 20000})
    client.call("DELETE", f"{SESSIONS}/{other}", expected=200)
    expect(waiting().json["sessionId"], one)
    brief = client.post(SESSIONS, {"timeoutMs": 1000})["sessionId"]
    client.post(LEASES + "/brief", {"sessionId": brief}, 200)
    answer = client.post(LEASES + "/brief", {"sessionId": one, "waitMs": 20000}, 200)
    expect(answer["sessionId"], one)
    for method, path, body in (("GET", SESSIONS + "/" + brief, None), ("POST", f"{SESSIONS}/{brief}/renew", None),
                               ("DELETE", SESSIONS + "/" + brief, None),
                               ("POST", LEASES + "/x", {"sessionId": brief})):
        expect(client.call(method, path, body, 410).json["error"], "session_ended")
    # A session that waits is there: it outlasts its time-out.
    patient = client.post(SESSIONS, {"timeoutMs": 1000})["sessionId"]
    client.post(LEASES + "/job", {"sessionId": patient, "waitMs": 3500}, 409)
    client.get(SESSIONS + "/" + patient)
    expect([lease["name"] for lease in client.get(LEASES)["leases"]], ["brief", "job"])
    expect([lease["name"] for lease in client.get(LEASES + "?prefix=j")["leases"]], ["job"])
    expect([lease["name"] for lease in client.get(LEASES + "?start=brief")["leases"]], ["job"])
    assert one in [session["sessionId"] for session in client.get(SESSIONS)["sessions"]]
    # What cannot be.
    client.post(SESSIONS, {"timeoutMs": 999}, 400)
    client.post(SESSIONS, {"timeoutMs": 3600001}, 400)
    client.post(LEASES + "/job", {}, 400)
    client.post(LEASES + "/job", {"sessionId": "x"}, 400)
    client.post(LEASES + "/a%20b", {"sessionId": one}, 400)
    client.call("DELETE", LEASES + "/job", expected=400)
    client.get(LEASES + "/free", 404)


@check
def keys(client):
    address = "%s:%d" % client.address
    path = KEYS + "/a%2Fb"

    def put(body, expected=200, path=path):
        return client.call("PUT", path, body, expected).json

    client.get(path, 404)
    first = put({"value": "grüße 🙂 \n", "version": 0})
    expect((first["name"], first["value"], first["sessionId"]), ("a/b", "grüße 🙂 \n", None))
    expect(client.get(path), first)
    expect(put({"value": "x", "version": 0}, 409)["error"], "version_conflict")
    second = put({"value": "", "version": first["version"]})
    assert second["version"] > first["version"]
    put({"value": "x", "version": first["version"]}, 409)
    # A change is told as soon as it is there, and what has changed before at once.
    expect(client.get(f"{path}?known={first['version']}&waitMs=20000"), second)
    waiting = later(address, "GET", f"{path}?known={second['version']}&waitMs=20000")
    third = put({"value": "third"})
    expect(waiting().json, third)
    expect(client.get(f"{path}?known={third['version']}&waitMs=50"), third)
    waiting = later(address, "GET", f"{path}?known={third['version']}&waitMs=20000")
    client.call("DELETE", f"{path}?version={second['version']}", expected=409)
    expect(client.call("DELETE", f"{path}?version={third['version']}", expected=200).json, third)
    expect(waiting().status, 404)
    waiting = later(address, "GET", f"{path}?known=0&waitMs=20000")
    expect(waiting().json if put({"value": "again"}) else None, client.get(path))
    # A list, its pages and its changes.
    for number in range(5):
        put({"value": "v" * 16000}, path=f"{KEYS}/list.{number}")
    listed = client.get(KEYS + "?prefix=list.")
    expect([key["name"] for key in listed["keys"]], [f"list.{number}" for number in range(5)])
    expect([key["name"] for key in client.get(KEYS + "?prefix=list.&start=list.3")["keys"]], ["list.4"])
    waiting = later(address, "GET", f"{KEYS}?prefix=list.&known={listed['state']}&waitMs=20000")
    put({"value": "elsewhere"})
    client.call("DELETE", KEYS + "/list.0", expected=200)
    expect([key["name"] for key in waiting().json["keys"]], [f"list.{number}" for number in range(1, 5)])
    # A key that is bound to a session ends with it.
    session = client.post(SESSIONS, {"timeoutMs": 1000})["sessionId"]
    bound = put({"value": "here", "sessionId": session}, path=KEYS + "/bound")
    expect(bound["sessionId"], session)
    expect(put({"value": "x", "sessionId": session}, 409)["error"], "bound_otherwise")
    answer = client.call("GET", f"{KEYS}/bound?known={bound['version']}&waitMs=20000")
    expect(answer.status, 404)
    put({"value": "x", "sessionId": session}, 410, KEYS + "/bound")
    # What cannot be.
    put({"value": "ä" * 8193}, 400)
    put({}, 400)
    put({"value": "x"}, 400, f"{KEYS}/{'x' * 256}")
    client.get(KEYS + "?known=x", 400)
    client.get(path + "?known=-1", 400)


@check
def coordination(client):
    """The scripts of docs/reference/coordination.md, as they stand there but for the address."""
    page = (pathlib.Path(__file__).parents[2] / "docs/reference/coordination.md").read_text()
    scripts = re.findall(r"```sh\n(.*?)```", page, re.DOTALL)
    assert len(scripts) == 3
    for script in scripts:
        script = "set -eo pipefail\n" + script.replace("localhost:9092", "%s:%d" % client.address)
        # A refusal would go unseen.
        script = script.replace("curl -s ", "curl -s --fail-with-body ")
        shown = subprocess.run(["bash", "-c", script], capture_output=True, timeout=PATIENCE_SECONDS)
        expect((shown.returncode, shown.stderr), (0, b""))
        assert b'"error"' not in shown.stdout, shown.stdout


@check
def crowd(client):
    """Sixteen clients at once, each with its own topic."""
    failures = []

    def run(number):
        try:
            own = Client("%s:%d" % client.address)
            own.post(TOPICS, {"topicName": f"c{number}"})
            for step in range(20):
                expect(own.post(records_of(f"c{number}"), {"value": f"{number}-{step}"})["offset"], step)
            found = own.get(records_of(f"c{number}"))["records"]
            expect([record["value"] for record in found], [f"{number}-{step}" for step in range(20)])
        except Exception:
            failures.append(traceback.format_exc())

    threads = [threading.Thread(target=run, args=(number,)) for number in range(16)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(PATIENCE_SECONDS * 2)
    expect(failures, [])


@check
def printed(client):
    """The lines that README.md and docs/reference/rest-api.md show, as they stand there but for the address."""
    root = pathlib.Path(__file__).parents[2]
    count = 0
    for page in ("README.md", "docs/reference/rest-api.md"):
        for line in (root / page).read_text().splitlines():
            if not line.startswith("curl "):
                continue
            count += 1
            command = line.replace("localhost:9092", "%s:%d" % client.address) + " -w '\\n%{http_code}'"
            shown = subprocess.run(["bash", "-c", command], capture_output=True, timeout=PATIENCE_SECONDS, check=True)
            body, status = shown.stdout.decode().rsplit("\n", 1)
            assert status in ("200", "201"), f"{line}: {status} {body}"
    assert count > 10


@check
def stopping(client):
    """Who waits for records is told when the node stops; a request that comes too late finds nobody."""
    client.post(TOPICS, {"topicName": "s"})
    reader = Client("%s:%d" % client.address)
    reader.connection.request("GET", records_of("s") + "?waitMs=20000")
    deadline = time.monotonic() + PATIENCE_SECONDS
    while samples(client)["dmq_http_requests_in_progress"] < 2 and time.monotonic() < deadline:
        pass
    os.kill(client.pid, signal.SIGTERM)
    response = reader.connection.getresponse()
    answer = Answer(response, response.read())
    reader.document.compare("GET", records_of("s"), answer)
    expect(answer.status, 503)
    deadline = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < deadline:
        try:
            socket.create_connection(client.address, PATIENCE_SECONDS).close()
        except ConnectionRefusedError:
            return
        except OSError:
            continue
    raise AssertionError("the port is still open")


@check
def bounds(client):
    # A body that is announced as too long is refused before it comes, one without a length when it has.
    path = b"POST /health/live HTTP/1.1\r\nHost: x\r\n"
    answer = client.raw(path + b"Content-Length: 4096\r\nExpect: 100-continue\r\n\r\n", finish=False)
    assert b" 413 " in answer and b"100 Continue" not in answer, answer
    answer = client.raw(path + b"Content-Length: 99999999999999999999999\r\n\r\n", finish=False)
    assert answer == b"" or b" 413 " in answer or b" 400 " in answer, answer
    # As many connections as are allowed, this one among them.
    request = b"GET /api/v1/metadata/topics HTTP/1.1\r\nHost: x\r\n\r\n"
    others = []
    while len(others) < 3:
        other = socket.create_connection(client.address, PATIENCE_SECONDS)
        other.sendall(request)
        # The ones before may be counted a moment longer than they are seen here.
        if b"200 OK" in other.recv(4096):
            others.append(other)
        else:
            other.close()
    assert b" 503 " in client.raw(request)
    # Probes and scrapes are served beyond the limit, also beside more unfinished requests than the reserve holds.
    unfinished = []
    for _ in range(300):
        unfinished.append(socket.create_connection(client.address, PATIENCE_SECONDS))
        unfinished[-1].sendall(b"GET /health/live HTTP/1.1\r\nX-")
    for probe in (b"/health/live", b"/health/ready", b"/metrics"):
        answer = client.raw(b"GET %s HTTP/1.1\r\nHost: x\r\n\r\n" % probe, finish=False)
        assert answer.startswith(b"HTTP/1.1 200 "), answer
    for other in unfinished:
        other.close()
    # One that goes makes room for another. Those who come early are sent away.
    others.pop().close()
    while b" 503 " in (answer := client.raw(request)):
        pass
    assert b" 200 " in answer, answer


@check
def long_polls(client):
    """Requests that wait for records, keys and leases hold no thread, and delay no other request."""
    client.post(TOPICS, {"topicName": "w"})
    base = "/api/v1/coordination"
    holder, waiter = (client.post(f"{base}/sessions", {"timeoutMs": 60000})["sessionId"] for _ in range(2))
    client.post(f"{base}/leases/l", {"sessionId": holder}, 200)
    kinds = [("GET", records_of("w") + "?offset=0&waitMs=30000", None),
             ("GET", f"{base}/keys/k?known=0&waitMs=30000", None),
             ("POST", f"{base}/leases/l", json.dumps({"sessionId": waiter, "waitMs": 30000}))]
    waiting = []
    # Of each kind more than a pool has threads.
    for method, path, body in kinds * 70:
        waiting.append(http.client.HTTPConnection(*client.address, timeout=PATIENCE_SECONDS))
        waiting[-1].request(method, path, body)
    deadline = time.monotonic() + PATIENCE_SECONDS
    while samples(client)["dmq_http_requests_in_progress"] <= len(waiting):
        assert time.monotonic() < deadline
    assert len(os.listdir(f"/proc/{client.pid}/task")) < len(waiting) / 2
    expect(client.get("/health/ready"), {"status": "READY"})
    client.post(records_of("w"), {"value": "at last"})
    client.call("PUT", f"{base}/keys/k", {"value": "at last"}, 200)
    client.call("DELETE", f"{base}/leases/l?sessionId={holder}", expected=200)
    for connection in waiting:
        response = connection.getresponse()
        body = response.read()
        assert response.status == 200 and (b"at last" in body or waiter.encode() in body), body
    # A client that has shut down its sending side still gets the response.
    assert b" 200 " in client.raw(b"GET %s?offset=1&waitMs=50 HTTP/1.0\r\n\r\n" % records_of("w").encode())


@check
def mechanisms(client):
    """The listeners have SCRAM-SHA-512, PLAIN and OAUTHBEARER, in this order; only monitor may describe the cluster."""
    admin = confluent_kafka.admin
    users = admin.AdminClient({"bootstrap.servers": "%s:%d" % client.address})
    for name, mechanism in (("short", "SCRAM_SHA_256"), ("both", "SCRAM_SHA_256"), ("both", "SCRAM_SHA_512")):
        credential = admin.ScramCredentialInfo(admin.ScramMechanism[mechanism], 4096)
        change = admin.UserScramCredentialUpsertion(name, credential, b"secret")
        for done in users.alter_user_scram_credentials([change]).values():
            done.result(PATIENCE_SECONDS)
    entry = admin.AclBinding(
        admin.ResourceType.BROKER, "kafka-cluster", admin.ResourcePatternType.LITERAL, "User:monitor", "*",
        admin.AclOperation.DESCRIBE, admin.AclPermissionType.ALLOW)
    for done in users.create_acls([entry]).values():
        done.result(PATIENCE_SECONDS)
    scram, plain, bearer = (http.client.HTTPConnection(one, timeout=PATIENCE_SECONDS) for one in client.closed.split(","))
    for connection, accepted in ((scram, "both"), (plain, "monitor"), (bearer, None)):
        for name in ("short", "both", "monitor"):
            ask(connection, TOPICS, 200 if name == accepted else 401, f"{name}:secret")
    ask(plain, TOPICS, 401, "monitor:wrong")
    assert ask(bearer, TOPICS, 401).headers["WWW-Authenticate"].startswith("Bearer ")
    ask(plain, "/metrics", 200, "monitor:secret")
    ask(scram, "/metrics", 403, "both:secret")


@check
def slow(client):
    """Who is silent, and who never comes to the end of a request, is not waited for."""
    for beginning in (b"GET ", b"GET /health/live HTTP/1.1\r\nX-", b"GET /health/live HTTP/1.1\r\nHost: x\r\n\r\n",
                      b"POST /api/v1/metadata/topics HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n{"):
        with socket.create_connection(client.address, PATIENCE_SECONDS) as peer:
            peer.sendall(beginning)
            received(peer)
    drip = socket.create_connection(client.address, PATIENCE_SECONDS)
    drip.sendall(b"GET /health/live HTTP/1.1\r\n")
    drip.settimeout(0.25)
    for _ in range(80):
        try:
            drip.sendall(b"X")
            if not drip.recv(4096):
                break
        except TimeoutError:
            continue
        except OSError:
            break
    else:
        raise AssertionError("a request that never comes to its end is waited for without end")


@check
def forbidden(client):
    """The broker has an authorizer, and no entry for anyone."""
    expect(client.get("/health/live"), {"status": "UP"})
    client.call("POST", TOPICS, {"topicName": "a", "numPartitions": 1}, 403)
    # Lists omit what may not be described; a single topic is refused, whether it exists or not.
    expect(client.get(TOPICS)["topics"], [])
    hint = client.get(f"{TOPICS}/a", 403)["hint"]
    assert "dmq acl check" in hint, hint
    client.call("POST", "/api/v1/storage/topics/a/partitions/0", {"value": "x"}, 403)
    client.get("/api/v1/storage/topics/a/partitions/0", 403)
    expect(client.get("/api/v1/groups")["groups"], [])
    client.get("/api/v1/groups/g", 403)
    client.get("/api/v1/raft/status", 403)
    client.call("PUT", "/api/v1/coordination/keys/k", {"value": "x"}, 403)
    expect(client.get("/api/v1/storage/usage")["topics"], [])
    expect(client.get("/api/v1/lag")["groups"], [])
    for path in ("/metrics", "/api/v1/overview", "/api/v1/rejections", "/api/v1/storage/usage/a", "/api/v1/storage/topics/a/records",
                 "/api/v1/lag/g", f"{TOPICS}/a/settings", "/api/v1/metadata/brokers/1/settings"):
        client.get(path, 403)
    client.post(f"{TOPICS}/a/settings", {"retention.ms": 1}, 403)
    client.post("/api/v1/metadata/elections", {"topic": "a", "partition": 0, "type": "PREFERRED"}, 403)
    client.post("/api/v1/metadata/reassignments", {"topic": "a", "partition": 0, "replicas": [1]}, 403)
    client.post("/api/v1/groups/g/offsets/preview", {"to": "LATEST"}, 403)
    client.call("DELETE", "/api/v1/groups/g", expected=403)
    client.post("/api/v1/groups/g/offsets", {"changes": [{"topic": "a", "partition": 0, "from": None, "to": 1}]}, 403)


@check
def disabled(client):
    pass


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("name", choices=sorted(CHECKS))
    parser.add_argument("--address", required=True)
    parser.add_argument("--pid", type=int)
    parser.add_argument("--closed", help="a listener that needs a user")
    arguments = parser.parse_args()
    try:
        if arguments.name == "disabled":
            host, port = arguments.address.rsplit(":", 1)
            connection = http.client.HTTPConnection(host, int(port), timeout=PATIENCE_SECONDS)
            connection.request("GET", "/health/live")
            expect(connection.getresponse().status, 404)
        else:
            client = Client(arguments.address)
            client.pid = arguments.pid
            client.closed = arguments.closed
            CHECKS[arguments.name](client)
    except Exception:
        traceback.print_exc(file=sys.stdout)
        sys.exit(1)


if __name__ == "__main__":
    main()
