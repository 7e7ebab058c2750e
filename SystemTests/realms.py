"""A Kerberos realm with MIT's KDC on loopback, and the settings of nodes and clients that use it."""

import ctypes
import os
import socket
import subprocess
from collections.abc import Mapping
from pathlib import Path

import pytest

from clusters import Cluster
from harness import AUTHORIZER, System, suspend
from scripts.ports import free_port
from scripts.waiting import wait_for

REALM = "DMQ.TEST"
MODULE = "com.sun.security.auth.module.Krb5LoginModule"
# Debian has the servers' programs where only root looks for them.
PATH = f"{os.environ['PATH']}:/usr/sbin"


class Realm:
    """Starts a KDC. Its files name no other server, and switch off all look-ups in DNS."""

    def __init__(self, system: System, name: str = REALM) -> None:
        self.system, self.name = system, name
        self.folder = system.new_path("realm")
        self.folder.mkdir()
        self.port = free_port()
        self.file = self.configuration()
        self.log = self.folder / "kdc.log"
        (self.folder / "kdc.conf").write_text(f"""
[kdcdefaults]
kdc_listen = 127.0.0.1:{self.port}
kdc_tcp_listen = 127.0.0.1:{self.port}
[realms]
{name} = {{
database_name = {self.folder}/principals
key_stash_file = {self.folder}/stash
supported_enctypes = aes128-cts-hmac-sha1-96:normal
max_renewable_life = 1d
}}
[logging]
kdc = FILE:{self.log}
""")
        self.variables = {
            "KRB5_CONFIG": str(self.file),
            "KRB5_KDC_PROFILE": str(self.folder / "kdc.conf"),
            "KRB5CCNAME": f"FILE:{self.folder}/tickets",
            "KRB5RCACHEDIR": str(self.folder),
            "KRB5_KTNAME": f"FILE:{self.folder}/default.keytab",
            "KRB5_CLIENT_KTNAME": f"FILE:{self.folder}/absent.keytab",
            "PATH": PATH,
        }
        self.run("kdb5_util", "create", "-s", "-P", "a master key for tests")
        self.start()

    def configuration(self, defaults: str = "") -> Path:
        """Writes a krb5.conf with further lines in [libdefaults]."""
        file = self.system.new_path("krb5.conf")
        file.write_text(f"""
[libdefaults]
{defaults}
default_realm = {self.name}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
qualify_shortname = ""
rdns = false
[realms]
{self.name} = {{
kdc = 127.0.0.1:{self.port}
}}
""")
        return file

    def use(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Points this process and all later ones at the realm, and away from the developer's tickets."""
        for name, value in self.variables.items():
            monkeypatch.setenv(name, value)

    def run(self, *command: object) -> None:
        words = [str(word) for word in command]
        done = subprocess.run(words, env=os.environ | self.variables, capture_output=True, check=False)
        assert done.returncode == 0, done.stderr

    def start(self) -> None:
        variables = [f"{name}={value}" for name, value in self.variables.items()]
        self.process, _ = self.system.start("kdc", "env", *variables, "krb5kdc", "-n")

        def listens() -> bool:
            with socket.socket() as peer:
                return peer.connect_ex(("127.0.0.1", self.port)) == 0

        wait_for("the KDC", listens, pause=0.02)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()

    def freeze(self) -> None:
        """From now on the KDC takes requests and never answers."""
        suspend(self.process)

    def add(self, principal: str, seconds: int = 3600) -> Path:
        """Adds a principal whose tickets last that long, and returns its keytab."""
        options = ["-randkey", "+requires_preauth", "-maxlife", f"{seconds}s", "-maxrenewlife", "1d"]
        self.run("kadmin.local", "addprinc", *options, principal)
        return self.export(principal, self.system.new_path("keytab"))

    def export(self, principal: str, keytab: Path) -> Path:
        """Gives the principal a new key, and replaces the keytab by one with that key alone."""
        new = self.system.new_path("keytab")
        self.run("kadmin.local", "ktadd", "-k", new, principal)
        return new.replace(keytab)

    def kinit(self, principal: str, keytab: Path, *options: str) -> None:
        self.run("kinit", *options, "-k", "-t", keytab, principal)

    def issued(self, words: str) -> int:
        """Counts the tickets whose line in the KDC's log has these words."""
        return sum("ISSUE" in line and words in line for line in self.log.read_text().splitlines())


def entry(principal: str, keytab: Path) -> str:
    """A JAAS entry as Kafka's manual has it."""
    return f'{MODULE} required useKeyTab=true storeKey=true keyTab="{keytab}" principal="{principal}";'


def client_properties(principal: str, keytab: Path) -> dict[str, str]:
    return {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.kerberos.service.name": "kafka",
        "sasl.jaas.config": entry(principal, keytab),
    }


def write_properties(system: System, properties: Mapping[str, object]) -> Path:
    file = system.new_path("client.properties")
    file.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
    return file


def kcat_options(system: System, principal: str, keytab: Path) -> list[str]:
    """The start of a command line. librdkafka runs kinit, so each kcat gets a ticket cache of its own."""
    # Without this plug-in kcat would only try again and again.
    assert any(Path("/usr/lib").glob("*/sasl2/libgssapiv2.so*")), "libgssapiv2.so not found"
    properties = {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.kerberos.principal": principal,
        "sasl.kerberos.keytab": keytab,
        "sasl.kerberos.min.time.before.relogin": 2000,
    }
    cache = f"KRB5CCNAME=FILE:{system.new_path('tickets')}"
    return ["env", cache, "kcat", "-F", str(write_properties(system, properties))]


class KerberosCluster(Cluster):
    """Nodes at `localhost` that use Kerberos for everything. As with Kafka, no setting names GSSAPI."""

    def __init__(
        self,
        realm: Realm,
        settings: Mapping[str, object] | None = None,
        voters: int = 3,
        *,
        seconds: int = 3600,
        starts: bool = True,
    ) -> None:
        self.keytab = realm.add("kafka/localhost", seconds)
        self.admin = write_properties(realm.system, client_properties("admin", realm.add("admin")))
        own = {
            "listener.security.protocol.map": "ALL:SASL_PLAINTEXT",
            "listener.name.all.gssapi.sasl.jaas.config": entry(f"kafka/localhost@{realm.name}", self.keytab),
            "sasl.kerberos.service.name": "kafka",
            "super.users": "User:kafka;User:admin",
            **AUTHORIZER,
        }
        super().__init__(realm.system, {**own, **(settings or {})}, voters, listener="ALL", starts=False)
        self.addresses = {node: old.replace("127.0.0.1", "localhost") for node, old in self.addresses.items()}
        if starts:
            self.start(*self.founders)

    def settings_of(self, node: int) -> dict[str, object]:
        address = self.addresses[node]
        return super().settings_of(node) | {
            "listeners": "ALL://" + address.replace("localhost", "127.0.0.1"),
            "advertised.listeners": f"ALL://{address}",
        }

    def dmq(self, *words: object, status: int | None = 0) -> str:
        return super().dmq(*words, "--command-config", self.admin, status=status)


class _Buffer(ctypes.Structure):
    _fields_ = (("length", ctypes.c_size_t), ("bytes", ctypes.c_void_p))


class Initiator:
    """The client's side of a login at a principal, as the user of kinit's cache.

    It does not ask for mutual authentication, so the server answers the first token with its offer.
    """

    def __init__(self, server: str) -> None:
        self._library = ctypes.CDLL("libgssapi_krb5.so.2")
        self._context, name, token = ctypes.c_void_p(), ctypes.c_void_p(), _Buffer()
        to = ctypes.byref
        self._call("gss_import_name", _given(server.encode()), None, to(name))
        arguments = (None, to(self._context), name, None, 0, 0, None, None, None, to(token), None, None)
        self._call("gss_init_sec_context", *arguments)
        self.first_token = ctypes.string_at(token.bytes, token.length)

    def last_token(self, offer: bytes) -> bytes:
        """Chooses no security layer."""
        token = _Buffer()
        self._call("gss_unwrap", self._context, _given(offer), ctypes.byref(token), None, None)
        self._call("gss_wrap", self._context, 0, 0, _given(bytes([1, 0, 0, 0])), None, ctypes.byref(token))
        return ctypes.string_at(token.bytes, token.length)

    def _call(self, function: str, *arguments: object) -> None:
        assert getattr(self._library, function)(ctypes.byref(ctypes.c_uint32()), *arguments) == 0


def _given(data: bytes) -> object:
    return ctypes.byref(_Buffer(len(data), ctypes.cast(ctypes.create_string_buffer(data), ctypes.c_void_p)))


def first_token(server: str) -> bytes:
    return Initiator(server).first_token
