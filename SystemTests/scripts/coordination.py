"""Three nodes under kills and pauses keep leases, keys and topics: coordination.py --program DMQ --directory D.

Users take leases, read and write keys, make, delete and look for topics (consistency=linearizable) over the REST interface
of whichever node they come upon, while nodes, most of all the one that decides, are killed and started again, or stand
still and go on. In the end what the users were told must be linearizable, and the nodes must have served them most of
the time.
"""

import argparse
import collections
import http.client
import json
import random
import sys
import threading
import time

import linearizability
from brokers import ScriptCluster
from waiting import PATIENCE_SECONDS, wait_for

PATH = "/api/v1/coordination"
TOPICS = "/api/v1/metadata/topics"
HISTORY_COUNT = 60
# Each operation without an answer may double the search for an explanation.
UNANSWERED_COUNT = 4
SESSION_SECONDS = 3


def leader(nodes):
    """The node that decides, as any of them knows."""
    for node in random.sample(nodes, len(nodes)):
        try:
            answer = ask(node, "GET", "/api/v1/raft/status", None, 2)
            if 1 <= answer[1]["leaderId"] <= len(nodes):
                return nodes[answer[1]["leaderId"] - 1]
        except (OSError, http.client.HTTPException, KeyError, ValueError):
            continue
    return random.choice(nodes)


def ask(node, method, path, body, timeout):
    connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=timeout)
    try:
        connection.request(method, path, None if body is None else json.dumps(body))
        response = connection.getresponse()
        return response.status, json.loads(response.read())
    finally:
        connection.close()


class Histories:
    """What was asked of each name. Names are given up when much was, so that their histories can be explained."""

    def __init__(self):
        self.lock = threading.Lock()
        self.operations = collections.defaultdict(list)
        self.generations = collections.Counter()

    def name(self, kind, number):
        with self.lock:
            place = f"{kind}{number}"
            history = self.operations[f"{place}.{self.generations[place]}"]
            if len(history) >= HISTORY_COUNT or sum(end is None for _, end, _ in history) >= UNANSWERED_COUNT:
                self.generations[place] += 1
            return f"{place}.{self.generations[place]}"

    def add(self, name, operation):
        with self.lock:
            self.operations[name].append(operation)


class User(threading.Thread):
    def __init__(self, cluster, histories, seed, ending):
        super().__init__(daemon=True)
        self.cluster, self.histories, self.ending = cluster, histories, ending
        self.random = random.Random(seed)
        self.session = None
        # Until when each session lasts at least.
        self.ends = {}
        self.versions = {}
        self.answered = 0
        self.value = 0
        self.label = seed

    def ask(self, method, path, body=None, base=PATH):
        """Status and answer; None when it is unknown whether the request took effect."""
        while True:
            node = self.random.choice(self.cluster.brokers)
            try:
                status, answer = ask(node, method, base + path, body, 12)
                break
            except ConnectionRefusedError:
                # No node received the request: try another one, to keep unknown results rare.
                if self.ending.is_set():
                    return None, None
            except (OSError, http.client.HTTPException, ValueError):
                return None, None
        if status >= 500:
            return None, None
        self.answered += 1
        return status, answer

    def run(self):
        while not self.ending.is_set():
            if self.session is None:
                self.begin()
                continue
            choice = self.random.randrange(14)
            if choice < 3:
                self.read()
            elif choice < 6:
                self.put()
            elif choice < 7:
                self.delete()
            elif choice < 9:
                self.acquire()
            elif choice < 10:
                self.release()
            elif choice < 12:
                self.get_topic()
            else:
                self.change_topic()

    def begin(self):
        begin = time.monotonic()
        status, answer = self.ask("POST", "/sessions", {"timeoutMs": SESSION_SECONDS * 1000})
        if status == 201:
            self.session = answer["sessionId"]
            self.ends[self.session] = begin + SESSION_SECONDS

    def read(self):
        name = self.histories.name("key", self.random.randrange(2))
        begin = time.monotonic()
        status, answer = self.ask("GET", f"/keys/{name}")
        if status is None:
            return
        found = (answer["value"], answer["version"]) if status == 200 else None
        self.versions[name] = found[1] if found else 0
        self.histories.add(name, (begin, time.monotonic(), linearizability.read(found)))

    def put(self):
        name = self.histories.name("key", self.random.randrange(2))
        self.value += 1
        body = {"value": f"{self.label}-{self.value}"}
        expected = self.versions.get(name) if self.random.random() < 0.6 else None
        if expected is not None:
            body["version"] = expected
        begin = time.monotonic()
        status, answer = self.ask("PUT", f"/keys/{name}", body)
        outcome = None
        if status == 200:
            outcome = self.versions[name] = answer["version"]
        elif status is not None:
            assert (status, answer["error"]) == (409, "version_conflict"), answer
            outcome = "conflict"
        end = None if status is None else time.monotonic()
        self.histories.add(name, (begin, end, linearizability.put(body["value"], expected, outcome)))

    def delete(self):
        name = self.histories.name("key", self.random.randrange(2))
        begin = time.monotonic()
        status, answer = self.ask("DELETE", f"/keys/{name}")
        assert status in (None, 200, 404), answer
        outcome = answer["version"] if status == 200 else "absent" if status == 404 else None
        end = None if status is None else time.monotonic()
        self.histories.add(name, (begin, end, linearizability.delete(outcome)))

    def acquire(self):
        name = self.histories.name("lease", 0)
        session, begin = self.session, time.monotonic()
        wait = self.random.choice((0, 0, 1000))
        status, answer = self.ask("POST", f"/leases/{name}", {"sessionId": session, "waitMs": wait})
        if status == 410:
            self.session = None
            return
        assert status in (None, 200, 409), answer
        outcome = answer["token"] if status == 200 else "held" if status == 409 else None
        if status is not None:
            self.ends[session] = max(self.ends[session], begin + SESSION_SECONDS)
        end = None if status is None else time.monotonic()
        self.histories.add(name, (begin, end, linearizability.acquire(session, outcome)))

    def release(self):
        name = self.histories.name("lease", 0)
        session, begin = self.session, time.monotonic()
        status, answer = self.ask("DELETE", f"/leases/{name}?sessionId={session}")
        assert status in (None, 200, 404), answer
        end = None if status is None else time.monotonic()
        was_held = None if status is None else status == 200
        self.histories.add(name, (begin, end, linearizability.release(session, was_held)))


    def get_topic(self):
        name = self.histories.name("topic", 0)
        begin = time.monotonic()
        status, answer = self.ask("GET", f"/{name}?consistency=linearizable", base=TOPICS)
        if status is None:
            return
        assert status in (200, 404), answer
        found = answer["topicId"] if status == 200 else None
        self.histories.add(name, (begin, time.monotonic(), linearizability.get_topic(found)))

    def change_topic(self):
        """Makes or deletes one. Not through another node, which would ask again when it has got no answer."""
        name = self.histories.name("topic", 0)
        is_new = self.random.random() < 0.6
        begin = time.monotonic()
        if is_new:
            body = {"topicName": name, "numPartitions": 1, "replicationFactor": 1}
            status, answer = self.ask("POST", "?forward=false", body, base=TOPICS)
        else:
            status, answer = self.ask("DELETE", f"/{name}?forward=false", base=TOPICS)
        if status == 400:
            # No broker is there that could have it.
            return
        assert status in (None, 200, 201, 404, 409), answer
        # One that another user has deleted before it could be described was made all the same.
        is_known = status is not None and not (is_new and status == 404)
        outcome = None
        if is_known:
            outcome = {200: answer.get("topicId"), 201: "made", 404: "absent", 409: "exists"}[status]
        kind = linearizability.create_topic if is_new else linearizability.delete_topic
        self.histories.add(name, (begin, time.monotonic() if is_known else None, kind(outcome)))


def torment(cluster, seconds):
    """Kills and pauses nodes, one at a time."""
    over = time.monotonic() + seconds
    counts = collections.Counter()
    while time.monotonic() < over:
        time.sleep(random.uniform(0.5, 2))
        node = leader(cluster.brokers) if random.random() < 0.7 else random.choice(cluster.brokers)
        if random.random() < 0.5:
            counts["killed"] += 1
            node.kill()
            time.sleep(random.uniform(0, 1))
            node.start()
        else:
            counts["paused"] += 1
            with node.paused():
                time.sleep(random.uniform(0.5, 2))
    return counts


def check(histories, users):
    ends = {}
    for user in users:
        ends.update(user.ends)
    wrong, unclear = [], 0
    for name, operations in histories.operations.items():
        state = linearizability.NO_KEY
        if name.startswith("topic"):
            state = linearizability.NO_TOPIC
        if name.startswith("lease"):
            state = linearizability.FREE
            operations = operations + [(begin, None, linearizability.end(session)) for session, begin in ends.items()]
        explained = linearizability.holds(operations, state)
        if explained is None:
            unclear += 1
        elif not explained:
            wrong.append(name)
    assert unclear * 20 <= len(histories.operations), f"{unclear} histories are too many to be left unexplained"
    return wrong


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--seconds", type=float, default=15)
    parser.add_argument("--users", type=int, default=6)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    arguments = parser.parse_args()
    linearizability.canaries()
    random.seed(arguments.seed)
    cluster = ScriptCluster(arguments.program, arguments.directory, count=3)
    histories, ending = Histories(), threading.Event()
    users = [User(cluster, histories, arguments.seed * 100 + number, ending) for number in range(arguments.users)]
    for user in users:
        user.start()
    try:
        counts = torment(cluster, arguments.seconds)
        # A slow machine needs longer for histories that are worth checking.
        deadline = time.monotonic() + PATIENCE_SECONDS
        while sum(user.answered for user in users) <= 10 * arguments.seconds and time.monotonic() < deadline:
            counts += torment(cluster, 1)
        # Nothing fails any more: all are served.
        before = [user.answered for user in users]

        def are_served():
            assert all(user.is_alive() for user in users), "a user was told what cannot be"
            return all(user.answered >= count + 5 for user, count in zip(users, before))

        wait_for("answers for all users", are_served)
    finally:
        ending.set()
        for user in users:
            user.join(PATIENCE_SECONDS)
        statuses = [cluster.stop(node)[0] for node in cluster.nodes]
    answered = sum(user.answered for user in users)
    wrong = check(histories, users)
    print(f"seed {arguments.seed}: {answered} answers, {dict(counts)}, {len(histories.operations)} histories")
    assert not wrong, f"not linearizable: {wrong}"
    assert statuses == [0, 0, 0], f"nodes ended with {statuses}"
    assert answered > 10 * arguments.seconds, "too few requests were answered"


if __name__ == "__main__":
    sys.exit(main())
