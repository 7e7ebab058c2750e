"""The REST interface, as clients see it."""

import re

import pytest

from harness import AUTHORIZER, ROOT

CHECKS = [
    "health", "errors", "raw", "document", "cluster", "topics", "records", "record-errors", "waiting",
    "transactions", "groups", "replication", "metrics", "crowd", "printed",
    "leases", "keys", "coordination", "pages", "usage", "search", "lag", "administration",
]  # fmt: skip


def check(system, broker, name, *arguments, script="rest.py"):
    system.script(script, name, "--address", broker.address, *arguments, seconds=120)


def check_new_broker(system, settings, name, script="rest.py"):
    broker = system.broker(settings)
    check(system, broker, name, script=script)
    assert broker.stop() == 0


@pytest.mark.parametrize("name", CHECKS)
def test_requests_are_answered_as_the_openapi_document_says(system, name):
    check_new_broker(system, {"dmq.lanes": "2"}, name)


def test_users_log_in_with_http_basic_and_foreign_host_names_are_refused(system):
    broker = system.broker(
        {
            "listeners": "LOCAL://127.0.0.1:0,CLIENTS://127.0.0.1:0",
            "listener.security.protocol.map": "LOCAL:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
            "dmq.http.allowed.hosts": "proxy.example",
        }
    )
    check(system, broker, "login", "--closed", broker.addresses[-1])
    assert broker.stop() == 0


def test_http_has_the_mechanisms_of_its_listener_and_metrics_need_describe_on_the_cluster(system):
    modules = "org.apache.kafka.common.security"
    broker = system.broker(
        {
            "listeners": "LOCAL://127.0.0.1:0,A://127.0.0.1:0,B://127.0.0.1:0,C://127.0.0.1:0",
            "listener.security.protocol.map": (
                "LOCAL:PLAINTEXT,A:SASL_PLAINTEXT,B:SASL_PLAINTEXT,C:SASL_PLAINTEXT"
            ),
            "listener.name.a.sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "listener.name.b.sasl.enabled.mechanisms": "PLAIN",
            "listener.name.b.plain.sasl.jaas.config": (
                f'{modules}.plain.PlainLoginModule required user_monitor="secret";'
            ),
            "listener.name.c.sasl.enabled.mechanisms": "OAUTHBEARER",
            "listener.name.c.oauthbearer.sasl.jaas.config": (
                f"{modules}.oauthbearer.OAuthBearerLoginModule required"
                ' unsecuredValidatorPrincipalClaimName="sub";'
            ),
            "super.users": "User:ANONYMOUS",
            **AUTHORIZER,
        }
    )
    check(system, broker, "mechanisms", "--closed", ",".join(broker.addresses[1:]))
    assert broker.stop() == 0


def test_waiting_requests_hold_no_thread_and_delay_no_probe(system):
    broker = system.broker({"dmq.lanes": "2"})
    check(system, broker, "long-polls", "--pid", broker.process.pid)
    assert broker.stop() == 0


def test_connections_and_bodies_are_bounded_by_settings(system):
    check_new_broker(
        system, {"dmq.http.max.connections": "4", "dmq.http.request.max.bytes": "2048"}, "bounds"
    )


def test_time_is_bounded_by_settings(system):
    check_new_broker(
        system, {"dmq.http.idle.timeout.ms": "1000", "dmq.http.request.timeout.ms": "1500"}, "slow"
    )


def test_a_node_that_stops_answers_waiting_requests(system):
    broker = system.broker()
    check(system, broker, "stopping", "--pid", broker.process.pid)
    assert broker.wait() == 0


def test_requests_need_the_permissions_that_kafka_clients_need(system):
    check_new_broker(system, AUTHORIZER, "forbidden")


def test_the_pages_of_a_disabled_console_are_answered_with_404(system):
    check_new_broker(system, {"dmq.http.console.enabled": "false"}, "plain")


def test_disabled_http_is_answered_with_404(system):
    check_new_broker(system, {"dmq.http.enabled": "false"}, "disabled")


def numeric_http_settings():
    """Minimum and maximum of each, from the page that is generated from the table of settings."""
    page = (ROOT / "docs/reference/configuration.md").read_text()
    bounds = {}
    for name, kind, rest in re.findall(r"^\| `(dmq\.http\.\S+)` \|[^|]*\| (int|long)\b([^|]*)", page, re.M):
        found = re.search(r"(-?\d+) \.\.\. (\d+) $|at least (-?\d+) $", rest)
        assert found, f"the bounds of {name} are not understood: {rest}"
        bounds[name] = (found[1] or found[3], found[2] or str(2 ** (63 if kind == "long" else 31) - 1))
    assert bounds, "docs/reference/configuration.md has no numeric settings of HTTP"
    return bounds


def test_no_number_in_a_request_or_a_record_ends_a_broker_with_the_greatest_settings(system):
    settings = {name: maximum for name, (_, maximum) in numeric_http_settings().items()}
    settings["offsets.topic.num.partitions"] = "1"
    check_new_broker(system, settings, "numbers", script="extreme_numbers.py")


def test_a_broker_with_the_least_settings_answers(system):
    settings = {name: minimum for name, (minimum, _) in numeric_http_settings().items()}
    check_new_broker(system, settings, "live", script="extreme_numbers.py")
