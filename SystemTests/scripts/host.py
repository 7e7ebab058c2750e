"""A broker on a machine with kernel TLS, with further authorities, or with an issuer that does not answer.

host.py CASE --program DMQ --directory DIRECTORY
"""

import argparse
import os
import select
import socket
import ssl
import subprocess
import threading
import urllib.error
import urllib.request
from pathlib import Path

from brokers import by_name, single_node
from issuer import Issuer, openssl
from ports import free_port
from tokens import MODULE, secured
from waiting import PATIENCE_SECONDS, wait_for

KERNEL_TLS_CONFIGURATION = """openssl_conf = start
[start]
ssl_conf = ssl
[ssl]
system_default = defaults
[defaults]
Options = KTLS
"""


def make_certificates(program, folder):
    subprocess.run([program, "tls", "make-test-certificates", folder], check=True, capture_output=True)
    return folder


def start(program, directory, settings, environment=None):
    """A broker with the stand-in. `settings` makes them from the broker's address."""
    library = directory / "stand-in.so"
    if not library.exists():
        source = Path(__file__).with_name("host_stand_in.c")
        subprocess.run(["clang", "-shared", "-fPIC", "-o", library, source], check=True)
    broker = single_node(program, directory)
    broker.settings = by_name(settings(broker))
    variables = {
        "LD_PRELOAD": library,
        "STAND_IN_KEYS": directory / "keys-for-the-kernel",
        "STAND_IN_AUTHORITIES": directory / "system",
        "no_proxy": "*",
        **(environment or {}),
    }
    broker.program = ["env", *(f"{name}={value}" for name, value in variables.items()), program]
    broker.start()
    return broker


def status(address, token):
    request = urllib.request.Request(f"http://{address}/api/v1/metadata/topics")
    request.add_header("Authorization", f"Bearer {token}")
    try:
        return urllib.request.urlopen(request, timeout=PATIENCE_SECONDS).status
    except urllib.error.HTTPError as error:
        return error.code


def final_status(address, token):
    """The status once the broker is ready."""
    return wait_for("the broker", lambda: (found := status(address, token)) != 503 and found)


def kernel_tls(program, directory):
    """No keys go to the kernel, even if the system's configuration of OpenSSL asks for it."""
    folder = make_certificates(program, directory / "certificates")
    (directory / "openssl.cnf").write_text(KERNEL_TLS_CONFIGURATION)
    lines = [
        line for line in (folder / "node.properties").read_text().splitlines() if line.startswith("ssl.")
    ]
    broker = start(
        program,
        directory,
        lambda broker: [f"listeners=SSL://{broker.bootstrap}", *lines],
        {"OPENSSL_CONF": directory / "openssl.cnf"},
    )
    subprocess.run(
        [
            "kcat",
            "-L",
            "-m",
            str(PATIENCE_SECONDS),
            "-b",
            broker.bootstrap,
            "-F",
            folder / "librdkafka.properties",
        ],
        check=True,
        capture_output=True,
    )
    assert broker.stop() == 0
    assert not (directory / "keys-for-the-kernel").exists(), "the broker has tried to use kernel TLS"


def truststore(program, directory):
    """An issuer certified by one of the system's authorities is trusted only without a truststore."""
    public = make_certificates(program, directory / "public")
    private = make_certificates(program, directory / "private")
    (directory / "system").mkdir()
    name = openssl("x509", "-noout", "-hash", "-in", public / "ca.pem").decode().strip()
    (directory / "system" / f"{name}.0").write_bytes((public / "ca.pem").read_bytes())
    # Authorities with equal names would hide each other.
    other = private / "other.pem"
    openssl("req", "-x509", "-key", private / "ca.key", "-subj", "/CN=Another authority", "-out", other)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(public / "node.pem")
    issuer = Issuer(directory)
    issuer.server.socket = context.wrap_socket(issuer.server.socket, server_side=True)
    issuer.url = issuer.url.replace("http:", "https:")
    packed, unrelated = public / "ca.p12", private / "other.p12"
    for source, target in [(public / "ca.pem", packed), (other, unrelated)]:
        openssl("pkcs12", "-export", "-nokeys", "-in", source, "-passout", "pass:secret", "-out", target)
    cases = [(None, 200), (public / "ca.pem", 200), (other, 401), (packed, 200), (unrelated, 401)]
    for store, expected in cases:
        option = f' ssl.truststore.location="{store}" ssl.truststore.password="secret"' if store else ""
        login = f"listener.name.clients.oauthbearer.sasl.jaas.config={MODULE}{option};"
        broker = start(program, directory, lambda broker, login=login: [*secured(issuer, broker), login])
        found = final_status(broker.bootstrap, issuer.token("alice"))
        assert found == expected, f"status {found} with the truststore {store}"
        assert broker.stop() == 0


def silent_issuer(program, directory):
    """The issuer of one listener takes requests and never answers. That of another is asked meanwhile."""
    issuer = Issuer(directory)
    silent = socket.create_server(("127.0.0.1", 0))
    other = f"127.0.0.1:{free_port()}"

    def settings(broker):
        return [
            *secured(issuer, broker)[2:],
            f"listeners=CLIENTS://{broker.bootstrap},OTHERS://{other}",
            "listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,OTHERS:SASL_PLAINTEXT",
            f"listener.name.others.sasl.oauthbearer.jwks.endpoint.url=http://127.0.0.1:{silent.getsockname()[1]}",
        ]

    broker = start(program, directory, settings)
    assert final_status(broker.bootstrap, issuer.token("alice")) == 200

    def is_asked():
        """A login at the other listener makes the broker ask the silent issuer again."""
        if select.select([silent], [], [], 1)[0]:
            return True
        threading.Thread(target=status, args=[other, issuer.token("alice")], daemon=True).start()
        return False

    def logs_in_beside_a_waiting_request():
        wait_for("a request to the silent issuer", is_asked)
        with silent.accept()[0] as request:
            # A new key needs a request to the issuer, in whichever order the first two were sent.
            issuer.replace_key()
            wait_for("the new key", lambda: status(broker.bootstrap, issuer.token("alice")) == 200)
            try:
                while request.recv(4096, socket.MSG_DONTWAIT):
                    pass
            except BlockingIOError:
                return True
            return False

    # On a slow machine the broker gives a request up meanwhile.
    is_served = any(logs_in_beside_a_waiting_request() for _ in range(4))
    assert is_served, "the login has waited for the issuer of another listener"
    silent.close()
    assert broker.stop() == 0


CASES = {"kernel-tls": kernel_tls, "truststore": truststore, "silent-issuer": silent_issuer}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("case", choices=CASES)
    parser.add_argument("--program")
    parser.add_argument("--directory")
    arguments = parser.parse_args()
    os.makedirs(arguments.directory, exist_ok=True)
    CASES[arguments.case](arguments.program, Path(arguments.directory))


if __name__ == "__main__":
    main()
