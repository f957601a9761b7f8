"""A cluster with a client, a receiver and a recorder of metrics, to which faults are done."""

import contextlib
import http.server
import os
import pathlib
import subprocess
import threading
import time

import requests

import nodes

# Nodes are scraped each second, and that is replayed as this many seconds. So a fault of 20 s counts
# as five minutes, and a restart counts as far slower than it is.
STRETCH = 15
RECORDS = "/buckets/b/collections/c/records"


class Receiver(http.server.BaseHTTPRequestHandler):
    """Takes webhooks and the questions of a gatekeeper."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        time.sleep(self.server.delay)
        with contextlib.suppress(OSError):
            self.send_response(self.server.status)
            self.end_headers()

    def log_message(self, *_):
        pass


class World(nodes.Cluster):
    """Nodes with certificates, backups, attachments and a webhook, on a small disk of their own."""

    def __init__(self, binary, folder, count, gatekeeper):
        self.path = pathlib.Path(folder)
        self.receiver = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver)
        self.receiver.delay, self.receiver.status = 0, 204
        super().__init__(binary, folder, [
            *nodes.OPEN_TO_ALL, "includes = kinto_attachment", "batch_max_requests = 500",
            "quinto.min_free_bytes = 8000000", "quinto.commit_timeout_ms = 100", "quinto.archive_log = true",
            "quinto.backup_to = %(here)s/backups", "quinto.backup_interval_seconds = 10", "quinto.archive_segment_seconds = 4",
            "event_listeners = hook", f"event_listeners.hook.use = quinto.{'gatekeeper' if gatekeeper else 'webhook'}",
            f"event_listeners.hook.url = http://127.0.0.1:{self.receiver.server_port}", "event_listeners.hook.collection = c",
            "event_listeners.hook.secret = whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"])
        self.settings = pathlib.Path(self.ini).read_text()
        self.nodes = self.nodes[:count]
        self.targets = {node: f"127.0.0.1:{port}" for node, port in zip(self.nodes, nodes.free_ports(count))}
        self.scrapes, self.begun, self.ended = [], None, threading.Event()
        (self.path / "clocks").mkdir()
        for authority in ("certs", "strangers"):
            self.command("certs", "init", "--dir", authority)
            for node in self.nodes:
                self.command("certs", "node", node.name, "--dir", authority)

    def command(self, *args, check=True):
        return subprocess.run([self.binary, *args], cwd=self.folder, check=check, capture_output=True, timeout=120)

    def order(self, *args, check=True):
        """Runs a command on the first node."""
        return self.command(*args, "--ini", self.ini, "--data", self.nodes[0].data, check=check)

    def configure(self, line):
        pathlib.Path(self.ini).write_text(self.settings + line + "\n")

    def launch(self, node, authority="certs"):
        certs = self.path / authority
        super().launch(node, {
            "QUINTO_METRICS_ADDRESS": self.targets[node], "QUINTO_FAULTS_CLOCK": str(self.path / "clocks"),
            "QUINTO_CLUSTER_TLS_CA": f"{certs}/ca.pem", "QUINTO_CLUSTER_TLS_CERT": f"{certs}/{node.name}.pem",
            "QUINTO_CLUSTER_TLS_KEY": f"{certs}/{node.name}.key"})

    def send(self, method, path, node=None, **more):
        return requests.request(method, (node or self.nodes[0]).url + path, auth=("a", "a"), timeout=60, **more)

    def minutes(self, count):
        """Waits for minutes of the replay."""
        time.sleep(count * 60 / STRETCH)

    def use(self):
        """Writes and reads through the first node that runs."""
        while not self.ended.wait(0.5):
            with contextlib.suppress(requests.RequestException):
                node = next(filter(nodes.Node.running, self.nodes), None)
                self.send("PUT", RECORDS + "/r", node, json={"data": {"at": time.time()}})
                self.send("GET", RECORDS + "/r", node)

    def record(self):
        while not self.ended.wait(self.begun + len(self.scrapes) - time.time()):
            self.scrapes.append({node.name: scrape(address) for node, address in self.targets.items()})

    @contextlib.contextmanager
    def running(self):
        threading.Thread(target=self.receiver.serve_forever, daemon=True).start()
        try:
            self.start(*self.nodes)
            for path in ("/buckets/b", "/buckets/b/collections/c"):
                self.send("PUT", path).raise_for_status()
            self.begun = time.time()
            for work in (self.use, self.record):
                threading.Thread(target=work, daemon=True).start()
            self.minutes(1)
            yield
        except nodes.NodesError as error:
            raise nodes.NodesError("\n".join([str(error), *(node.tail() for node in self.nodes)])) from None
        finally:
            self.ended.set()
            for node in self.nodes:
                node.kill()
            self.receiver.shutdown()

    def fill(self, leave):
        """Fills the disk until so many bytes are free."""
        disk = os.statvfs(self.folder)
        with open(self.path / "filling", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, disk.f_bavail * disk.f_frsize - leave)


def scrape(address):
    """Returns the values of all series, and `up` as Prometheus adds it."""
    try:
        lines = requests.get(f"http://{address}/metrics", timeout=10).text.splitlines()
    except requests.RequestException:
        return {"up": "0"}
    return dict([("up", "1"), *(line.rsplit(" ", 1) for line in lines if line.startswith("kinto_"))])
