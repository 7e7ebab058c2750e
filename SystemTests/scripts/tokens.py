"""Clients that authenticate with tokens (OAUTHBEARER), accepted and refused ones.

    tokens.py --list                                     prints the names of the cases
    tokens.py CASE --program DMQ --directory DIRECTORY   runs one, with an issuer and a broker of its own
"""

import argparse
import asyncio
import contextlib
import logging
import os
import subprocess
import time
import urllib.error
import urllib.request

import confluent_kafka
import kafka
import kafka.errors
import kafka.net.sasl.oauth
from brokers import ScriptCluster, by_name, single_node
from issuer import CLIENT, Issuer, Key
from waiting import PATIENCE_SECONDS, wait_for

TOPIC = "events"
MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"


class Log(logging.Handler):
    """What a client's library tells about refusals."""

    def __init__(self, name):
        super().__init__()
        self.lines = []
        logging.getLogger(name).addHandler(self)

    def emit(self, record):
        self.lines.append(record.getMessage())

    def refusal(self, error):
        found = [line for line in self.lines if "invalid_token" in line]
        return PermissionError(found[0]) if found else error


def confluent(bootstrap, token):
    """Writes a record and reads it."""
    errors = []
    own = {
        "bootstrap.servers": bootstrap, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
        "oauth_cb": lambda _: (token, time.time() + 3600), "error_cb": errors.append}
    producer = confluent_kafka.Producer(own)
    producer.produce(TOPIC, b"hello")
    deadline = time.monotonic() + PATIENCE_SECONDS
    while len(producer) and time.monotonic() < deadline:
        producer.poll(0.1)
        if any(error.code() == confluent_kafka.KafkaError._AUTHENTICATION for error in errors):
            producer.purge()
            raise PermissionError(str(errors[0]))
    consumer = confluent_kafka.Consumer(own | {"group.id": "confluent", "auto.offset.reset": "earliest"})
    consumer.subscribe([TOPIC])
    message = consumer.poll(PATIENCE_SECONDS)
    consumer.close()
    return message.value().decode()


def kafka_python(bootstrap, token):
    class Provider(kafka.net.sasl.oauth.AbstractTokenProvider):
        def token(self):
            return token

    own = {
        "bootstrap_servers": bootstrap, "security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "OAUTHBEARER",
        "sasl_oauth_token_provider": Provider()}
    log = Log("kafka")
    # This client tries again whatever the broker says, until its time is up; its log has the reason.
    milliseconds = 10_000
    try:
        producer = kafka.KafkaProducer(**own, max_block_ms=milliseconds, bootstrap_timeout_ms=milliseconds)
        producer.send(TOPIC, b"hello").get(PATIENCE_SECONDS)
    except kafka.errors.KafkaError as error:
        raise log.refusal(error)
    consumer = kafka.KafkaConsumer(
        TOPIC, **own, auto_offset_reset="earliest", consumer_timeout_ms=PATIENCE_SECONDS * 1000)
    return next(consumer).value.decode()


def aiokafka(bootstrap, token):
    import aiokafka.abc
    import aiokafka.errors

    class Provider(aiokafka.abc.AbstractTokenProvider):
        async def token(self):
            return token

    log = Log("aiokafka")

    async def run():
        own = {
            "bootstrap_servers": bootstrap, "security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "OAUTHBEARER",
            "sasl_oauth_token_provider": Provider()}
        producer = aiokafka.AIOKafkaProducer(**own)
        try:
            await producer.start()
            await producer.send_and_wait(TOPIC, b"hello")
        except aiokafka.errors.KafkaError as error:
            raise log.refusal(error)
        finally:
            await producer.stop()
        consumer = aiokafka.AIOKafkaConsumer(TOPIC, **own, auto_offset_reset="earliest")
        await consumer.start()
        try:
            return (await asyncio.wait_for(consumer.getone(), PATIENCE_SECONDS)).value.decode()
        finally:
            await consumer.stop()

    return asyncio.run(run())


def issued(client):
    """A client is served with a token, and reports an expired, a foreign and a forged one as that."""
    def attempt(issuer, broker):
        with contextlib.suppress(PermissionError):
            return client(broker.bootstrap, issuer.token("alice"))

    def run(issuer, broker, directory):
        assert client(broker.bootstrap, issuer.token("alice")) == "hello"
        others = [
            ("expired", issuer.token("alice", seconds=-60)),
            ("another audience", issuer.token("alice", aud="other")),
            ("key", Key(directory, "other").sign({"sub": "alice", "exp": int(time.time()) + 60})),
        ]
        for reason, token in others:
            began = time.monotonic()
            try:
                client(broker.bootstrap, token)
            except PermissionError as error:
                print(error)
                assert reason in str(error), error
                assert time.monotonic() - began < 20, "the error came late"
            else:
                raise AssertionError(f"a token was accepted that should be refused: {reason}")
        issuer.replace_key()
        # The forged token has made the broker look for a key in vain, so it pauses before it asks the issuer again.
        assert wait_for("the issuer's new key", lambda: attempt(issuer, broker)) == "hello"
    return run


def kcat(issuer, broker, directory):
    """Debian's librdkafka makes tokens without a signature only, which a broker accepts when it is told to."""
    options = {
        "bootstrap.servers": broker.bootstrap, "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "OAUTHBEARER", "enable.sasl.oauthbearer.unsecure.jwt": "true",
        "sasl.oauthbearer.config": "principal=alice scope=write"}

    def run(arguments, text=None, **changes):
        command = ["kcat", *arguments]
        for name, value in (options | changes).items():
            command += ["-X", f"{name}={value}"]
        done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        return done.stdout + done.stderr

    run(["-P", "-t", TOPIC], "hello\n")
    assert "hello" in run(["-C", "-t", TOPIC, "-e", "-o", "beginning"])
    assert "insufficient_scope" in run(["-L", "-m", "5"], **{"sasl.oauthbearer.config": "principal=alice"})


def session(issuer, broker, directory):
    """A connection lasts as long as its token, and clients renew it: no request fails meanwhile."""
    errors = []
    producer = confluent_kafka.Producer({
        "bootstrap.servers": broker.bootstrap, "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "OAUTHBEARER", "error_cb": errors.append,
        "oauth_cb": lambda _: (issuer.token("alice", seconds=8), time.time() + 5)})
    delivered = []
    end = time.monotonic() + 16
    while time.monotonic() < end or len(delivered) <= 50:
        producer.produce(TOPIC, b"hello", on_delivery=lambda error, _: delivered.append(error))
        producer.poll(0.05)
    assert producer.flush(PATIENCE_SECONDS) == 0
    assert not any(delivered), delivered
    assert not errors, errors


def commands(issuer, broker, directory):
    """dmq's own commands, with a token from a file, from the endpoint, and in the login configuration."""
    def run(*pairs):
        command = [*broker.program, "topic", "list", "-b", broker.bootstrap, "--timeout", "60s"]
        for pair in ["sasl.mechanism=OAUTHBEARER", *pairs]:
            command += ["-X", pair]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        return done.returncode, done.stdout + done.stderr

    path = os.path.join(directory, "token")
    with open(path, "w") as file:
        file.write(issuer.token("alice") + "\n")
    endpoint = f"sasl.oauthbearer.token.endpoint.url={issuer.url}/token"
    ours = [f"sasl.oauthbearer.client.id={CLIENT[0]}", f"sasl.oauthbearer.client.secret={CLIENT[1]}"]
    for pairs in [
        [f"sasl.oauthbearer.token.endpoint.url=file://{path}"],
        [endpoint, *ours, "sasl.oauthbearer.scope=a b"],
        [endpoint, f'sasl.jaas.config={MODULE} clientId="{CLIENT[0]}" clientSecret="{CLIENT[1]}";'],
        [f'sasl.jaas.config={MODULE} oauth.access.token="{issuer.token("alice")}";'],
    ]:
        status, output = run(*pairs)
        assert status == 0, (pairs, output)
    status, output = run(endpoint, ours[0], "sasl.oauthbearer.client.secret=wrong")
    assert status != 0 and "wrong secret" in output, output
    status, output = run(f'sasl.jaas.config={MODULE} oauth.access.token="{issuer.token("alice", aud="x")}";')
    assert status != 0 and "another audience" in output, output


def rest(issuer, broker, directory):
    """Requests over HTTP have the principal of their token."""
    def ask(token):
        request = urllib.request.Request(f"http://{broker.bootstrap}/api/v1/metadata/topics")
        if token:
            request.add_header("Authorization", f"Bearer {token}")
        try:
            return urllib.request.urlopen(request, timeout=PATIENCE_SECONDS).status
        except urllib.error.HTTPError as error:
            return error.code, error.headers["WWW-Authenticate"], error.read().decode()

    # A node that has just started is not ready yet.
    wait_for("a request with a token", lambda: ask(issuer.token("alice")) == 200)
    assert ask(None)[0] == 401
    status, header, body = ask(issuer.token("alice", seconds=-60))
    assert status == 401 and header.startswith("Bearer") and "expired" in body, (status, header, body)


def cluster(issuer, broker, directory):
    """Nodes authenticate at each other with tokens of the issuer's endpoint."""
    nodes = ScriptCluster(*broker.program, os.path.join(directory, "cluster"), count=3, starts=False)
    for one in nodes.brokers:
        settings = secured(issuer, one) + [
            "sasl.mechanism.inter.broker.protocol=OAUTHBEARER", "sasl.mechanism.controller.protocol=OAUTHBEARER",
            f"sasl.oauthbearer.token.endpoint.url={issuer.url}/token", "super.users=User:service",
            f'listener.name.clients.oauthbearer.sasl.jaas.config={MODULE} clientId="{CLIENT[0]}"'
            f' clientSecret="{CLIENT[1]}";']
        one.settings = by_name(settings)
    nodes.start(*nodes.founders)
    assert confluent(nodes.brokers[0].bootstrap, issuer.token("alice")) == "hello"
    assert nodes.stop_all() == 0


def secured(issuer, broker):
    return [
        f"listeners=CLIENTS://{broker.bootstrap}", "listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=OAUTHBEARER", f"sasl.oauthbearer.jwks.endpoint.url={issuer.url}/keys",
        "sasl.oauthbearer.expected.audience=dmq", f"sasl.oauthbearer.expected.issuer={issuer.url}"]


CASES = {
    "confluent-kafka": issued(confluent), "kafka-python": issued(kafka_python), "aiokafka": issued(aiokafka),
    "kcat": kcat, "session": session, "commands": commands, "rest": rest, "cluster": cluster,
}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("case", nargs="?", choices=CASES)
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--program")
    parser.add_argument("--directory")
    arguments = parser.parse_args()
    if arguments.list:
        print("\n".join(CASES))
        return
    os.makedirs(arguments.directory, exist_ok=True)
    issuer = Issuer(arguments.directory)
    broker = single_node(arguments.program, arguments.directory)
    settings = secured(issuer, broker)
    if arguments.case == "kcat":
        settings = [setting for setting in settings if not setting.startswith("sasl.oauthbearer")] + [
            f'listener.name.clients.oauthbearer.sasl.jaas.config={MODULE} unsecuredValidatorRequiredScope="write";']
    broker.settings = by_name(settings)
    broker.start()
    CASES[arguments.case](issuer, broker, arguments.directory)
    assert broker.stop() == 0


if __name__ == "__main__":
    main()
