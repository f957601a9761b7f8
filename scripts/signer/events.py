"""Some of Mozilla's tests read a list that a listener inside the server fills. Here a webhook fills it."""

import collections
import json
import threading
import time
import types
from http.server import BaseHTTPRequestHandler, HTTPServer

import requests
from kinto_remote_settings.signer import events


class Events(collections.UserList):
    """Each access waits until the server at url has delivered everything."""

    def __init__(self, reviews):  # pylint: disable=super-init-not-called
        self.url, self.received = None, []
        server = HTTPServer(("127.0.0.1", 0), Handler)
        server.received, server.reviews = self.received, reviews
        threading.Thread(target=server.serve_forever, daemon=True).start()
        own = {"use": "quinto.webhook", "url": f"http://127.0.0.1:{server.server_port}", "secret": "whsec_" + "c2VjcmV0" * 4}
        own |= {"events": "*.Review*"} if reviews else {"grouped": "true"}
        self.settings = {f"kinto.event_listeners.ks.{name}": value for name, value in own.items()}
        self.settings |= {"kinto.event_listeners": "ks", "quinto.hooks_principals": "system.Authenticated"}

    def __getitem__(self, index):
        return self.data[index]

    @property
    def data(self):
        for _ in range(600):
            answer = requests.get(f"{self.url}/__hooks__", auth=("tests", ""), timeout=60).json()
            if any(one["name"] == "ks" and one["frontier"] >= answer["revision"] and not one["partitions"] for one in answer["listeners"]):
                self.received.sort(key=lambda event: event.payload["revision"])
                return self.received
            time.sleep(0.05)
        raise TimeoutError(answer)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        payload = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.server.reviews:
            event = object.__new__(getattr(events, payload["event"].rpartition(".")[2]))
        else:
            event = types.SimpleNamespace(impacted_records=payload["impacted_objects"])
        vars(event).update(payload, payload=payload)
        self.server.received.append(event)
        self.send_response_only(204)
        self.end_headers()
