"""A receiver of webhooks, with the official Standard Webhooks libraries of PyPI and npm."""

import base64
import json
import os
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from standardwebhooks import Webhook

# npm's library reads all messages, and fails at the first that it refuses.
NPM = """
const webhook = new (require("standardwebhooks").Webhook)(process.argv[1]);
for (const { headers, body } of JSON.parse(require("fs").readFileSync(0))) webhook.verify(body, headers);
"""


class Receiver:
    def __init__(self, port):
        self.url = f"http://127.0.0.1:{port}/"
        self.secret = "whsec_" + base64.b64encode(os.urandom(32)).decode()
        self.messages = []
        messages = self.messages

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):  # noqa: N802 (the name is the library's)
                body = self.rfile.read(int(self.headers["Content-Length"])).decode()
                messages.append({"headers": {name.lower(): value for name, value in self.headers.items()}, "body": body})
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_):
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", port), Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def changes(self):
        """The URI and last_modified of each change."""
        changes = [json.loads(message["body"]) for message in list(self.messages)]
        return {(change["uri"], change["impacted_objects"][0]["new"]["last_modified"]) for change in changes}

    def verify(self, node_path):
        """Verifies all signatures with both libraries, and returns how many there are."""
        messages = list(self.messages)
        for message in messages:
            Webhook(self.secret).verify(message["body"], message["headers"])
        subprocess.run(["node", "-e", NPM, self.secret], env={**os.environ, "NODE_PATH": node_path}, input=json.dumps(messages), text=True, check=True)
        return len(messages)

    def settings(self, name, bucket):
        prefix = f"event_listeners.{name}."
        return [f"event_listeners = {name}", f"{prefix}use = quinto.webhook", f"{prefix}url = {self.url}", f"{prefix}secret = {self.secret}",
                f"{prefix}resources = record", f"{prefix}bucket = {bucket}"]
