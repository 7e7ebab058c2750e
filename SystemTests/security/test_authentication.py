"""Real clients with SASL passwords and with tokens of an issuer, and what users get besides."""

import pytest

from harness import PLAIN_ADMIN, listener

CLIENTS = ["kcat", "confluent-kafka", "kafka-python", "aiokafka"]
MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
TOKEN_CASES = [
    "confluent-kafka",
    "kafka-python",
    "aiokafka",
    "kcat",
    "session",
    "commands",
    "rest",
    "cluster",
]
USER_CASES = ["quotas", "passwords", "delegation", "audit"]


def test_all_cases_of_the_scripts_are_run(system):
    assert system.script("sasl.py", "--list").split() == CLIENTS
    assert system.script("tokens.py", "--list").split() == TOKEN_CASES
    assert system.script("users.py", "--list").split() == USER_CASES


@pytest.mark.parametrize("mechanism", MECHANISMS)
@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.seconds(5)
def test_a_client_is_served_with_its_password_and_reports_a_wrong_one(system, client, mechanism):
    broker = system.broker(
        {**listener("SASL_PLAINTEXT"), **PLAIN_ADMIN, "sasl.enabled.mechanisms": ",".join(MECHANISMS)}
    )
    system.script("sasl.py", client, mechanism, "--bootstrap", broker.address)
    assert broker.stop() == 0


@pytest.mark.parametrize("case", TOKEN_CASES)
@pytest.mark.seconds(15)
def test_tokens_are_accepted_or_refused_with_a_reason(system, case):
    system.scenario("tokens.py", case)


# librdkafka renews the short sessions of "passwords" only 0.2 s before their end.
@pytest.mark.parametrize(
    "case",
    [pytest.param(case, marks=pytest.mark.alone) if case == "passwords" else case for case in USER_CASES],
)
@pytest.mark.seconds(15)
def test_users_have_quotas_new_passwords_delegation_tokens_and_an_audit_log(system, case):
    system.scenario("users.py", case)


def test_the_truststore_for_an_issuer_replaces_the_authorities_of_the_system(system):
    system.scenario("host.py", "truststore")


def test_a_silent_issuer_delays_no_login_at_another_listener(system):
    system.scenario("host.py", "silent-issuer")
