"""A name with a colon, and a name with `User:`, mean the user in commands, files and REST."""

import struct

from command_lines import broker_shell
from harness import AUTHORIZER
from rest_client import Rest
from scripts.frames import request, text_field

NAME = "system:serviceaccount:shop:app"
SETTINGS = AUTHORIZER | {"super.users": "User:ANONYMOUS"}


def store_as_kafka_does(address, topic):
    """Allows Read to the principal of the type `system`, which no login has."""
    entry = b"\2" + text_field(topic) + b"\3" + text_field(NAME) + text_field("*") + b"\3\3"
    assert request(address, 30, 1, struct.pack(">i", 1) + entry)[8:10] == b"\0\0"


def test_an_acl_for_a_name_with_colons_applies_to_the_user(system):
    shell = broker_shell(system, SETTINGS)
    rest = Rest(shell.address)
    entry = {"principal": NAME, "operation": "Read", "resourceType": "Topic", "resourceName": "c"}
    shell.dmq("apply -", f"acls: [{{user: '{NAME}', resource: 'topic:b', operations: read}}]".encode())
    shell.dmq(f"acl add {NAME} read topic:a")
    rest.post("acls", entry, 201)
    assert shell.column("acl list", "principal") == [f"User:{NAME}"] * 3

    for topic in ("a", "d"):
        store_as_kafka_does(rest.address, topic)
    assert len(shell.column(f"acl list {NAME}", "principal")) == 5
    assert len(shell.dmq(f"acl remove {NAME} read topic:a").lines) == 2
    for topic in ("c", "d"):
        rest.post("acls/delete", entry | {"resourceName": topic})
    assert shell.column("acl list", "resource") == ["topic:b"]

    shell.dmq("acl add Group:ops createtokens user:alice")
    (added,) = shell.dmq("acl list Group:ops --json").objects
    assert (added["principal"], added["resource"]) == ("Group:ops", "user:User:alice")


def test_a_quota_for_a_principal_applies_to_the_user(system):
    shell = broker_shell(system, SETTINGS)
    rest = Rest(shell.address)

    def users():
        return sorted(quota["entity"]["user"] for quota in rest.get("quotas")["quotas"])

    shell.dmq("quota set --user User:a producer_byte_rate=1MB")
    shell.dmq("apply -", b"quotas: [{user: 'User:b', producer_byte_rate: 1MB}]")
    rest.post("quotas", {"entity": {"user": "User:c"}, "values": {"producer_byte_rate": 1e6}})
    assert users() == ["a", "b", "c"]

    for name in ("a", "b"):
        shell.dmq(f"quota set --user User:User:{name} producer_byte_rate=1MB")
    assert users() == ["User:a", "User:b", "a", "b", "c"]
    shell.dmq("quota remove --user User:a")
    rest.post("quotas", {"entity": {"user": "User:b"}, "values": {"producer_byte_rate": None}})
    assert users() == ["a", "b", "c"]
