"""Named profiles for clusters and their credentials."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from commands import SAVED_FORMS, dmq
from harness import PLAIN_ADMIN, listener


@pytest.fixture(autouse=True)
def without_variables(monkeypatch):
    for name in ("DMQ_BOOTSTRAP", "DMQ_CONFIG"):
        monkeypatch.delenv(name, raising=False)


def save(profiles, content):
    profiles.parent.mkdir(parents=True, exist_ok=True)
    profiles.touch(0o600)
    profiles.write_bytes(content)


def shown(system, name=""):
    return json.loads(dmq(system, f"profile show --json {name}"))["properties"]


def test_credentials_go_only_to_the_cluster_of_their_profile(system):
    secured = system.broker({**listener("SASL_PLAINTEXT"), **PLAIN_ADMIN, "sasl.enabled.mechanisms": "PLAIN"})
    # This broker refuses a client that tries to log in.
    other = system.broker().address
    dmq(system, f"profile create prod -b {secured.address} --user admin -X sasl.mechanism=PLAIN", b"secret\n")
    dmq(system, f"profile create other --set brokers={other}")
    assert "current" not in dmq(system, "profile list")
    dmq(system, "profile use prod")
    dmq(system, "topic create private")
    (system.folder / "client").write_text(f"bootstrap.servers={other}\n")
    for options in (f"-b {other}", "--config client", f"-X bootstrap.servers={other}", "--profile other"):
        assert other in dmq(system, f"cluster info {options}")
        assert other in dmq(system, f"cluster info {options}", DMQ_PROFILE="prod")
    assert other in dmq(system, "cluster info", DMQ_BOOTSTRAP=other)
    assert other in dmq(system, "cluster info", DMQ_CONFIG="client")
    assert other in dmq(system, "cluster info", DMQ_PROFILE="other")
    assert "DMQ_PROFILE has no effect" in dmq(system, "cluster info", DMQ_PROFILE="prod", DMQ_BOOTSTRAP=other)
    assert "private" in dmq(system, "--profile prod topic list", DMQ_BOOTSTRAP=other, DMQ_CONFIG="client")
    assert "did you mean prod?" in dmq(system, "topic list --profile prud", status=1, DMQ_BOOTSTRAP=other)
    login = 'sasl.jaas.config=M required username="nobody" password="x";'
    assert "nobody" in system.run(system.dmq, "topic", "list", "-X", login).output
    dmq(system, "profile use other")
    for line, expected in [("topic list --profile pr", "prod"), ("consume --profile prod pr", "private")]:
        script = f"""source <({system.dmq} completion bash); COMP_LINE="{system.dmq} {line}"
            COMP_WORDS=($COMP_LINE); COMP_CWORD=4; _dmq; echo "${{COMPREPLY[*]}}" """
        assert system.run("bash", "-c", script).output.strip() == expected


def test_secrets_are_private_and_never_shown(system, profiles):
    (system.folder / "client").write_text('acks=1\nsasl.jaas.config=M required username="u" password="hush";')
    dmq(system, "profile create a --use -b a:1 --config client -X ssl.ca.location=ca.pem")
    for name in ("sasl.password", "sasl.oauthbearer.client.secret", "ssl.key.pem", "ssl.keystore.key"):
        dmq(system, f"profile set --secret {name}", b' "hush\\ \r\n')
    assert 'sasl.password = " \\"hush\\\\ "' in profiles.read_text()
    for line in ("list", "list --json", "show", "show --json"):
        assert "hush" not in dmq(system, f"profile {line}")
    assert shown(system)["ssl.ca.location"] == str(system.folder / "ca.pem")
    assert (profiles.stat().st_mode & 0o777, profiles.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    profiles.chmod(0o644)
    assert "chmod 600" in dmq(system, "profile list")
    draft = profiles.with_suffix(".new")
    draft.touch(0o644)
    with draft.open() as opened_before:
        dmq(system, "profile set a --unset sasl.password")
        assert opened_before.read() == ""
    assert "sasl.password" not in shown(system)
    dmq(system, "profile set ssl.ca.location=probe")
    assert shown(system)["ssl.ca.location"] == "probe"


def test_the_path_of_a_keytab_may_have_a_type(system):
    dmq(system, "profile create a --use -b a:1")
    for given, stored in [("file:/etc/k", "file:/etc/k"), ("WRFILE:k", str(system.folder / "k"))]:
        dmq(system, f"profile set sasl.kerberos.keytab={given}")
        assert shown(system)["sasl.kerberos.keytab"] == stored


def test_concurrent_changes_are_all_kept(system):
    names = [f"p{number}" for number in range(12)]
    with ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(lambda name: dmq(system, f"profile create {name} -b a:1"), names))
    assert sorted(dmq(system, "completion names profiles").split()) == sorted(names)


def test_the_file_is_read_as_editors_save_it_and_keeps_its_comments(system, profiles):
    text = "current=a\n[a]\nbootstrap.servers=a:1\nsasl.username=Zoë\\x\n[b]\n# mine\nbootstrap.servers=b:1\n"
    for form in SAVED_FORMS:
        save(profiles, form(text))
        assert shown(system) == {"bootstrap.servers": "a:1", "sasl.username": "Zoë\\x"}
        dmq(system, "profile delete a")
        assert profiles.read_text().split() == ["[b]", "#", "mine", "bootstrap.servers=b:1"]


def test_a_damaged_file_is_named_by_its_line_and_never_overwritten(system, profiles):
    lines = [b"hush", b"hush=", b'sasl.password="hush', b"sasl.password=hush\xe9", b"[a]", b"[b]", b"\0\0\0"]
    for line in [*lines, b"current=a", b"bootstrap.servers=b:1"]:
        content = b"[a]\r\n\r\nbootstrap.servers=a:1\r\n" + line
        save(profiles, content)
        for command in ("list", "create c -b c:1", "use a", "set a client.id=x", "delete a"):
            output = dmq(system, f"profile {command}", status=1)
            assert "profiles, line 4: " in output and "hush" not in output
        assert profiles.read_bytes() == content
    dmq(system, f"topic list -b {system.broker().address}")


def test_refused_changes_leave_the_file_and_a_link_to_it(system, profiles):
    dmq(system, "profile create a -b a:1")
    target = profiles.rename(system.folder / "kept")
    profiles.symlink_to(target)
    dmq(system, "profile use a")
    before = target.read_text()
    for line in ("create a -b b:1", "delete b", "use b", "set b client.id=x"):
        dmq(system, f"profile {line}", status=1)
    for line in ("create b", "create $b -b b:1", "set a --unset bootstrap.servers", "set a -b a:x", "set a"):
        dmq(system, f"profile {line}", status=2)
    assert "current = a" in before and target.read_text() == before
    target.unlink()
    assert "a link to a missing file" in dmq(system, "profile create b -b b:1", status=1)


def test_a_container_without_a_home_has_no_profiles(system, monkeypatch):
    for name in ("HOME", "XDG_CONFIG_HOME"):
        monkeypatch.delenv(name, raising=False)
    assert dmq(system, "profile list") == dmq(system, "profile list", HOME="/dev/null") == ""
    assert "XDG_CONFIG_HOME" in dmq(system, "profile create a -b a:1", status=1)
