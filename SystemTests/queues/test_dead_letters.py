"""Dead letters say why they have failed, and are sent back or discarded once."""

import itertools
import json
import random
import re
import signal
import subprocess
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusters import FIXED_LEADERS, WITHOUT_BALANCER, Cluster
from leaders import partition_leader
from mirror_sites import Site
from queue_commands import SMALL, Queue
from queue_jobs import Jobs
from rest_client import TIMEOUT_SECONDS
from scripts.waiting import PATIENCE_SECONDS, eventually, wait_for
from shell_queues import SHORT_LOCKS, ShellQueue

TAKES_LETTERS = "errors.deadletterqueue.group.enable"


@pytest.fixture
def site(system):
    return Queue(system, system.broker(SHORT_LOCKS).address)


def open_counts(site, queue="jobs", pages=None):
    """What each command, route and metric says."""
    text = ""
    for address in pages or [site.address]:
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=TIMEOUT_SECONDS) as page:
            text += page.read().decode()
    samples = re.findall(rf'^dmq_share_group_dead_letters{{group="{queue}",.*}} (\d+)$', text, re.MULTILINE)
    rows = [row["deadLetters"] for row in site.json(f"queue describe {queue}")[0]["offsets"]]
    return [
        sum(map(int, samples)) if samples else None,
        None if None in rows else sum(rows),
        *(row["deadLetters"] for row in site.json("queue list") if row["queue"] == queue),
        len(site.json(f"queue dead-letters {queue}")),
        len(site.rest.get(f"queues/{queue}/dead-letters")["letters"]),
        site.rest.get(f"queues/{queue}")["records"]["deadLetters"],
    ]


def expect_open(count, site, **options):
    eventually(lambda: open_counts(site, **options) == [count] * 6)


def test_a_letter_is_sent_back_or_discarded_once_and_then_counts_nowhere(system):
    broker = system.broker(SMALL, system.folder / "data")
    site, jobs = Queue(system, broker.address), Jobs(broker.address)
    site.dmq("queue create jobs")
    jobs.bury(*"abcdefg")
    site.dmq("queue redrive jobs --only jobs-0:1")
    assert "1 dead letter would be discarded" in site.dmq("queue discard jobs --only jobs-0:2 --dry-run")
    assert site.rest.post("queues/jobs/redrive?letter=0:3&preview=true")["sent"] == 1
    assert site.json("queue discard jobs --only jobs-0:2")[0]["discarded"] == 1
    assert site.rest.post("queues/jobs/redrive?letter=0:3")["sent"] == 1
    assert site.rest.post("queues/jobs/discard?letter=0:4")["discarded"] == 1
    letter = site.rest.get("storage/topics/dlq.jobs/partitions/0?offset=5")["records"][0] | {"value": "F"}
    site.rest.post("queues/jobs/resend?letter=0:6", letter, 400)
    site.rest.post("queues/jobs/resend?letter=0:5", letter)
    assert jobs.finish(3) == ["b", "d", "F"]

    assert broker.stop() == 0
    address = system.broker(SMALL, system.folder / "data").address
    site, jobs = Queue(system, address), Jobs(address)
    jobs.describe()
    expect_open(2, site)
    for verb in "redrive", "discard":
        assert "no dead letter of jobs-0:4" in site.dmq(f"queue {verb} jobs --only jobs-0:4", 1)
        assert site.rest.post(f"queues/jobs/{verb}?letter=0:1", status=409)["error"] == "letter_settled"
    site.rest.post("queues/jobs/resend?letter=0:5", letter, 409)
    for name, status in ("0:7", 404), ("1:0", 404), ("0:-1", 404), ("0", 400), ("a:b", 400):
        site.rest.post(f"queues/jobs/discard?letter={name}", status=status)
    assert site.json("queue redrive jobs")[0]["sent"] == 2
    assert "--only" in site.dmq("queue redrive jobs --again", 2)
    site.dmq("queue redrive jobs --only jobs-0:2 --again")
    assert (jobs.finish(3), jobs.receive()) == (["a", "g", "c"], [])
    expect_open(0, site)
    assert (jobs.count("dead"), len(site.json("queue dead-letters jobs --all"))) == (7, 7)
    site.dmq("group reset-offsets jobs.redrive --to-earliest --execute")
    expect_open(7, site)


def test_the_duplicates_of_a_letter_go_with_it(site):
    site.dmq("queue create jobs")
    jobs = Jobs(site.address)
    jobs.bury("a", "b")
    # A failover repeats letters. After a restore, another job can have the same offset.
    first, second = site.rest.get("storage/topics/dlq.jobs/partitions/0?offset=0")["records"]
    for letter in first, second, first | {"value": "other"}:
        site.rest.post("storage/topics/dlq.jobs/partitions/0", letter, 201)
    assert site.json("queue redrive jobs --only jobs-0:0")[0]["sent"] == 1
    assert site.json("queue discard jobs --only jobs-0:1")[0]["discarded"] == 1
    assert site.json("queue redrive jobs")[0]["sent"] == 1
    assert (jobs.finish(2), jobs.receive()) == (["a", "other"], [])


def test_a_call_stays_within_its_preview(site):
    site.dmq(f"topic create dlq.jobs -p 2 -c {TAKES_LETTERS}=true")
    site.dmq("queue create jobs -p 2")
    jobs = Jobs(site.address)

    def bury(value, partition):
        jobs.send(value, partition=partition)
        jobs.finish(1, "reject")
        eventually(lambda: jobs.count("archiving") == 0)

    bury("seen", 1)
    end = site.rest.post("queues/jobs/discard?preview=true")["end"]
    bury("unseen", 0)
    site.rest.post("queues/jobs/discard?before=all", status=400)
    site.rest.post("queues/jobs/discard", {"preview": True}, 400)
    assert site.rest.post(f"queues/jobs/discard?before={end}")["discarded"] == 1
    assert [letter["value"] for letter in site.json("queue dead-letters jobs")] == ["unseen"]


def test_the_count_follows_a_shared_topic_its_retention_and_a_purge(site):
    site.dmq("queue create jobs")
    site.dmq("queue create mails --dead-letters dlq.jobs")
    for value in "abc":
        Jobs(site.address).bury(value)
        Jobs(site.address, "mails", "mails").bury(value, value)
    site.dmq("queue purge jobs")
    expect_open(3, site)
    site.dmq("topic trim dlq.jobs --before-offset 2")
    assert site.rest.post("queues/jobs/discard?limit=1") == {"discarded": 1, "hasMore": True, "end": "0:4"}
    expect_open(1, site)
    assert "1 dead letter discarded" in site.dmq("queue discard jobs")
    expect_open(5, site, queue="mails")


def test_runs_at_the_same_time_send_no_letter_twice(system, site):
    site.dmq("queue create jobs")
    jobs = Jobs(site.address)
    names = [str(number) for number in range(100)]
    jobs.bury(*names)

    def redrive(number):
        if number % 2:
            answer = site.rest.send("POST", "queues/jobs/redrive")
            assert answer.status == 200 or answer.json["error"] == "letters_busy", answer.body
        else:
            finished = system.run(system.dmq, "queue", "redrive", "jobs", "-b", site.address)
            assert finished.status == 0 or "another run" in finished.output, finished.output

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(redrive, range(6)))
    while site.rest.post("queues/jobs/redrive")["hasMore"]:
        pass
    assert (jobs.finish(100), jobs.receive()) == (names, [])


@pytest.mark.release
@pytest.mark.seconds(30)
def test_the_turn_of_a_killed_run_ends(system, site):
    site.dmq("queue create jobs")
    Jobs(site.address).bury("a", "b")
    # The run waits for the response to its records, which the quota holds back.
    site.dmq("quota set --client slow producer_byte_rate=1")
    words = ["queue", "redrive", "jobs", "-b", site.address, "-X", "client.id=slow"]
    run, _ = system.start("redrive", system.dmq, *words)
    eventually(lambda: Jobs(site.address).count("waiting"))
    run.send_signal(signal.SIGKILL)
    assert "another run" in site.dmq("queue discard jobs", 1)
    eventually(lambda: site.rest.send("POST", "queues/jobs/discard").status == 200)


def test_a_redrive_that_is_stopped_stores_its_progress_and_gives_up_its_turn(system, site):
    site.dmq("queue create jobs")
    # Each of these is confirmed before the next is sent, and the quota delays the responses.
    values = [letter * 70_000 for letter in "abcdefgh"]
    jobs = Jobs(site.address)
    jobs.bury(*values)
    site.dmq("quota set --client slow producer_byte_rate=10000")
    run, log = system.start(
        "redrive", system.dmq, "queue", "redrive", "jobs", "-b", site.address, "-X", "client.id=slow"
    )
    eventually(lambda: jobs.count("waiting"))
    run.send_signal(signal.SIGINT)
    assert run.wait(PATIENCE_SECONDS) == 1 and "goes on with the rest" in log.read_text()
    assert 0 < site.json("queue redrive jobs")[0]["sent"] < len(values)
    assert (jobs.finish(len(values)), jobs.receive()) == (values, [])


@pytest.mark.seconds(10)
def test_each_node_settles_letters_and_a_new_leader_keeps_them_and_their_reasons(system):
    cluster = Cluster(system, FIXED_LEADERS | SMALL)
    cluster.dmq("topic", "create", "dlq.jobs", "-p", 3, "-r", 3, "-c", f"{TAKES_LETTERS}=true")
    cluster.dmq("queue", "create", "jobs", "-p", 3, "-r", 3)
    cluster.catch_up()
    jobs = Jobs(cluster.addresses[1])
    for partition in range(3):
        jobs.send(*"abc", partition=partition)
    jobs.finish(9, "reject")
    eventually(lambda: jobs.count("archiving") == 0)
    for node in cluster.nodes:
        Jobs(cluster.addresses[node]).rest.post(f"queues/jobs/discard?letter={node - 1}:1")
    expect_open(6, Queue(system, cluster.addresses[2]), pages=cluster.bootstrap.split(","))

    cluster.dmq("config", "set", "--topic", "dlq.jobs", f"{TAKES_LETTERS}=false")
    cluster.catch_up()
    jobs.send("late")
    body = {"reject": [job["receipt"] for job in jobs.take(1)], "cause": "no such customer"}
    assert jobs.rest.post("queues/jobs/acknowledge", body)["count"] == 1
    leader = partition_leader(cluster, "jobs")
    cluster.stop(leader)
    others = [cluster.addresses[node] for node in cluster.nodes if node != leader]
    site = Queue(system, others[0])
    site.dmq(f"config set --topic dlq.jobs {TAKES_LETTERS}=true")
    jobs = Jobs(others[0])
    eventually(lambda: jobs.describe()["records"]["deadLetters"] == 7)
    letters = site.json("queue dead-letters jobs")
    assert {letter["value"]: letter.get("cause") for letter in letters} == {
        "a": None,
        "c": None,
        "late": "no such customer",
    }
    assert site.json("queue redrive jobs")[0]["sent"] == 7
    expect_open(0, site, pages=others)


def test_a_letter_has_the_status_and_the_end_of_the_error_output(system, site):
    queue = ShellQueue(system, site.address, "jobs", "--attempts", 2)
    queue.send("3", "65", "signal", "0")
    script = """echo "$job $DMQ_JOB_ATTEMPT" >&2; case $job in
        signal) kill -9 $$;; 65) seq 30000 >&2; printf '\\033[2Jlast' >&2;;
    esac; exit $job"""
    options = ("--until-empty", "--keep-error-output", "--time-limit", "10m", "-j", 5)
    output = queue.dmq("work", *options, *queue.script(script))
    assert "\n29999\n" in output and "3 1\n" in output
    letters = {letter["value"]: letter for letter in site.json("queue dead-letters jobs")}
    long = letters["65"].pop("errorOutput")
    assert len(long) == 2048 and long.endswith("30000\n\x1b[2Jlast")
    fields = ("cause", "exitStatus", "errorOutput")
    assert {job: [letter.get(name) for name in fields] for job, letter in letters.items()} == {
        "3": ["the command ended with status 3", 3, "3 2\n"],
        "65": ["the command ended with status 65", 65, None],
        "signal": ["the command was killed by signal 9", None, "signal 2\n"],
    }
    listed = site.rest.get("queues/jobs/dead-letters")["letters"]
    assert [letter["errorOutput"] for letter in listed if letter["offset"] == 1] == [long]
    assert "status 3" in (table := queue.dmq("dead-letters")) and "2Jlast" in table and "29999" not in table
    assert "29999" in (whole := queue.dmq("dead-letters", "--only", "jobs-0:1"))
    assert "\x1b" not in table + whole
    site.rest.post("storage/topics/jobs/records/preview", letters["3"])

    queue.dmq("redrive", "--only", "jobs-0:0")
    queue.dmq("work", "--until-empty", *queue.script("echo secret >&2; exit 4"))
    (letter,) = site.json("queue dead-letters jobs --only jobs-0:4")
    assert [letter.get(name) for name in (*fields[1:], "headers")] == [4, None, []]


def test_a_letter_names_the_time_limit(system, site):
    names = (f"slow-{number}" for number in itertools.count())

    # In a pause of the machine, the limit can end a job before it has printed anything.
    def has_error_output():
        queue = ShellQueue(system, site.address, next(names), "--attempts", 2)
        queue.send("a")
        script = queue.script('echo "slow $DMQ_JOB_ATTEMPT" >&2; sleep 1000')
        queue.dmq("work", "--until-empty", "--keep-error-output", "--time-limit", "1s", *script)
        (letter,) = site.json(f"queue dead-letters {queue.name}")
        assert letter["cause"] == "it was stopped, because it has reached --time-limit"
        assert letter.get("exitStatus") is None and letter.get("errorOutput") in (None, "slow 2\n")
        return letter.get("errorOutput")

    eventually(has_error_output)


def test_the_broker_names_an_expired_lock_and_a_lost_worker(system, site):
    expiring = ShellQueue(system, site.address, "expiring", "--attempts", 2, "--lock", "1s")
    expiring.send("a")
    Jobs(site.address, "expiring", "expiring").take(2)
    killing = ShellQueue(system, site.address, "killing", "--attempts", 2)
    killing.send("a")
    for _ in range(2):
        system.run(*killing.command("work", "--", "sh", "-c", "kill -9 $PPID"), seconds=PATIENCE_SECONDS)
    for name, cause in ("expiring", "lock has expired"), ("killing", "left or disconnected"):
        (letter,) = eventually(lambda name=name: site.json(f"queue dead-letters {name}"))
        assert cause in letter["cause"] and "count exceeded" in letter["reason"]


def test_a_slow_reader_gets_all_error_output(system, site):
    queue = ShellQueue(system, site.address, "jobs")
    queue.send("a")
    # More than the pipe of the worker takes, and less than both pipes do.
    script = "head -c 100000 /dev/zero >&2; echo last >&2; exit 65"
    words = queue.command("work", "-n", 1, "--keep-error-output", "--", "sh", "-c", script)
    with subprocess.Popen(words, stderr=subprocess.PIPE) as worker:
        try:
            (letter,) = eventually(lambda: site.json("queue dead-letters jobs"))
            assert letter["errorOutput"].endswith("last\n")
            assert worker.communicate(timeout=PATIENCE_SECONDS)[1].count(b"\0") == 100_000
        finally:
            worker.kill()


def test_a_job_that_fits_its_topic_gets_a_letter(system):
    site = Site(system)
    site.dmq(f"topic create dlq.jobs -c {TAKES_LETTERS}=true -c max.message.bytes=20000")
    site.dmq("queue create jobs")
    producer = site.producer({"compression.type": "gzip", "message.max.bytes": 4 << 20})
    values = ["large " * 250_000, random.Random(1).randbytes(30_000).hex()]
    site.write(values, "jobs", producer)
    jobs = Jobs(site.address)
    jobs.finish(2, "reject")
    eventually(lambda: jobs.count("archiving") == 0)
    # Only the first has a copy, and the second is read from its topic.
    site.dmq("topic trim jobs --before-offset 1")
    assert json.loads(site.dmq("queue redrive jobs --json"))["sent"] == 2
    assert jobs.finish(2) == values


def test_a_letter_loses_its_error_output_before_its_copy(system, site):
    site.dmq(f"topic create dlq.jobs -c {TAKES_LETTERS}=true -c max.message.bytes=1500")
    queue = ShellQueue(system, site.address, "jobs")
    queue.send("a")
    script = queue.script("head -c 2000 /dev/urandom >&2; exit 65")
    queue.dmq("work", "--until-empty", "--keep-error-output", *script)
    site.dmq("topic trim jobs --before-offset 1")
    (letter,) = site.json("queue dead-letters jobs")
    assert (letter["value"], letter["exitStatus"], letter.get("errorOutput")) == ("a", 65, None)


@pytest.mark.release
@pytest.mark.seconds(20)
def test_rest_stores_a_redrive_although_its_coordinator_restarts(system):
    cluster = Cluster(system, WITHOUT_BALANCER | SMALL | {"default.replication.factor": 1}, voters=1)
    cluster.dmq("queue", "create", "jobs", "-p", 1, "-r", 1)
    jobs, count = Jobs(cluster.addresses[1]), 500
    jobs.bury(*map(str, range(count)))
    cluster.start(2)
    move = {"topic": "__consumer_offsets", "partition": 0, "replicas": [2]}
    assert cluster.http(1, "/api/v1/metadata/reassignments", move)[0] == 200
    eventually(lambda: cluster.partitions("__consumer_offsets")[0]["replicas"] == [2])
    eventually(lambda: cluster.http(1, "/api/v1/queues/jobs/dead-letters")[0] == 200)

    def has_written(offset):
        return cluster.http(1, f"/api/v1/storage/topics/jobs/partitions/0?offset={offset}&limit=1")[1].get(
            "records"
        )

    with ThreadPoolExecutor(1) as pool:
        redrive = pool.submit(jobs.rest.post, "queues/jobs/redrive")
        wait_for("the first letter", lambda: has_written(count), pause=0.001)
        cluster.stop(2, kills=True)
        eventually(lambda: has_written(2 * count - 1))
        assert not redrive.done()
        cluster.start(2)
        assert redrive.result()["sent"] == count
    assert jobs.rest.post("queues/jobs/redrive")["sent"] == 0
