"""dmq's compose files, and files in the shapes of those for Kafka's images, as processes in namespaces."""

import pytest
import yaml

from compose_files import Project, compose_services
from containers import Host, exchange
from harness import ROOT

pytestmark = [pytest.mark.release, pytest.mark.containers, pytest.mark.seconds(20)]

TRUST = "ssl.truststore.location=/etc/kafka/secrets/ca.pem"


@pytest.fixture
def host(system):
    return Host(system)


def up(host, file):
    project = Project(host, compose_services(file))
    project.up()
    for container in project.containers.values():
        container.wait_until_healthy()
    return project.containers


def written(system, services):
    file = system.new_path("compose") / "compose.yaml"
    file.parent.mkdir()
    file.write_text(yaml.safe_dump({"services": services, "volumes": {"data": None}}))
    return file


def create_topic(container, *options):
    assert container.run("dmq", "topic", "create", "events", "--partitions", 3, *options).status == 0


def test_one_node_serves_the_host_and_containers_and_keeps_its_records(host):
    node = up(host, ROOT / "packaging/compose/one-node.yaml")["dmq"]
    create_topic(node)
    exchange(host, "localhost:9092", "events")
    exchange(host.add("client"), "dmq:19092", "events")
    browser = ["curl", "--silent", "--location", "--header", "Accept: text/html"]
    assert "<html" in host.run(*browser, "http://localhost:9092").output
    node.stop()
    assert node.run(*node.health_check).status != 0
    assert (node.mounts["/var/lib/dmq"] / "events-0").is_dir()
    node.start()
    node.wait_until_healthy()
    assert len(node.run("dmq", "consume", "events", "--exit").output.split()) == 6


def test_three_nodes_serve_the_host_and_containers_also_without_one_of_them(host):
    nodes = up(host, ROOT / "packaging/compose/three-nodes.yaml")
    create_topic(nodes["dmq2"])
    exchange(host, "localhost:9292", "events")
    exchange(host.add("client"), "dmq1:19092", "events")
    nodes["dmq1"].stop()
    exchange(host, "localhost:9192", "events")


def test_separate_controllers_and_brokers_for_the_apache_image(system, host):
    common = {
        "CLUSTER_ID": "c2VwYXJhdGUtcm9sZXMtMQ",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "QUORUM",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "10@controller:9093",
        "KAFKA_INTER_BROKER_LISTENER_NAME": "INSIDE",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "QUORUM:PLAINTEXT,INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT",
        "KAFKA_LOG_DIRS": "/var/lib/kafka/data",
    }
    controller = {
        "KAFKA_NODE_ID": 10,
        "KAFKA_PROCESS_ROLES": "controller",
        "KAFKA_LISTENERS": "QUORUM://:9093",
    }
    services = {"controller": {"image": "dmq", "environment": common | controller}}
    for number in (1, 2):
        port = 29090 + number
        broker = {
            "KAFKA_NODE_ID": number,
            "KAFKA_PROCESS_ROLES": "broker",
            "KAFKA_ADVERTISED_LISTENERS": f"INSIDE://broker{number}:9092,OUTSIDE://localhost:{port}",
        }
        services[f"broker{number}"] = {
            "image": "dmq",
            "environment": common | broker,
            "ports": [f"{port}:{port}"],
        }
    nodes = up(host, written(system, services))
    create_topic(nodes["broker1"])
    exchange(host, "localhost:29091", "events")
    exchange(host.add("client"), "broker2:9092", "events")
    assert common["CLUSTER_ID"] in nodes["broker2"].path("/var/lib/kafka/data/meta.properties").read_text()


def test_the_secrets_folder_of_the_apache_image(system, host):
    secrets = system.new_path("secrets")
    assert system.run(system.dmq, "tls", "make-test-certificates", secrets).status == 0
    store = ["-in", secrets / "node.pem", "-out", secrets / "node.p12", "-passout", "pass:sesame"]
    assert system.run("openssl", "pkcs12", "-export", *store).status == 0
    (secrets / "password").write_text("sesame\n")
    for file in secrets.iterdir():
        file.chmod(0o644)
    environment = {
        "KAFKA_ADVERTISED_LISTENERS": "SSL://localhost:9093",
        "KAFKA_SSL_KEYSTORE_FILENAME": "node.p12",
        "KAFKA_SSL_KEYSTORE_TYPE": "PKCS12",
        "KAFKA_SSL_KEYSTORE_CREDENTIALS": "password",
        "KAFKA_SSL_KEY_CREDENTIALS": "password",
    }
    service = {
        "ports": ["9093:9093"],
        "volumes": [f"{secrets}:/etc/kafka/secrets"],
        "environment": environment,
    }
    node = up(host, written(system, {"kafka": {"image": "dmq", **service}}))["kafka"]
    create_topic(node, "-b", "localhost:9093", "-X", "security.protocol=SSL", "-X", TRUST)
    exchange(host, "localhost:9093", "events", "-F", secrets / "librdkafka.properties")
    assert "sesame" not in node.log()


@pytest.mark.parametrize("folder", ["/mnt/shared/config", "/etc/kafka/docker", "/bitnami/kafka/config"])
def test_a_mounted_file_applies_and_only_that_of_bitnami_wins_over_variables(host, folder):
    node = host.add("kafka")
    node.mounts[folder] = host.volume({"server.properties": b"node.id=3\nlog.dirs=/var/lib/dmq/own\n"})
    node.environment = {"KAFKA_NODE_ID": "4"}
    node.start()
    node.wait_until("the banner", lambda: "data in /var/lib/dmq/own" in node.log())
    assert f"dmq node {3 if 'bitnami' in folder else 4}," in node.log()
    assert "is not read" not in node.log()


def test_a_mounted_script_with_access_control_stops_a_new_node(host):
    node = host.add("kafka")
    script = b'echo "authorizer.class.name=a.B" >>server.properties\n'
    node.mounts["/docker-entrypoint-initdb.d"] = host.volume({"acls.sh": script})
    node.start()
    assert node.wait() == 2 and "acls.sh runs only if" in node.log()


@pytest.mark.parametrize("point, data", [("/bitnami/kafka", "data"), ("/bitnami", "kafka/data")])
def test_a_node_for_the_bitnami_image_keeps_its_data_in_that_volume(system, host, point, data):
    environment = [
        "ALLOW_PLAINTEXT_LISTENER=yes",
        "KAFKA_CFG_NODE_ID=0",
        "KAFKA_CFG_PROCESS_ROLES=controller,broker",
        "KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER",
        "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@queue:9093",
        "KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093",
        "KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092",
    ]
    service = {"image": "dmq", "environment": environment, "volumes": [f"{host.volume()}:{point}"]}
    node = up(host, written(system, {"queue": service}))["queue"]
    create_topic(node)
    exchange(host.add("client"), "queue:9092", "events")
    assert (node.mounts[point] / data / "events-0").is_dir()


# The prefix of variables, the folder and the ending of tools, and the usual volume.
VENDORS = {
    "apache": ("KAFKA_", "/opt/kafka/bin/", ".sh", "/tmp/kraft-combined-logs"),
    "confluent": ("KAFKA_", "", "", "/var/lib/kafka/data"),
    "bitnami": ("KAFKA_CFG_", "/opt/bitnami/kafka/bin/", ".sh", "/bitnami/kafka"),
}
HEALTH_CHECKS = [
    "nc -z localhost 9092",
    "echo > /dev/tcp/localhost/9092",
    "netstat -ltn | grep -q :9092",
    "cub kafka-ready -b localhost:9092 1 1",
    "kafka-broker-api-versions --bootstrap-server localhost:9092",
    "kafka-cluster.sh cluster-id --bootstrap-server localhost:9092",
]


@pytest.mark.parametrize("vendor", VENDORS)
def test_health_checks_and_an_init_container_run_and_records_outlive_the_containers(system, host, vendor):
    prefix, folder, ending, point = VENDORS[vendor]

    def tool(name):
        return f"{folder}kafka-{name}{ending} --bootstrap-server kafka:9092"

    seed = f"""
        set -e
        {tool("topics")} --create --if-not-exists --topic orders --partitions 1
        echo order | {tool("console-producer")} --topic orders
    """
    services = {
        "kafka": {
            "image": "dmq",
            "environment": {f"{prefix}ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092"},
            "healthcheck": {"test": f"{tool('topics')} --list"},
            "volumes": [f"data:{point}"],
        },
        "seed": {
            "image": "dmq",
            "depends_on": {"kafka": {"condition": "service_healthy"}},
            "command": ["bash", "-c", seed],
        },
    }
    project = Project(host, compose_services(written(system, services)))
    node = project.containers["kafka"]
    for count in (1, 2):
        project.up()
        assert project.containers["seed"].wait() == 0
        assert node.run("dmq", "consume", "orders", "--exit").output == "order\n" * count
        assert [check for check in HEALTH_CHECKS if node.run("sh", "-c", check).status] == []
        assert "log directory" not in "".join(line for line in node.log().splitlines() if "warn" in line)
        project.down()
    assert all(node.run("sh", "-c", check).status for check in HEALTH_CHECKS[:4])


@pytest.mark.parametrize("kind, is_named", [("JKS", False), ("PEM", False), ("JKS", True)])
def test_the_certificate_folder_of_the_bitnami_image(system, host, kind, is_named):
    made = system.new_path("certificates")
    assert system.run(system.dmq, "tls", "make-test-certificates", made).status == 0
    store = ["-in", made / "node.pem", "-out", made / "node.p12", "-passout", "pass:sesame"]
    assert system.run("openssl", "pkcs12", "-export", *store).status == 0
    sources = {"keystore.jks": "node.p12", "keystore.pem": "node.pem", "keystore.key": "node.pem"}
    sources[f"truststore.{kind.lower()}"] = "ca.pem"
    node = host.add("kafka")
    files = {f"kafka.{name}": (made / source).read_bytes() for name, source in sources.items()}
    node.mounts["/opt/bitnami/kafka/config/certs"] = host.volume(files)
    node.environment = {
        "KAFKA_CFG_LISTENERS": "OPEN://localhost:9092,SSL://localhost:9093",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "OPEN:SSL,SSL:SSL",
        "KAFKA_TLS_TYPE": kind,
        "KAFKA_TLS_OPEN_CLIENT_AUTH": "none",
        "KAFKA_CERTIFICATE_PASSWORD": "sesame",
    }
    if is_named:
        node.environment["KAFKA_CFG_SSL_KEYSTORE_LOCATION"] = (
            "/opt/bitnami/kafka/config/certs/kafka.keystore.jks"
        )
    node.start()
    node.wait_until_healthy()
    kcat = ["kcat", "-L", "-m", 3, "-Xsecurity.protocol=SSL", f"-Xssl.ca.location={made}/ca.pem"]
    assert node.run_client(*kcat, "-b", "localhost:9092").status == 0
    assert node.run_client(*kcat, "-b", "localhost:9093").status != 0
    own = [f"-Xssl.{part}.location={made}/node.pem" for part in ("key", "certificate")]
    assert node.run_client(*kcat, *own, "-b", "localhost:9093").status == 0
    assert "sesame" not in node.log() and "PRIVATE" not in node.log()
