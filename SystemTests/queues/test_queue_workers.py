"""The workers of docs/reference/queues.md, as they are printed, on three brokers."""

import random
import re
import statistics
import sys
import time
from urllib.request import urlopen

import pytest
from confluent_kafka import Producer

from clusters import FIXED_LEADERS, Cluster
from harness import ROOT
from mirror_sites import Site
from queue_jobs import Jobs
from scripts.waiting import eventually, wait_for
from share_groups import Queue

# A job is its name and its length in seconds.
RUN = """
import time
def run(job):
    name, seconds = job.decode().split()
    print("begins", name, time.time())
    time.sleep(float(seconds))
    print("ends", name, time.time())
    return True
"""
FOR_EVER = 3600
# A new leader would deliver the jobs again that are in flight.
SETTINGS = {**FIXED_LEADERS, "share.coordinator.state.topic.num.partitions": 1}


class Workers:
    def __init__(self, system, count, partitions, is_created=True):
        cluster = Cluster(system, SETTINGS | {"share.coordinator.state.topic.num.partitions": 3})
        cluster.dmq("queue" if is_created else "topic", "create", "jobs", "-p", partitions)
        if not is_created:
            cluster.dmq("config", "set", "--group", "jobs", "share.auto.offset.reset=latest")
            cluster.catch_up()
        self.jobs = Jobs(cluster.addresses[1])
        self.jobs.begin()
        page = (ROOT / "docs/reference/queues.md").read_text()
        code = re.search(r"```python\n(.*?)```", page, re.DOTALL)[1]
        code = RUN + code.replace("localhost:9092", cluster.bootstrap)
        self.all = [system.start("worker", sys.executable, "-c", code) for _ in range(count)]
        eventually(lambda: len(self.jobs.describe()["members"]) == count)
        self.producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
        # Each worker has had a job, so each has its sessions.
        wait_for(
            "a job for each worker",
            lambda: self.send({"warm": 0.25}) or all("ends" in log.read_text() for _, log in self.all),
            pause=0.2,
        )
        self.await_end()

    def send(self, jobs, **fields):
        for name, seconds in jobs.items():
            self.producer.produce("jobs", f"{name} {seconds}", **fields)
        assert self.producer.flush() == 0

    def times(self, event, name):
        text = "".join(log.read_text() for _, log in self.all)
        return [float(found) for found in re.findall(rf"{event} {name} (\S+)\n", text)]

    def await_end(self):
        eventually(lambda: self.jobs.count("waiting") + self.jobs.count("inFlight") == 0)


@pytest.mark.seconds(15)
@pytest.mark.parametrize(("count", "partitions"), [(4, 12), (8, 3)])
@pytest.mark.lanes(1)
def test_a_burst_of_uneven_jobs_is_shared_and_each_runs_once(system, count, partitions):
    workers, lengths = Workers(system, count, partitions), random.Random(1)
    burst = {f"job{number}": lengths.choice([0.1, 0.1, 0.2, 0.4, 1.2]) for number in range(25 * count)}
    start = time.time()
    workers.send(burst)
    workers.await_end()
    assert [len(workers.times("begins", name)) for name in burst] == [1] * len(burst)
    assert all("ends job" in log.read_text() for _, log in workers.all)
    took = max(workers.times("ends", r"job\d+")) - start
    print(f"{took * count / sum(burst.values()):.2f} times the ideal time")


@pytest.mark.seconds(15)
def test_no_job_waits_behind_a_slow_or_killed_worker(system):
    workers = Workers(system, 3, 3, is_created=False)
    assert [len(member["partitions"]) for member in workers.jobs.describe()["members"]] == [3, 3, 3]
    workers.send({"slow": FOR_EVER})
    eventually(lambda: workers.times("begins", "slow"))
    for partition in range(3):
        workers.send({f"quick{partition}": 0}, partition=partition)
    eventually(lambda: len(workers.times("ends", r"quick\d")) >= 3)
    next(process for process, log in workers.all if "slow" in log.read_text()).kill()
    eventually(lambda: len(workers.times("begins", "slow")) > 1)
    assert len(workers.jobs.describe()["members"]) == 3, "the job has waited for the end of the session"


@pytest.mark.seconds(25)
def test_rest_workers_get_through_a_burst_a_slow_job_and_a_kill(system):
    cluster = Cluster(system, SETTINGS)
    cluster.dmq("queue", "create", "jobs", "-p", 3, "--lock", "15s", "--backoff", "100ms")
    jobs, burst = Jobs(cluster.addresses[1]), ["slow", *(f"job{number}" for number in range(60))]
    page = (ROOT / "docs/reference/queues.md").read_text()
    block = re.search(r"## Over REST\n\n```sh\n(.*?)```", page, re.DOTALL)
    _, receive, parse, accept = block[1].splitlines()

    def start(node, run):
        folder = system.new_path("worker")
        folder.mkdir()
        code = f"cd {folder}; while :; do {receive}; {parse} || continue; cat job.json; {run}; {accept}; done"
        return system.start("worker", "sh", "-c", code.replace("localhost:9092", cluster.addresses[node]))

    jobs.send("first")
    start(1, "kill -9 $$")[0].wait(60)
    logs = [start(node, "grep -q slow job.json && sleep 3")[1] for node in cluster.running]
    for partition in range(3):
        jobs.send(*burst[partition::3], partition=partition)
    eventually(lambda: " 0 unfinished" in cluster.dmq("queue", "describe", "jobs"))
    runs = re.findall(r'"value":"(\w+)"', "".join(log.read_text() for log in logs))
    assert sorted(runs) == sorted(["first", *burst])


@pytest.mark.seconds(10)
def test_librdkafka_is_not_held_by_a_broker_without_jobs(system):
    cluster = Cluster(system, SETTINGS)
    queue = Queue("jobs", {"bootstrap.servers": cluster.bootstrap})
    queue.create({}, {}, 3)
    # With the whole wait at each empty broker, the member would run out of patience.
    member, producer, times = queue.member({"fetch.wait.max.ms": 50_000}), queue.producer(), []
    for _ in range(20):
        start = time.monotonic()
        queue.send("a", producer, partition=0)
        member.work(1)
        times.append(time.monotonic() - start)
    queue.close_members()
    print(f"median latency {statistics.median(times):.3f} s")


@pytest.mark.parametrize("codec", ["none", "zstd"])
def test_a_member_that_lowers_its_limit_is_sent_only_its_part_of_a_batch(system, codec):
    site = Site(system)
    queue, values = Queue("jobs", site.client), [random.randbytes(500).hex() for _ in range(200)]
    queue.create({}, {}, 1)
    queue.send(values, queue.producer({"compression.type": codec, "linger.ms": 1000}))
    member = queue.member({"max.poll.records": 5})
    first = member.receive()
    member.settle(first)
    assert len(first) == 5
    assert [job.value().decode() for job in first + member.work(195)] == values
    queue.close_members()
    with urlopen(f"http://{site.address}/metrics") as answer:
        sent = re.search(r'dmq_topic_sent_bytes_total\S*"jobs"\S* (\d+)', answer.read().decode())
    assert int(sent[1]) < 2 * sum(map(len, values))
