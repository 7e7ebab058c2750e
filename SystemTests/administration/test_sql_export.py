"""`dmq cluster export`, which writes an SQLite database."""

import contextlib
import re
import shlex
import sqlite3

import pytest

from command_lines import broker_shell
from harness import ROOT
from scripts.waiting import PATIENCE_SECONDS, SHORT_PAUSE, wait_for

# A group ID that would change the database if it were a part of a statement.
GROUP = "it's'); DROP TABLE topics; --"


@pytest.fixture
def shell(system):
    """A broker with five records, of which a group has read three."""
    shell = broker_shell(system, {"num.partitions": 2})
    shell.dmq("produce events -p 0", b"1\n2\n3\n4\n5\n")
    shell.dmq(f"group reset-offsets {shlex.quote(GROUP)} --to-offset 3 -t events:0 --execute")
    shell.dmq("config set --topic events retention.ms=7d")
    shell.dmq("quota set --client-defaults producer_byte_rate=1000")
    return shell


@pytest.fixture
def query(system):
    def rows(sql):
        path = system.folder / "cluster.sqlite"
        with contextlib.closing(sqlite3.connect(path, PATIENCE_SECONDS, isolation_level=None)) as database:
            return database.execute(sql).fetchall()

    return rows


def test_topics_groups_settings_and_quotas_become_rows(shell, query):
    assert shell.dmq("cluster export cluster.sqlite").text.endswith("2 topics, 1 group, 1 broker\n")
    partitions = "SELECT partition, leader, start_offset, end_offset FROM partitions WHERE topic = 'events'"
    assert query(partitions) == [(0, 1, 0, 5), (1, 1, 0, 0)]
    assert query("SELECT * FROM group_lag") == [(GROUP, "events", 2, 1)]
    assert query("SELECT * FROM under_replicated_partitions") == []
    settings = "SELECT name, value FROM settings WHERE resource = 'events' AND NOT is_default"
    assert query(settings) == [("retention.ms", "604800000")]
    assert query("SELECT client_id, name, value FROM quotas") == [("<default>", "producer_byte_rate", 1000)]
    assert query("SELECT * FROM missing") == []

    shell.dmq("topic delete events")
    shell.dmq("cluster export cluster.sqlite")
    assert query("SELECT topic FROM topics") == [("__consumer_offsets",)]


def test_the_reference_has_working_queries_and_describes_every_column(shell, query):
    shell.dmq("cluster export cluster.sqlite")
    page = (ROOT / "docs/reference/metadata-in-sql.md").read_text()
    examples = re.findall(r"```sql\n(.*?)```", page, re.S)
    assert len(examples) >= 5
    for sql in examples:
        query(sql)
    columns = query(
        "SELECT owner.name, field.name FROM sqlite_master owner, pragma_table_info(owner.name) field"
    )
    assert columns and [(table, name) for table, name in columns if f"`{name}`" not in page] == []


def test_other_databases_and_files_are_not_overwritten(system, shell, query):
    query("CREATE TABLE mine AS SELECT 1 AS x")
    assert "another program's database" in shell.refusal("cluster export cluster.sqlite")
    assert query("SELECT x FROM mine") == [(1,)]
    notes = system.folder / "notes.txt"
    notes.write_text("important notes, and no database at all")
    assert "not a database" in shell.refusal("cluster export notes.txt")
    assert notes.read_text() == "important notes, and no database at all"


def test_watch_keeps_the_file_current_while_it_is_read(system, shell, query):
    words = [system.folder / "cluster.sqlite", "--watch", "--interval", "200ms", "-b", shell.address]
    watcher, log = system.start("export", system.dmq, "cluster", "export", *words)
    wait_for("the first export", lambda: "1 broker" in log.read_text())
    shell.dmq("topic create later")

    def has_new_topic():
        topics = query("SELECT topic FROM topics")
        assert ("events",) in topics, "a reader has seen a part of an export"
        return ("later",) in topics

    wait_for("the new topic", has_new_topic, pause=SHORT_PAUSE)
    watcher.terminate()
    assert watcher.wait(PATIENCE_SECONDS) == 0
