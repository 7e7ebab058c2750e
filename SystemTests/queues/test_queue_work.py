"""`dmq queue work`: a command for each job."""

import itertools
import json
import os
import signal
import subprocess
import sys

import pytest

from clusters import Cluster, http
from harness import SECURED, System
from leaders import WITHOUT_DEMOTIONS, partition_leader
from queue_commands import Queue
from rest_client import basic
from scripts.waiting import PATIENCE_SECONDS, eventually
from shell_queues import SHORT_LOCKS, ShellQueue, have_ended

NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def address(request, tmp_path_factory):
    shared = System(request.config.option.dmq.absolute(), tmp_path_factory.mktemp("broker"))
    try:
        broker = shared.broker(SHORT_LOCKS)
        yield broker.address
        assert broker.stop() == 0
    finally:
        shared.close()


@pytest.fixture
def create(system, address):
    return lambda *options: ShellQueue(system, address, f"jobs{next(NUMBERS)}", *options)


def test_the_exit_status_settles_a_job(create):
    queue = create("--attempts", 2)
    queue.send("0", "1", "65", "signal")
    script = queue.script('[ $job = signal ] && kill -9 $$; exit "$job"')
    output = queue.dmq("work", "--until-empty", *script)
    assert sorted(queue.lines("started")) == ["0 1", "1 1", "1 2", "65 1", "signal 1", "signal 2"]
    assert f"job {queue.name}-0:3, attempt 2: failed, because the command was killed by signal 9" in output
    assert "3 dead letters sent back" in queue.dmq("redrive")
    queue.dmq("work", "--until-empty", "--reject-status", 1, *script)
    assert sorted(queue.lines("started")[6:]) == ["1 1", "65 1", "65 2", "signal 1", "signal 2"]


def test_jobs_arrive_unchanged_and_arguments_stay_the_commands(create, monkeypatch):
    queue = create()
    values = [bytes(range(256)) * 3500, None, b"", b"$(touch made); `touch made`\n"]
    queue.send(*values, values[0], timestamp=1234)
    monkeypatch.setenv("DMQ_JOB_OFFSET", "inherited")
    script = 'cd "$0"; cat > $DMQ_JOB_OFFSET; echo $DMQ_JOB_SIZE $DMQ_JOB_TIMESTAMP $DMQ_JOB_TOPIC "$@"'
    output = queue.dmq("work", "-n", 4, "--", "sh", "-c", script, queue.folder, "--help", "--", "-j", "*")
    assert [path.read_bytes() for path in sorted(queue.folder.iterdir())] == [v or b"" for v in values]
    sizes = [-1 if value is None else len(value) for value in values]
    assert output.splitlines() == [f"{size} 1234 {queue.name} --help -- -j *" for size in sizes]
    # This command does not read its input.
    assert queue.dmq("work", "--exit", "--", "printenv", "DMQ_JOB_OFFSET", "DMQ_JOB_ATTEMPT") == "4\n1\n"
    assert '-- before "cat" is missing' in queue.dmq("work", "cat", "-n", 1, status=2)


def test_a_command_inherits_no_descriptors_and_no_signal_settings(create):
    queue = create()
    queue.send("a", "b")
    assert queue.dmq("work", "-n", 1, "--", "sh", "-c", "ls /proc/$$/fd").split() == ["0", "1", "2"]
    words = queue.command("work", "-n", 1, "--", "grep", "^Sig[BI]", "/proc/self/status")
    finished = queue.system.run("env", "--ignore-signal=CHLD", "--block-signal=USR1", *words)
    _, blocked, _, ignored = finished.output.split()
    assert (int(blocked, 16), int(ignored, 16) >> signal.SIGPIPE - 1 & 1, finished.status) == (0, 0, 0)


def test_json_is_the_line_of_consume(system, create, address):
    queue = create("--attempts", 2)
    schema = {"type": "record", "name": "Job", "fields": [{"name": "width", "type": "int"}]}
    _, answer = http(address, f"/subjects/{queue.name}-value/versions", {"schema": json.dumps(schema)})
    prefix = b"\0" + answer["id"].to_bytes(4)
    unknown = b"\0\0\1\0\0\x0e"
    queue.send(*[prefix + b"\x0e"] * 3, prefix, unknown, "plain", key=b"\xff", headers={"h": None})
    for offset, options in enumerate((["--json"], ["--json", "--decode"])):
        printed = system.run(system.dmq, "consume", queue.name, "-b", address, "-n", 2, *options).output
        given = json.loads(queue.dmq("work", "-n", 1, *options, "--", "cat"))
        expected = {**json.loads(printed.splitlines()[offset]), "deliveryCount": 1}
        # Only an export needs it.
        expected.pop("partitionCount", None)
        assert given == expected
    assert "cannot be decoded" in queue.dmq("work", "--decode", "--until-empty", *queue.script(""))
    assert (queue.lines("started"), queue.count("dead")) == (['{"width":7} 1', "plain 1"], 2)


def test_a_worker_needs_read_and_ends_without_it(system):
    site = Queue(system, system.broker({**SECURED, **SHORT_LOCKS}).address, basic("admin"))
    login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.password=secret"
    site.dmq(f"queue create jobs {login} -X sasl.username=admin")
    site.write("ab")
    words = f"queue work jobs --exit -b {site.address} {login} -X sasl.username=bob -- cat".split()
    for operation, kind in (("Read", "Group"), ("Describe", "Topic"), ("Read", "Topic")):
        finished = system.run(system.dmq, *words, seconds=PATIENCE_SECONDS)
        assert (finished.status, kind.lower() in finished.output) == (1, True)
        site.rest.allow("bob", operation, kind, "jobs")
    assert system.run(system.dmq, *words, seconds=PATIENCE_SECONDS).output == "ab"


def test_a_broken_worker_does_not_use_up_the_jobs(create):
    queue = create()
    queue.send(*"abcde")
    program = queue.folder / "program"
    assert "not in PATH" in queue.dmq("work", "--", "no-such-program", status=1)
    for text, mode, cause in (
        ("#!/bin/sh\n", 0o644, "not an executable"),
        ("#!/bin/sh\r\n", 0o755, "CRLF"),
        ("\ufeff#!/bin/sh\n", 0o755, "byte order mark"),
        ("true\n", 0o755, "#!/bin/sh"),
        ("#!/no/shell\n", 0o755, "/no/shell is missing"),
        ("#!/usr/bin/env no-shell\n", 0o755, "no-shell is not in PATH"),
        # This and the next two failures show only with a job.
        ("\0", 0o755, "Exec format error"),
    ):
        program.write_text(text)
        program.chmod(mode)
        assert cause in queue.dmq("work", "--", program, status=1)
    assert "status 127 means" in queue.dmq("work", "--", "sh", "-c", "no-such-program", status=1)
    with subprocess.Popen(queue.command("work", "--", "yes"), stdout=subprocess.PIPE) as worker:
        worker.stdout.read(1)
        worker.stdout.close()
        try:
            assert worker.wait(PATIENCE_SECONDS) == 1
        finally:
            worker.kill()
    attempts = queue.dmq("work", "--until-empty", "--", "printenv", "DMQ_JOB_ATTEMPT").split()
    assert (len(attempts), sum(map(int, attempts))) == (5, 5 + 3)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_slots_stay_filled_until_a_signal(create, number):
    queue = create("--batch", 100)
    queue.send("slow1", *"abcdef", "slow2", "slow3", "left")
    worker, log = queue.start("case $job in slow*) hold; esac", "-j", 3)
    queue.held(3)
    eventually(lambda: (queue.count("inFlight"), queue.count("waiting")) == (3, 1))
    # To the whole group, as a terminal does.
    os.killpg(worker.pid, number)
    eventually(lambda: "waiting for 3 running jobs" in log.read_text())
    queue.open()
    assert worker.wait(PATIENCE_SECONDS) == 0
    assert len(queue.lines("started")) == 9
    assert queue.dmq("work", "--exit", *queue.script("echo $job $DMQ_JOB_ATTEMPT")) == "left 1\n"


def test_a_second_signal_stops_the_jobs(create):
    queue = create()
    queue.send("polite", "deaf")
    script = "if [ $job = deaf ]; then trap '' TERM; else trap 'exit 0' TERM; fi; hold"
    worker, log = queue.start(script, "-j", 2, "--grace", "200ms")
    processes = queue.held(2)
    worker.terminate()
    eventually(lambda: "waiting for 2" in log.read_text())
    worker.terminate()
    assert worker.wait(PATIENCE_SECONDS) == 1
    eventually(lambda: have_ended(processes))
    assert queue.count("lag") == 2


def test_a_job_over_its_time_limit_fails(create):
    queue = create("--attempts", 2)
    queue.send("a")
    output = queue.dmq("work", "--until-empty", "--time-limit", "100ms", "--", "sleep", 1000)
    assert (output.count("--time-limit"), queue.count("dead")) == (2, 1)


def test_the_children_of_a_failed_command_are_stopped(create):
    queue = create()
    queue.send("a")
    script = queue.script("hold & until [ -s held ]; do sleep 0.05; done; exit 65")
    try:
        assert "rejected" in queue.dmq("work", "-n", 1, "--grace", "200ms", *script)
        eventually(lambda: have_ended(queue.held(1)))
    finally:
        queue.open()


@pytest.mark.parametrize("options", [[], ["--keep-error-output"]])
def test_a_stalled_reader_of_messages_does_not_hold_the_worker(create, options):
    queue = create("--attempts", 2)
    queue.send("a")
    words = queue.command("work", *options, "--time-limit", "200ms", "--", "sh", "-c", "exec yes >&2")
    with subprocess.Popen(words, stderr=subprocess.PIPE) as worker:
        try:
            eventually(lambda: queue.count("dead") == 1)
        finally:
            worker.kill()


def test_exit_leaves_delayed_jobs(create):
    queue = create("--delay", "1h")
    queue.send("a")
    assert (queue.dmq("work", "--exit", "--", "cat"), queue.count("lag")) == ("", 1)


def test_jobs_with_one_key_run_in_order(create):
    queue = create("--ordered")
    for key in "ab":
        queue.send(*(f"{key}{number}" for number in range(5)), key=key)
    queue.dmq("work", "-j", 4, "--until-empty", *queue.script("[ $DMQ_JOB_ATTEMPT = 2 ]"))
    started = queue.lines("started")
    assert (len(started), sorted(started, key=lambda line: line[0])) == (20, sorted(started))


@pytest.mark.seconds(6)
def test_a_job_outlasts_its_lock_unless_renewals_are_off(system, create, address):
    renewed, expiring = create("--lock", "4s"), create("--lock", "5s")
    setting = "share.renew.acknowledge.enable=false"
    system.run(system.dmq, "config", "set", "--group", expiring.name, setting, "-b", address)
    renewed.send("a")
    expiring.send("a")
    worker, _ = renewed.start("hold", "--exit")
    renewed.held(1)
    assert "the lock has expired" in expiring.dmq("work", "-n", 1, "--", "sleep", 1000)
    renewed.open()
    assert (worker.wait(PATIENCE_SECONDS), renewed.lines("started")) == (0, ["a 1"])


def test_only_the_job_whose_lock_is_lost_is_stopped(create):
    queue = create("--lock", "1h")
    queue.send("purged")
    worker, log = queue.start("hold", "-j", 2, "-n", 2, "--grace", "100ms")
    processes = queue.held(1)
    queue.dmq("purge")
    queue.send("kept")
    eventually(lambda: have_ended(processes))
    queue.held(2)
    queue.open()
    assert worker.wait(PATIENCE_SECONDS) == 0
    assert (log.read_text().count("its lock is lost"), queue.count("lag")) == (1, 0)


def test_a_killed_worker_loses_no_job_and_leaves_no_process(create):
    queue = create("--lock", "1h")
    queue.send(*"abcde")
    worker, _ = queue.start("hold; echo $job >> done", "-j", 3)
    processes = queue.held(3)
    worker.kill()
    eventually(lambda: have_ended(processes))
    queue.dmq("work", "--until-empty", *queue.script("echo $job $DMQ_JOB_ATTEMPT >> done"))
    assert sorted(queue.lines("done")) == ["a 2", "b 2", "c 2", "d 1", "e 1"]


@pytest.mark.seconds(15)
def test_no_job_is_lost_when_a_worker_and_a_broker_are_killed(system):
    # A new leader would release the jobs that are in flight.
    cluster = Cluster(system, SHORT_LOCKS | WITHOUT_DEMOTIONS)
    queue = ShellQueue(system, cluster.bootstrap, "jobs", "-p", 3, "-r", 3, "--attempts", 10, "--lock", "1h")
    jobs = [f"job{number}" for number in range(60)]
    script = "hold; echo $job >> done"
    queue.send(*jobs[:2], partition=0)
    survivor, log = queue.start(script, "-j", 2, "--until-empty", "--grace", "100ms")
    queue.held(2)
    for partition in range(3):
        queue.send(*jobs[2 + partition :: 3], partition=partition)
    victim, _ = queue.start(script, "-j", 4)
    processes = queue.held(6)
    assert queue.count("inFlight") == 6
    cluster.stop(partition_leader(cluster, "jobs"), kills=True)
    victim.kill()
    eventually(lambda: have_ended(processes))
    queue.open()
    assert survivor.wait(PATIENCE_SECONDS) == 0, log.read_text()
    assert (set(queue.lines("done")), queue.count("dead")) == (set(jobs), 0)


def test_a_worker_collects_the_processes_that_it_inherits(system, create):
    queue = create()
    queue.send("a", "b")
    # A subreaper inherits orphans as the first process of a container does, and needs no namespace.
    adopting = "import ctypes, os, sys; ctypes.CDLL(None).prctl(36, 1); os.execv(sys.argv[1], sys.argv[1:])"
    script = queue.script("if [ $job = a ]; then hold & echo $! > orphan; else hold; fi")
    worker, _ = system.start(
        "worker", sys.executable, "-c", adopting, *queue.command("work", "-n", 2, *script)
    )
    queue.held(2)
    queue.open("a")
    eventually(lambda: not os.path.exists(f"/proc/{queue.lines('orphan')[0]}"))
    queue.open()
    assert (worker.wait(PATIENCE_SECONDS), queue.count("lag")) == (0, 0)
