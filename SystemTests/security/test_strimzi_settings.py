"""Refusals of the settings of Strimzi's OAuth library name what to use instead."""

import pytest

from commands import dmq
from harness import listener

KEYS = "sasl.oauthbearer.jwks.endpoint.url"
BEARER = {**listener("SASL_PLAINTEXT"), "sasl.enabled.mechanisms": "OAUTHBEARER"}
PREFIX = "listener.name.clients.oauthbearer."
JAAS = (
    'M required oauth.jwks.endpoint.uri="hush" oauth.valid.issuer.uri="hush" oauth.client.secret="hush"'
    ' oauth.token.endpoint.uri="hush" oauth.groups.claim="hush";'
)
OVER_PLAIN = {"sasl.enabled.mechanisms": "PLAIN", "listener.name.clients.plain.sasl.jaas.config": JAAS}


@pytest.mark.parametrize(
    ("settings", "advice"),
    [
        ({PREFIX + "sasl.server.callback.handler.class": "io.strimzi.Handler"}, KEYS),
        ({"principal.builder.class": "io.strimzi.Builder"}, "sasl.oauthbearer.sub.claim.name"),
        ({"sasl.oauthbearer.jwt.validator.class": "a.B"}, "sasl.oauthbearer.expected.audience"),
        ({"ssl.engine.factory.class": "a.B"}, "ssl.keystore.location"),
        ({"create.topic.policy.class.name": "a.B"}, "dmq.topic.rules"),
        ({PREFIX + "sasl.jaas.config": JAAS}, "oauth.valid.issuer.uri use sasl.oauthbearer.expected.issuer"),
        ({PREFIX + "sasl.jaas.config": JAAS, KEYS: "file:///keys"}, "set sasl.oauthbearer.expected.issuer"),
        (OVER_PLAIN, KEYS),
    ],
)
def test_a_node_names_the_replacement(system, settings, advice):
    lines = [f"{key}={value}\n" for key, value in {**BEARER, **settings}.items()]
    (system.folder / "server").write_text("".join(lines))
    output = dmq(system, "server --config server --data-dir data", status=2)
    assert advice in output and "hush" not in output


def test_options_that_remain_are_warned_of_and_a_client_names_its_own(system):
    settings = {
        KEYS: f"file://{system.folder}/keys",
        PREFIX + "sasl.jaas.config": JAAS,
        PREFIX + "sasl.login.callback.handler.class": "io.strimzi.Login",
    }
    settings[PREFIX + "sasl.oauthbearer.expected.issuer"] = "issuer"
    settings[PREFIX + "sasl.oauthbearer.expected.audience"] = "dmq"
    address = system.broker({**BEARER, **settings}).address
    log = "".join(system.logs().values())
    assert "oauth.groups.claim has no equivalent" in log and "hush" not in log
    assert "tokens from sasl.oauthbearer.token.endpoint.url" in log
    (system.folder / "client").write_text(f"sasl.mechanism=OAUTHBEARER\nsasl.jaas.config={JAAS}")
    output = dmq(system, f"cluster info --config client -b {address}", status=2)
    assert "for oauth.client.secret use the option clientSecret" in output
