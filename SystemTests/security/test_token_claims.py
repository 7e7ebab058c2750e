"""A key set alone proves little: a provider may sign the tokens of all its tenants with the same keys."""

import pytest

from harness import listener
from scripts.frames import choose_mechanism, connect, send_token
from scripts.issuer import Issuer

BEARER = listener("SASL_PLAINTEXT") | {"sasl.enabled.mechanisms": "OAUTHBEARER"}
KEYS = "sasl.oauthbearer.jwks.endpoint.url"


@pytest.mark.parametrize(("given", "missing"), [("issuer", "audience"), ("audience", "issuer")])
def test_a_key_set_needs_an_issuer_and_an_audience(system, given, missing):
    settings = BEARER | {KEYS: "file:///keys", f"sasl.oauthbearer.expected.{given}": "dmq"}
    options = [f"--set={key}={value}" for key, value in settings.items()]
    checked = system.run(system.dmq, "server", "--check", "--data-dir", system.new_path("data"), *options)
    assert checked.status == 1 and "does not start" in checked.output
    assert f"sasl.oauthbearer.allow.unverified.{missing}=true" in checked.output


def test_an_opt_out_waives_only_its_own_claim(system):
    issuer = Issuer(str(system.folder))
    settings = BEARER | {KEYS: f"{issuer.url}/keys"}

    def logs_in(broker, **claims):
        with connect(broker.address) as peer:
            choose_mechanism(peer, "OAUTHBEARER")
            answer = send_token(peer, f"n,,\1auth=Bearer {issuer.token('alice', **claims)}\1\1".encode())
        return answer[:2] == b"\0\0" and b"invalid_token" not in answer

    for waived, expected in [("audience", {"issuer": issuer.url}), ("issuer", {"audience": "dmq"})]:
        own = {f"sasl.oauthbearer.expected.{claim}": value for claim, value in expected.items()}
        broker = system.broker(settings | own | {f"sasl.oauthbearer.allow.unverified.{waived}": "true"})
        assert logs_in(broker, aud="other") == (waived == "audience")
        assert logs_in(broker, iss="other") == (waived == "issuer")
