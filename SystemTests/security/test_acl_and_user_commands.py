"""`dmq acl` and `dmq user`."""

from command_lines import Shell, broker_shell
from harness import AUTHORIZER


def test_acls_are_added_listed_checked_and_removed(system):
    shell = broker_shell(system, {**AUTHORIZER, "super.users": "User:ANONYMOUS"})
    entry = "User:alice from any host is allowed Read on Topic events-* (prefix)\n"
    assert shell.dmq("acl list").text == ""
    assert shell.dmq("acl add alice read 'topic:events-*' --dry-run").text == f"can be added: {entry}"
    assert shell.dmq("acl list").text == ""
    shell.dmq("acl add alice read 'topic:events-*'")
    shell.dmq("acl add '*' all topic:events-x --deny --host 10.0.0.1")
    listed = [(one["resource"], one["allowed"]) for one in shell.dmq("acl list --json").objects]
    assert listed == [("topic:events-x", False), ("topic:events-*", True)]
    assert len(shell.dmq("acl list --resource topic:events-y").lines) == 2
    assert shell.dmq("acl list bob").text == ""

    allowed = shell.dmq("acl check alice describe topic:events-x")
    assert allowed.text.startswith("allowed: User:alice from any host")
    denied = shell.dmq("acl check alice read topic:events-x --host 10.0.0.1", status=1)
    assert denied.text.startswith("denied: User:* from 10.0.0.1 is denied All")
    assert shell.dmq("acl check alice write topic:events-x --json", status=1).objects[0]["hints"] == [
        "to allow it: dmq acl add User:alice write topic:events-x",
        "other entries are for certain hosts; name one with --host",
    ]
    assert (
        shell.dmq("acl check ANONYMOUS alter cluster").text == "allowed: User:ANONYMOUS is in super.users\n"
    )

    assert shell.dmq("acl remove alice any any --dry-run").text == f"can be removed: {entry}"
    shell.dmq("acl remove alice read 'topic:events-*'")
    shell.dmq("acl remove alice read 'topic:events-*'", status=1)
    assert len(shell.dmq("acl list").lines) == 2


def test_without_an_authorizer_everything_is_allowed_and_acls_are_refused(system):
    shell = broker_shell(system)
    assert "no authorizer" in shell.dmq("acl check alice write topic:t").text
    assert "authorizer.class.name" in shell.refusal("acl add alice write topic:t")


def test_the_wrong_word_of_an_acl_is_named(system):
    shell = Shell(system)
    for line, named in {
        "add alice fly topic:t": "the operation",
        "add alice any topic:t": "the operation",
        "check alice all topic:t": "the operation",
        "add alice read t": "the resource",
        "add alice read topic:": "the resource",
        "check alice read 'topic:t*'": "the resource",
        "add alice read topic:t --host nowhere": "--host",
        "add alice read": "USER",
    }.items():
        assert named in shell.refusal(f"acl {line}", status=2)


def test_users_are_added_listed_and_removed_with_passwords_from_files_and_pipes(system):
    shell = broker_shell(system)
    (system.folder / "password").write_bytes("wonder\r\nsecond line".encode("utf-8-sig"))
    shell.dmq("user add alice --password-file password")
    assert "dmq user set-password alice" in shell.refusal("user add alice", b"x\n")
    shell.dmq("user add bob --mechanism SCRAM-SHA-512", b"builder")
    assert shell.column("user list", "user") == ["alice", "bob"]
    assert shell.column("user list", "mechanisms")[1] == {"SCRAM-SHA-512": 4096}
    assert "no password in its first line" in shell.refusal("user add carol")
    assert "there is no user" in shell.refusal("user set-password carol", b"x")
    shell.dmq("user remove alice")
    assert len(shell.dmq("user list").lines) == 2

    # The shell keeps the pipe open for writing, so the command must not wait for its end.
    shell.run("mkfifo pipe && exec 3<>pipe && echo wonder >&3 && dmq user add dave --password-file pipe")
    assert "dave" in shell.dmq("user list").text
