"""HTTP connections and `max.connections`."""

import ssl
from contextlib import ExitStack, closing
from functools import partial
from http.client import HTTPConnection, HTTPSConnection

import pytest

from harness import listener, make_certificates, stores
from rest_client import TIMEOUT_SECONDS


@pytest.mark.parametrize("protocol", ["PLAINTEXT", "SSL"])
def test_rest_clients_do_not_use_up_the_connections_of_probes_and_scrapes(system, protocol):
    settings, connect = {"max.connections": 4, **listener(protocol)}, HTTPConnection
    if protocol == "SSL":
        keys = system.new_path("certificates")
        make_certificates(system, keys)
        settings |= stores(keys)
        connect = partial(HTTPSConnection, context=ssl.create_default_context(cafile=keys / "ca.pem"))
    address = system.broker(settings).address
    with ExitStack() as kept:
        for path in ["/api/v1/metadata/topics"] * 12 + ["/health/live", "/health/ready", "/metrics"]:
            connection = kept.enter_context(closing(connect(address, timeout=TIMEOUT_SECONDS)))
            connection.request("GET", path)
            response = connection.getresponse()
            body = response.read()
            assert response.status == 200, (path, body)
