"""Clients over TLS, with and without SASL, with certificates that are valid and such that are not.

    tls.py --list                                            prints the names of the clients
    tls.py CLIENT PROTOCOL --bootstrap HOST:PORT --ca FILE   runs one
    tls.py --expired DMQ CERTIFICATES                        runs all with a broker whose certificate expires

PROTOCOL is SSL or SASL_SSL. The broker's certificate is for 127.0.0.1 only, so that the name localhost is
wrong. With SASL_SSL every mechanism is used. The broker has the PLAIN user admin with the password secret, and
takes tokens without a signature. A certificate that is not valid must cause the client's own error for it, and
not a time-out.
"""

import asyncio
import base64
import json
import logging
import os
import ssl
import subprocess
import sys
import time

import confluent_kafka
import confluent_kafka.admin
import kafka
import kafka.errors
import kafka.net.sasl.oauth
from brokers import single_node
from records import PATIENCE_SECONDS

USER = ("alice", "wonder")
ADMINISTRATOR = ("admin", "secret")
MECHANISMS = {
    "SCRAM-SHA-256": USER, "SCRAM-SHA-512": USER, "PLAIN": ADMINISTRATOR, "OAUTHBEARER": USER}


def token():
    """What the mechanism OAUTHBEARER sends: a token without a signature."""
    now = int(time.time())
    parts = [{"alg": "none"}, {"sub": USER[0], "iat": now, "exp": now + 600}]
    coded = [base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in parts]
    return ".".join([*coded, ""])


class TokenProvider(kafka.net.sasl.oauth.AbstractTokenProvider):
    def token(self):
        return token()


class Target:
    """A broker as one client is told of it."""

    def __init__(self, bootstrap, protocol, ca, mechanism="SCRAM-SHA-256"):
        self.mechanism = mechanism
        self.bootstrap = bootstrap
        self.protocol = protocol
        self.ca = ca
        self.is_good = True

    def bad(self, bootstrap=None, ca=None):
        other = Target(bootstrap or self.bootstrap, self.protocol, ca or self.ca)
        other.is_good = False
        return other

    def librdkafka(self):
        own = {
            "bootstrap.servers": self.bootstrap, "security.protocol": self.protocol, "ssl.ca.location": self.ca,
            "ssl.endpoint.identification.algorithm": "https"}
        if self.protocol == "SASL_SSL":
            own["sasl.mechanism"] = self.mechanism
            if self.mechanism == "OAUTHBEARER":
                own |= {
                    "enable.sasl.oauthbearer.unsecure.jwt": "true",
                    "sasl.oauthbearer.config": f"principal={USER[0]}"}
            else:
                own["sasl.username"], own["sasl.password"] = MECHANISMS[self.mechanism]
        return own

    def python(self, provider):
        own = {"bootstrap_servers": self.bootstrap, "security_protocol": self.protocol}
        if self.protocol == "SASL_SSL":
            own["sasl_mechanism"] = self.mechanism
            if self.mechanism == "OAUTHBEARER":
                own["sasl_oauth_token_provider"] = provider()
            else:
                own["sasl_plain_username"], own["sasl_plain_password"] = MECHANISMS[self.mechanism]
        return own


def add_user(target):
    admin = confluent_kafka.admin
    client = admin.AdminClient(Target(target.bootstrap, target.protocol, target.ca, "PLAIN").librdkafka())
    for mechanism in [admin.ScramMechanism.SCRAM_SHA_256, admin.ScramMechanism.SCRAM_SHA_512]:
        credential = admin.ScramCredentialInfo(mechanism, 4096)
        change = admin.UserScramCredentialUpsertion(USER[0], credential, USER[1].encode())
        for done in client.alter_user_scram_credentials([change]).values():
            done.result(PATIENCE_SECONDS)


def kcat(target, topic):
    options = []
    for name, value in target.librdkafka().items():
        options += ["-X", f"{name}={value}"]

    def run(arguments, text=None):
        done = subprocess.run(["kcat", *options, *arguments], input=text, capture_output=True, text=True,
                              timeout=PATIENCE_SECONDS)
        if done.returncode != 0 or "certificate" in done.stderr:
            raise PermissionError(done.stderr)
        return done.stdout

    run(["-L", "-m", str(PATIENCE_SECONDS if target.is_good else 5)])
    run(["-P", "-t", topic], "hello\n")
    return run(["-C", "-t", topic, "-e", "-o", "beginning"]).strip()


def confluent(target, topic):
    errors = []
    own = target.librdkafka() | {"error_cb": errors.append}
    producer = confluent_kafka.Producer(own)
    producer.produce(topic, b"hello")
    deadline = time.monotonic() + PATIENCE_SECONDS
    while len(producer) and time.monotonic() < deadline:
        producer.poll(0.1)
        refusals = [error for error in errors if error.code() == confluent_kafka.KafkaError._SSL]
        if refusals:
            producer.purge()
            raise PermissionError(str(refusals[0]))
    consumer = confluent_kafka.Consumer(own | {"group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    message = consumer.poll(PATIENCE_SECONDS)
    consumer.close()
    return message.value().decode()


def collect_log(name):
    """The lines that a client logs, with the texts of exceptions."""
    lines = []
    handler = logging.Handler()
    handler.emit = lambda record: lines.append(handler.format(record))
    logging.getLogger(name).addHandler(handler)
    return lines


def kafka_python(target, topic):
    # This client tries again whatever goes wrong, until its time is up; its log has the reason.
    milliseconds = (PATIENCE_SECONDS if target.is_good else 3) * 1000
    own = target.python(TokenProvider) | {"ssl_cafile": target.ca}
    lines = collect_log("kafka")
    try:
        producer = kafka.KafkaProducer(**own, max_block_ms=milliseconds, bootstrap_timeout_ms=milliseconds)
        producer.send(topic, b"hello").get(PATIENCE_SECONDS)
    except kafka.errors.KafkaError as error:
        refusals = [line for line in lines if "certificate" in line.lower()]
        raise PermissionError(refusals[0]) if refusals else error
    consumer = kafka.KafkaConsumer(
        topic, **own, auto_offset_reset="earliest", consumer_timeout_ms=PATIENCE_SECONDS * 1000)
    return next(consumer).value.decode()


def aiokafka(target, topic):
    import aiokafka.abc
    import aiokafka.errors

    class Provider(aiokafka.abc.AbstractTokenProvider):
        async def token(self):
            return token()

    own = target.python(Provider)
    lines = collect_log("aiokafka")

    async def run():
        own["ssl_context"] = ssl.create_default_context(cafile=target.ca)
        producer = aiokafka.AIOKafkaProducer(**own)
        try:
            await producer.start()
            await producer.send_and_wait(topic, b"hello")
        except aiokafka.errors.KafkaError as error:
            refusals = [line for line in lines if "certificate" in line.lower()]
            raise PermissionError(refusals[0]) if refusals else error
        finally:
            await producer.stop()
        consumer = aiokafka.AIOKafkaConsumer(topic, **own, auto_offset_reset="earliest")
        await consumer.start()
        try:
            return (await asyncio.wait_for(consumer.getone(), PATIENCE_SECONDS)).value.decode()
        finally:
            await consumer.stop()

    return asyncio.run(run())


CLIENTS = {"kcat": kcat, "confluent-kafka": confluent, "kafka-python": kafka_python, "aiokafka": aiokafka}


# For `openssl ca`, the only command that issues certificates for less than a day.
ISSUER = """
[ca]
default_ca = own
[own]
certificate = ca.pem
private_key = ca.key
database = issued.txt
new_certs_dir = .
rand_serial = yes
default_md = sha256
policy = names
x509_extensions = addresses
[names]
commonName = supplied
[addresses]
subjectAltName = IP:127.0.0.1
"""


def issue(directory, seconds):
    """Writes the key and the certificate of a broker into one file. Returns its path and when it expires."""
    def openssl(*arguments):
        subprocess.run(["openssl", *arguments], cwd=directory, check=True, capture_output=True)

    for name, text in [("issuer.cnf", ISSUER), ("issued.txt", "")]:
        with open(f"{directory}/{name}", "w") as file:
            file.write(text)
    end = time.time() + seconds
    openssl("req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
            "/CN=127.0.0.1", "-keyout", "short.key", "-out", "short.csr")
    openssl("ca", "-batch", "-notext", "-config", "issuer.cnf", "-in", "short.csr", "-out", "short.crt",
            "-enddate", time.strftime("%Y%m%d%H%M%SZ", time.gmtime(end)))
    with open(f"{directory}/short.pem", "w") as whole:
        for name in ["short.key", "short.crt"]:
            with open(f"{directory}/{name}") as part:
                whole.write(part.read())
    return f"{directory}/short.pem", end


def start_before_expiry(program, directory, seconds=4):
    """A broker refuses to start with an expired certificate. If the machine is too slow, the next one lasts longer."""
    path, end = issue(directory, seconds)
    broker = single_node(program, os.path.join(directory, "node"), [
        f"ssl.keystore.location={path}", f"ssl.truststore.location={directory}/ca.pem"])
    broker.settings["listeners"] = f"SSL://{broker.bootstrap}"
    try:
        broker.cluster.start_all()
    except AssertionError:
        if seconds > PATIENCE_SECONDS or "the certificate has expired" not in broker.cluster.log(1):
            raise
        return start_before_expiry(program, directory, 4 * seconds)
    return broker, end


def expire(program, directory):
    broker, end = start_before_expiry(program, directory)
    time.sleep(max(end - time.time(), 0) + 1)
    target = Target(broker.bootstrap, "SSL", f"{directory}/ca.pem").bad()
    for name, client in CLIENTS.items():
        try:
            client(target, "expired")
        except PermissionError as error:
            print(f"{name}: {error}")
            assert "certificate" in str(error).lower(), error
        else:
            raise AssertionError(f"{name} accepts an expired certificate")
    assert broker.stop() == 0


def main(name, protocol, bootstrap, ca):
    client = CLIENTS[name]
    target = Target(bootstrap, protocol, ca)
    if protocol == "SASL_SSL":
        add_user(target)
    topic = f"{name}-{protocol}"
    mechanisms = MECHANISMS if protocol == "SASL_SSL" else [None]
    for mechanism in mechanisms:
        found = client(Target(bootstrap, protocol, ca, mechanism), f"{topic}-{mechanism}")
        assert found == "hello", (mechanism, found)
    port = bootstrap.rpartition(":")[2]
    for what, other in [
            ("another host name", target.bad(bootstrap=f"localhost:{port}")),
            ("another CA", target.bad(ca=f"{ca.rpartition('/')[0]}/foreign/ca.pem"))]:
        began = time.monotonic()
        try:
            client(other, topic)
        except PermissionError as error:
            print(f"{what}: {error}")
            assert "certificate" in str(error).lower(), error
            assert time.monotonic() - began < PATIENCE_SECONDS / 2, "the error came late"
        else:
            raise AssertionError(f"a broker with {what} was accepted")


if __name__ == "__main__":
    if sys.argv[1:] == ["--list"]:
        print("\n".join(CLIENTS))
    elif sys.argv[1] == "--expired":
        expire(*sys.argv[2:])
    else:
        main(sys.argv[1], sys.argv[2], sys.argv[4], sys.argv[6])
