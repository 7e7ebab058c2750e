"""Offsets go to and from the files of Kafka's tool, and each change prints a command that undoes it."""

import json
import os
import re
import stat
import subprocess

import pytest

from clusters import SMALL_NODES, http
from commands import SAVED_FORMS
from harness import SECURED
from kafka_installation import KafkaInstallation
from scripts.waiting import PATIENCE_SECONDS, eventually
from single_requests import ask

NAMES = ['it\'s "a", b; $(touch hit) `x` \\n *', "--execute", "two\nlines\x1b[2J", " größe "]


class Offsets:
    """A broker whose topic `t` has three partitions, with ten records in each of the first two."""

    def __init__(self, system, settings=None):
        self.system = system
        shares = {"share.coordinator.state.topic.num.partitions": "1"}
        self.broker = system.broker({**SMALL_NODES, **shares, **(settings or {})})
        self.address = self.broker.addresses[-1]
        self.variables = {"PATH": f"{system.dmq.parent}:{os.environ['PATH']}", "TMPDIR": str(system.folder)}
        self.errors = ""
        self.dmq("topic create t -p 3")
        for partition in (0, 1):
            self.dmq(f"produce t --partition {partition}", data=b"x\n" * 10)

    def run(self, command, data=b"", status=0):
        environment = {**os.environ, **self.variables}
        done = subprocess.run(
            command, input=data, capture_output=True, cwd=self.system.folder, env=environment, check=False
        )
        self.errors = done.stderr.decode()
        assert done.returncode == status, done
        return done.stdout.decode()

    def dmq(self, line, *names, data=b"", status=0):
        option = "--bootstrap-server" if line.startswith("kafka-") else "-b"
        rest = ["--", *names] if names else []
        return self.run([self.system.dmq, *line.split(), option, self.address, *rest], data, status)

    def load(self, text, *names):
        self.dmq("group reset-offsets --from-file - --exact --execute", *names, data=text.encode())

    def state(self, group):
        """As the coordinator has it, without dmq's commands."""
        answer = eventually(
            lambda: (
                (one := ask(self.address, "offset_fetch", 5, group_id=group, topics=None)).error_code == 0
                and one
            )
        )
        return {
            (topic.name, it.partition_index): (it.committed_offset, it.committed_leader_epoch, it.metadata)
            for topic in answer.topics
            for it in topic.partitions
        }

    def offsets(self, group):
        return {partition: found[0] for (_, partition), found in self.state(group).items()}

    def undo(self):
        """Runs what the last command has printed, and returns it."""
        commands = re.findall(r"^dmq: to undo: (.*)$", self.errors, re.M)
        assert commands, self.errors
        for command in commands:
            self.run(["sh", "-c", command])
        return "\n".join(commands)


@pytest.fixture
def site(system):
    return Offsets(system)


def test_an_undo_restores_what_a_reset_cannot_express(site):
    # An offset below the log start, an epoch and metadata, and a partition without an offset.
    site.load('topic,partition,offset,epoch,metadata\nt,0,2,0,"a,""b"""\nt,1,7\n', "g")
    site.dmq("topic trim t --before-offset 5")
    before = site.state("g")
    assert before == {("t", 0): (2, 0, 'a,"b"'), ("t", 1): (7, -1, "")}
    site.dmq("group reset-offsets g -t t --to-latest")
    assert site.errors == ""
    rows = site.dmq("group reset-offsets g -t t --to-latest --execute --json").splitlines()
    assert [(row["from"], row["to"]) for row in map(json.loads, rows)] == [(2, 10), (7, 10), (None, 0)]
    assert site.undo().startswith("printf")
    assert site.state("g") == before
    site.undo()
    assert site.offsets("g") == {0: 10, 1: 10, 2: 0}

    for change in (
        "group delete g",
        "group delete-offsets g -t t:1",
        "kafka-consumer-groups --delete --group g",
        "kafka-consumer-groups --delete-offsets --group g --topic t",
        "kafka-consumer-groups --reset-offsets --all-groups --all-topics --to-earliest --execute",
    ):
        site.dmq(change)
        assert site.offsets("g") != {0: 10, 1: 10, 2: 0}
        site.undo()
        assert site.offsets("g") == {0: 10, 1: 10, 2: 0}


def test_names_stay_text_in_an_undo_and_an_export(site):
    for name in NAMES:
        site.load("t,0,3\n", name)
        site.dmq("group reset-offsets --to-latest --execute", name)
        assert "\x1b" not in site.errors
        site.undo()
    export = site.dmq("kafka-consumer-groups --reset-offsets --all-groups --all-topics --to-current --export")
    site.dmq("group delete", *NAMES)
    site.undo()
    assert [site.offsets(name) for name in NAMES] == [{0: 3}] * len(NAMES)
    site.dmq("group delete", *NAMES)
    site.load(export)
    assert [site.offsets(name) for name in NAMES] == [{0: 3}] * len(NAMES)
    assert not (site.system.folder / "hit").exists()


@pytest.mark.seconds(5)
def test_thousands_of_offsets_are_undone_from_a_file_or_without_one(site):
    # Together they are more than one commit can hold.
    site.dmq("topic create wide -p 300")
    header = "group,topic,partition,offset,metadata\n"
    lines = [f"g{group},wide,{number},{number},\n" for group in range(1, 10) for number in range(300)]
    site.load(header + "".join(lines + [f"g0,wide,{number},1,{'m' * 4000}\n" for number in range(300)]))
    groups = [f"g{group}" for group in range(10)]
    before = [site.state(group) for group in groups]
    assert sum(map(len, before)) == 3000
    site.dmq("group delete", *groups)
    (file,) = re.findall(r"--from-file (\S+)", site.undo())
    assert stat.S_IMODE(os.stat(file).st_mode) == 0o600
    assert [site.state(group) for group in groups] == before

    site.dmq(f"group reset-offsets g1 --to-latest --execute --undo-file {file}", status=1)
    assert "exists already" in site.errors and site.state("g1") == before[1]
    site.dmq("group reset-offsets g1 --to-latest --execute --undo-file former.csv")
    assert str(site.system.folder / "former.csv") in site.undo()
    site.variables["TMPDIR"] = str(site.system.folder / "missing")
    site.dmq("group reset-offsets g1 --to-latest --execute")
    assert site.undo().startswith("printf")
    assert site.state("g1") == before[1]


def test_a_share_group_is_put_back(site):
    def starts():
        rows = json.loads(site.dmq("group describe s --json"))["offsets"]
        return {row["partition"]: row["start"] for row in rows if row["start"] is not None}

    site.dmq("group reset-offsets s --share -t t:0 --to-offset 4 --execute")
    site.dmq("group reset-offsets s -t t:1 --to-offset 6 --execute")
    site.undo()
    assert starts() == {0: 4}
    site.dmq("group delete s")
    site.undo()
    assert starts() == {0: 4}
    site.dmq("group reset-offsets s -t t:1 --to-offset 6 --execute")
    site.dmq("group reset-offsets s --from-file - --execute", data=b"t,1,-", status=1)
    assert "no line for t-0" in site.errors and starts() == {0: 4, 1: 6}


def test_an_undo_names_the_cluster_but_no_password(system):
    site = Offsets(system, {**SECURED, "super.users": "User:admin;User:ANONYMOUS"})
    site.address = site.broker.addresses[0]
    login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X user=admin -X pass=secret"
    site.dmq(f"group reset-offsets g -t t --to-latest --execute {login}")
    assert site.address in site.errors and "user=admin" in site.errors and "secret" not in site.errors
    site.errors = site.errors.replace("=...", "=secret")
    site.undo()
    site.dmq(f"group delete g --undo-file former.csv {login.replace('=admin', '=bob')}", status=1)
    assert "cannot be saved, so nothing was changed" in site.errors
    site.dmq(f"group delete g {login.replace('=admin', '=bob')}", status=1)
    assert "warning: the offsets of group g cannot be saved" in site.errors and "undo" not in site.errors
    site.address = site.broker.addresses[1]
    assert site.state("g") == {}


def test_files_as_people_save_them_give_the_same_offsets(site):
    site.load("t,0,1\nt,1,2\n", "g")
    plain = site.dmq("group reset-offsets g --to-current --export")
    assert plain == "t,0,1\nt,1,2\n"
    typed = [
        "Topic;Partition;Offset\n;;\nt;0;1;\nt;1;2;\n",
        '"t","0","1"\n t , 1 , 2 \nt,0,1\n',
        "offset\ttopic\tpartition\n1\tt\t0\n2\tt\t1\n",
        "t  0 1\nt 1 2\n",
        "other,t,0,9\ng,t,0,1\ng,t,1,2\n",
    ]
    for data in [form(plain) for form in SAVED_FORMS] + [text.encode() for text in typed]:
        assert site.dmq("group reset-offsets g --from-file - --export", data=data) == plain, data
    limited = site.dmq("group reset-offsets g --from-file - --export -t t:1", data=b"t,0,1\nt,1,99")
    assert limited == "t,1,10\n"
    assert "t-1 has no offset 99" in site.errors


def test_a_wrong_file_changes_nothing(site):
    site.load("a,t,0,1\nb,t,0,1\n")
    wrong = {
        b"b,t,0,1.2E+5": 'line 3: the offset "1.2E+5" is no whole number',
        b"b,t,0,-1": 'line 3: the offset "-1"',
        b"b,t,0,1,234": "line 3: expected group,topic,partition,offset",
        b"b,t,0,": "line 3: expected",
        b"b,t,3,1": "line 3: t-3 does not exist",
        b"b,nothing,0,1": "line 3: nothing-0 does not exist",
        b"a,t,0,6": "line 3: t-0 has another offset in line 1",
        b'"b,t,0,1\n': "line 3: a quote is not closed",
        b"gr\xfcn,t,0,1": "line 3: it is not UTF-8",
    }
    tools = ("group reset-offsets", "kafka-consumer-groups --reset-offsets --group a --group b")
    for tool in tools:
        for line, message in wrong.items():
            site.dmq(f"{tool} --from-file - --execute", data=b"a,t,0,5\r\n\r\n" + line, status=1)
            assert message in site.errors
        for data, message in (b"t,0,5", "names no groups"), (b"\n", "no offsets"):
            site.dmq(f"{tool} --from-file - --execute", data=data, status=1)
            assert message in site.errors
        site.dmq(f"{tool} --from-file /dev/zero --execute", status=1)
        assert "more than 64" in site.errors
    site.dmq("group reset-offsets a --from-file - --execute", data=b"grup,topic,partition,offset", status=1)
    assert 'line 1: the column "grup"' in site.errors
    assert site.offsets("a") == site.offsets("b") == {0: 1}


def test_the_offsets_of_a_running_group_can_be_saved_but_not_loaded(system, site):
    site.load("t,0,10\nt,1,10\nt,2,0\n", "g")
    system.start("consumer", system.dmq, "consume", "t", "--group", "g", "-b", site.address)
    eventually(lambda: json.loads(site.dmq("group describe g --json"))["members"])
    assert site.dmq("group reset-offsets g --to-current --export") == "t,0,10\nt,1,10\nt,2,0\n"
    site.dmq("group reset-offsets --from-file - --execute", data=b"a,t,0,1\ng,t,0,1", status=1)
    assert "stop them first" in site.errors and site.state("a") == {}
    export = "kafka-consumer-groups --reset-offsets --group g --all-topics --to-current --export"
    assert site.dmq(export) == "\n" and "inactive" in site.errors


@pytest.mark.release
@pytest.mark.kafka
def test_files_are_exchanged_with_the_tool_of_kafka(system, site, request):
    if not request.config.option.kafka:
        pytest.skip("needs --kafka")
    kafka = KafkaInstallation(system, request.config.option.kafka.absolute())
    file, names = system.new_path("offsets.csv"), ["plain", NAMES[0], NAMES[3]]

    def real(*words):
        tool = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"
        options = ["--bootstrap-server", site.address, "--timeout", PATIENCE_SECONDS * 1000]
        command = kafka.command(tool, *options, "--reset-offsets", *words)
        # Its log would go to the standard output, between the offsets.
        return site.run(["env", "LC_ALL=C.UTF-8", *(str(one).replace("=INFO", "=OFF") for one in command)])

    def own(*words):
        options = ["--bootstrap-server", site.address, "--reset-offsets"]
        return site.run([system.dmq, "kafka-consumer-groups", *options, *words])

    for groups in (names[:1], names):
        choice = [word for name in groups for word in ("--group", name)]
        for writer, reader in (real, own), (own, real):
            for name in groups:
                site.load("t,0,3\nt,1,4\n", name)
            file.write_text(writer(*choice, "--all-topics", "--to-current", "--export", "--dry-run"))
            site.dmq("group delete", *groups)
            reader(*choice, "--from-file", file, "--execute")
            assert [site.offsets(name) for name in groups] == [{0: 3, 1: 4}] * len(groups)


def test_a_shift_is_refused_for_a_partition_without_an_offset(system):
    site = Offsets(system)
    site.load("g,t,0,5\n")
    before = site.state("g")
    site.dmq("group reset-offsets g --topic t --shift-by 1 --execute", status=1)
    assert "t-1 has no committed offset" in site.errors and site.state("g") == before
    body = {"to": "SHIFT", "value": 1, "topic": "t"}
    status, answer = http(site.address, "/api/v1/groups/g/offsets/preview", body)
    assert status == 400 and "t-1 has no committed offset" in str(answer)


def test_the_lines_of_other_groups_and_partitions_are_counted(system):
    site = Offsets(system)
    site.load("g,t,0,5\nother,t,0,6\nother,t,1,7\n", "g")
    assert "skipped 2 lines" in site.errors and not site.state("other")
    site.dmq("group reset-offsets g --topic t:1 --from-file -", data=b"t,0,1\nt,1,2\n")
    assert "skipped 1 line " in site.errors
