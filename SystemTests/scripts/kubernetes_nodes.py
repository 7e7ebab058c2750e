"""A stand-in for the Node objects of Kubernetes: kubernetes_nodes.py ADDRESS PORT KEYSTORE TOKEN.

The machine NAME is in the zone zone-of-NAME.
"""

import http.server
import json
import ssl
import sys
from typing import Any

address, port, keystore, token = sys.argv[1:]
LABEL = "topology.kubernetes.io/zone"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        prefix, _, name = self.path.rpartition("/")
        if prefix != "/api/v1/nodes" or self.headers["Authorization"] != f"Bearer {token}":
            return self.send_error(403)
        metadata = {
            "labels": {"kubernetes.io/hostname": name, LABEL: f"zone-of-{name}", "z": "z"},
            "managedFields": [{"fieldsV1": {"f:metadata": {"f:labels": {f"f:{LABEL}": {}}}}}],
        }
        # The API server indents its answers for some clients only.
        form: dict[str, Any] = {"indent": 2} if name.endswith("0") else {"separators": (",", ":")}
        body = json.dumps({"kind": "Node", "metadata": metadata}, **form).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


server = http.server.HTTPServer((address, int(port)), Handler, bind_and_activate=False)
# The usual way looks the address up in DNS, which the namespace does not have.
server.socket.bind((address, int(port)))
server.server_activate()
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(keystore)
server.socket = context.wrap_socket(server.socket, server_side=True)
print("listening")
server.serve_forever()
