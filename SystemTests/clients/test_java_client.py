"""Kafka's Java client, with the scenarios in SystemTests/java."""

import pytest

from clusters import Cluster
from harness import AUTHORIZER, listener
from installed_programs import java_class_path

pytestmark = [pytest.mark.release, pytest.mark.seconds(30)]

MODULES = "org.apache.kafka.common.security"
SCRAM_LOGIN = f'{MODULES}.scram.ScramLoginModule required username="admin" password="secret";'
LOGINS = {
    "PLAIN": f'{MODULES}.plain.PlainLoginModule required username="admin" password="secret";',
    "SCRAM-SHA-256": SCRAM_LOGIN,
    "SCRAM-SHA-512": SCRAM_LOGIN,
    "OAUTHBEARER": (
        f'{MODULES}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="admin";'
    ),
}


@pytest.fixture
def java(system):
    """Runs a scenario with these properties of its clients. Returns how it ended."""
    class_path = java_class_path()

    def run(properties, *arguments):
        file = system.new_path("client.properties")
        file.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
        # The scenarios are too short for the optimizing compiler.
        options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "--class-path", class_path]
        return system.run("nice", "java", *options, "Scenario", file, *arguments)

    return run


@pytest.fixture
def cluster(system):
    """The properties for a cluster of three nodes with default settings."""
    return Cluster(system, defaults={}).client_settings


@pytest.fixture
def certificates(system):
    folder = system.new_path("certificates")
    assert system.run(system.dmq, "tls", "make-test-certificates", folder, "--host", "127.0.0.1").status == 0
    return folder


def secured(system, certificates, protocol):
    """Starts a node on which only admin may do anything. Returns properties without a login."""
    data = system.new_path("data")
    users = [f"--add-scram=SCRAM-SHA-{bits}=[name=admin,password=secret]" for bits in (256, 512)]
    assert system.run(system.dmq, "cluster", "format", "--data-dir", data, *users).status == 0
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": f"{certificates}/ca.pem"}
    settings = {
        **listener(protocol),
        **AUTHORIZER,
        **trust,
        "super.users": "User:admin;User:CN=client",
        "ssl.keystore.location": f"{certificates}/node.pem",
        "ssl.client.auth": "required" if protocol == "SSL" else "none",
        "sasl.enabled.mechanisms": ",".join(LOGINS),
        "listener.name.clients.plain.sasl.jaas.config": (
            f'{MODULES}.plain.PlainLoginModule required user_admin="secret";'
        ),
        "listener.name.clients.oauthbearer.sasl.jaas.config": (
            f"{MODULES}.oauthbearer.OAuthBearerLoginModule required "
            'unsecuredValidatorAllowableClockSkewMs="3000";'
        ),
        "connections.max.reauth.ms": "2000",
        "delegation.token.secret.key": "a key for tests",
    }
    return {
        "bootstrap.servers": system.broker(settings, data).address,
        "security.protocol": protocol,
        **trust,
    }


def login(mechanism):
    return {"sasl.mechanism": mechanism, "sasl.jaas.config": LOGINS[mechanism]}


def test_records_of_all_codecs_are_read_as_they_were_acknowledged(java, cluster):
    assert java(cluster, "producer").status == 0


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_transactions_commit_abort_fence_and_copy_each_record_once(java, cluster, protocol):
    assert java(cluster, "transactions", protocol).status == 0


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_members_of_a_group_share_partitions_and_read_each_record_once(java, cluster, protocol):
    assert java(cluster, "groups", protocol).status == 0


@pytest.mark.parametrize("scenario", ["acknowledge", "renew", "administer"])
def test_share_consumers_settle_records_and_admin_manages_their_group(java, cluster, scenario):
    assert java(cluster, "queues", scenario).status == 0


def test_a_share_consumer_gets_its_records_over_tls(system, java, certificates):
    properties = {**secured(system, certificates, "SASL_SSL"), **login("SCRAM-SHA-256")}
    assert java(properties, "queues", "acknowledge").status == 0


def test_admin_manages_topics_settings_replicas_and_quotas(java, cluster):
    assert java(cluster, "admin").status == 0


@pytest.mark.parametrize(
    "protocol, mechanism", [*(("SASL_SSL", name) for name in LOGINS), ("SASL_PLAINTEXT", "SCRAM-SHA-256")]
)
def test_a_client_logs_in_and_renews_its_session(system, java, certificates, protocol, mechanism):
    assert java({**secured(system, certificates, protocol), **login(mechanism)}, "exchange").status == 0


@pytest.mark.parametrize("version", ["TLSv1.2", "TLSv1.3"])
def test_a_client_needs_its_certificate(system, java, certificates, version):
    properties = {**secured(system, certificates, "SSL"), "ssl.enabled.protocols": version}
    own = {"ssl.keystore.type": "PEM", "ssl.keystore.location": f"{certificates}/client.pem"}
    assert java({**properties, **own}, "exchange").status == 0
    assert "SslAuthenticationException" in java(properties, "exchange").output


def test_users_acls_and_delegation_tokens_of_admin_take_effect(system, java, certificates):
    properties = {**secured(system, certificates, "SASL_SSL"), **login("SCRAM-SHA-256")}
    assert java(properties, "permissions").status == 0
