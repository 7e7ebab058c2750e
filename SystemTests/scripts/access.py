"""How the clients of the scripts reach the brokers: plain text, or TLS with a certificate of their own.

The environment variable names a directory of `dmq tls make-test-certificates`. Processes that a script starts
use it as well."""

import os
import ssl
import subprocess

VARIABLE = "DMQ_TEST_CERTIFICATES"


def make_certificates(program, directory):
    """All clients use TLS from now on.

    Returns the settings of the brokers, which accept only those who have a certificate too."""
    subprocess.run(
        [program, "tls", "make-test-certificates", directory, "--host", "127.0.0.1"], check=True,
        stdout=subprocess.DEVNULL)
    os.environ[VARIABLE] = directory
    os.environ["DMQ_CONFIG"] = f"{directory}/client.properties"
    return [
        "ssl.client.auth=required", f"ssl.keystore.location={directory}/node.pem",
        f"ssl.truststore.location={directory}/ca.pem", "super.users=User:CN=127.0.0.1"]


def librdkafka(bootstrap):
    """The properties of a client with librdkafka."""
    own = {"bootstrap.servers": bootstrap}
    if directory := os.environ.get(VARIABLE):
        own |= {
            "security.protocol": "SSL", "ssl.ca.location": f"{directory}/ca.pem",
            "ssl.certificate.location": f"{directory}/client.pem", "ssl.key.location": f"{directory}/client.pem"}
    return own


def kafka_python(bootstrap):
    """The arguments of a client of kafka-python."""
    own = {"bootstrap_servers": bootstrap}
    if directory := os.environ.get(VARIABLE):
        own |= {
            "security_protocol": "SSL", "ssl_cafile": f"{directory}/ca.pem",
            "ssl_certfile": f"{directory}/client.pem", "ssl_keyfile": f"{directory}/client.pem"}
    return own


def http():
    """The scheme of REST requests, and the context for them."""
    directory = os.environ.get(VARIABLE)
    if not directory:
        return "http", None
    context = ssl.create_default_context(cafile=f"{directory}/ca.pem")
    context.load_cert_chain(f"{directory}/client.pem")
    return "https", context
