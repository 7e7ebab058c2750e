"""Users, ACLs, quotas, transactions and logins in the web console: console_access.py HOST:PORT.

The browser reaches the broker through a proxy that serves it below /kafka/ and rewrites Host.
"""

import http.client
import http.server
import sys
import threading

import confluent_kafka

from browser import Browser
from console import MARKUP, Person
from console_pages import check_looks, fill
from console_steps import change, go, reload, texts
from waiting import PATIENCE_SECONDS, wait_for

PREFIX = "/kafka"


def start_proxy(address):
    """Returns the address of the console."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self):
            if not self.path.startswith(PREFIX + "/"):
                return self.send_error(404)
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            broker = http.client.HTTPConnection(address)
            headers = {**self.headers, "Host": address, "Connection": "close"}
            broker.request(self.command, self.path.removeprefix(PREFIX), body, headers)
            response = broker.getresponse()
            self.send_response_only(response.status)
            for name, value in response.getheaders():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(response.read())

        do_GET = do_POST = do_DELETE = forward

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_port}{PREFIX}"


def sign_in(person, name, password):
    person.sees("Sign in to dmq")
    fill(person, "User", name)
    fill(person, "Password", password)
    person.press("Sign in")
    person.sees("Sign out")


def check_users(person):
    odd = "a/b?" + MARKUP
    for name in ("alice", odd):
        change(person, "Create user", {"Name": name, "Password": "first"}, f"User:{name}", "Create user")
    person.sees(odd)
    change(person, "Set password: alice", {"New password": "second"}, "Clients of alice", "Set password")
    check_looks(person, "users", None)
    change(person, f"Delete: {odd}", {}, "can no longer log in", "Delete user")
    wait_for("the deletion", lambda: texts(person, "[data-label=User]") == ["alice"])
    # The focus stays with its row when somebody else adds a row above it.
    person.browser.run(f"{person.find('Delete: alice')}.focus()")
    person.browser.run("""import('./console/api.js')
        .then(({ post }) => post('/api/v1/users', { name: 'aaron', password: 'fourth' }))""")
    person.sees("aaron")
    assert person.browser.run("document.activeElement.ariaLabel") == "Delete: alice"
    person.press("Create user")
    fill(person, "Name", "alice")
    fill(person, "Password", "third")
    person.press("Preview")
    person.sees("This user exists already.")
    assert person.browser.run(f"{person.find('Create user')}.disabled")
    reload(person, "SCRAM-SHA-512")


def check_acls(person):
    go(person, "acls", "There are no ACLs.")
    fields = {"Principal": "User:alice", "Pattern type": "Prefixed", "Resource name": "pay"}
    change(person, "Create ACL", fields, "Read on every Topic that begins with pay", "Create ACL")
    fields = {"Principal": "User:bob", "Resource type": "Cluster", "Operation": "Alter", "Permission": "Deny"}
    rule = "Deny User:bob Alter on the cluster, from any host"
    change(person, "Create ACL", fields, rule, "Create ACL")
    check_looks(person, "acls", None)
    change(person, f"Delete: {rule}", {}, rule, "Delete ACL")
    wait_for("the deletion", lambda: texts(person, "[data-label=Principal]") == ["User:alice"])


def check_quotas(person):
    go(person, "quotas", "There are no quotas")
    fields = {"Entity type": "user clientId", "User": "bob", "Produce": "1048576"}
    change(person, "Create quota", fields, "producer_byte_rate changes from none to 1.0 MiB/s", "Save quota")
    entity = "User bob, default client ID"
    change(person, f"Edit: {entity}", {"Produce": "", "Consume": "2048"}, "1.0 MiB/s to none", "Save quota")
    rates = "[data-label=Produce], [data-label=Consume]"
    wait_for("the new limits", lambda: texts(person, rates) == ["", "2.0 KiB/s"])
    fields = {"Entity type": "ip", "IP address": "127.0.0.9", "Connections": "5"}
    change(person, "Create quota", fields, "none to 5/s", "Save quota")
    person.sees("127.0.0.9")
    check_looks(person, "quotas", None)
    change(person, f"Delete: {entity}", {}, "2.0 KiB/s to none", "Delete quota")
    wait_for("the deletion", lambda: texts(person, "[data-label=Entity]") == ["IP address 127.0.0.9"])


def check_transactions(person, address):
    go(person, "topics", "Create topic")
    person.press("Create topic")
    fill(person, "Name", "payments")
    fill(person, "Cleanup policy", "compact")
    person.press("Create")
    person.sees("Key contains")
    go(person, "topics/payments/settings", "cleanup.policy")
    assert texts(person, "tbody tr:first-child code") == ["cleanup.policy", "compact"]
    producer = confluent_kafka.Producer(
        {
            "bootstrap.servers": address,
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "PLAIN",
            "sasl.username": "admin",
            "sasl.password": "secret",
            "transactional.id": "writer/1",
            "transaction.timeout.ms": 600_000,
        }
    )
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    producer.produce("payments", "committed", "a")
    producer.commit_transaction(PATIENCE_SECONDS)
    producer.begin_transaction()
    producer.produce("payments", "aborted", "b")
    assert producer.flush(PATIENCE_SECONDS) == 0
    go(person, "transactions", "Ongoing")
    check_looks(person, "transactions", None)
    change(person, "Abort: writer/1", {}, "writer/1 in 1 partition", "Abort transaction")
    wait_for("the abort", lambda: texts(person, "[data-label=State]") in (["Empty"], ["CompleteAbort"]))


def check_reader(person):
    """Signing out ends the session on the broker too. Read alone is enough to see records."""
    browser = person.browser
    go(person, "topics/payments", "committed")
    browser.run("window.before = { ...sessionStorage }")
    person.click("Sign out")
    person.sees("Sign in to dmq")
    assert browser.run("sessionStorage.length") == 0
    browser.wait("""fetch('api/v1/users', { headers: { 'X-Requested-With': 'dmq-console',
        Authorization: `Session ${JSON.parse(Object.values(before)[0]).token}` } })
        .then((response) => response.status === 401)""")
    browser.run("Object.assign(sessionStorage, before); 0")
    reload(person, "Sign in to dmq")
    sign_in(person, "alice", "second")
    reload(person, "committed")
    assert texts(person, "[data-label=Value], #tools .user") == ["alice", "committed"]


def main(address):
    with Browser() as browser:
        person = Person(browser, start_proxy(address))
        browser.look(1440, "light")
        browser.open(f"http://{person.address}/#/users")
        sign_in(person, "admin", "secret")
        check_users(person)
        check_acls(person)
        check_quotas(person)
        check_transactions(person, address)
        check_reader(person)
        assert browser.faults == [], browser.faults
        outside = [url for url in browser.requests if url.startswith("http") and person.address not in url]
        assert outside == [], outside


if __name__ == "__main__":
    main(sys.argv[1])
