"""Approvals and changesets of a large collection, beside Mozilla's plugin on PostgreSQL. It prints a table."""

import argparse
import concurrent.futures
import contextlib
import os
import random
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time

import requests

import servers

SOURCE, DESTINATION, OTHER = (f"/buckets/{bucket}/collections/c" for bucket in ("main-workspace", "main", "other"))
CHANGES, STEP, CONNECTIONS, SECONDS = 1000, 10_000, 4, 5
SETTINGS = {"kinto.includes": "kinto_remote_settings kinto.plugins.history", "kinto.history.exclude_resources": "/buckets/main /buckets/main-preview /buckets/other",
            "multiauth.policies": "basicauth", "kinto.userid_hmac_secret": "bench", "kinto.signer.to_review_enabled": "true", "kinto.batch_max_requests": "500",
            "kinto.storage_max_fetch_size": "100000"}  # or the original would sign only 10,000 records
# Over HTTP, Kinto would take a quarter of an hour for the first records.
FILL = """SET session_replication_role = replica;
INSERT INTO objects (id, parent_id, resource_name, last_modified, data, deleted)
SELECT 'r' || n, parent_id, resource_name, last_modified - n * interval '1 ms', data || jsonb_build_object('host', 'host-' || n || '.example.com'), false
FROM objects, generate_series(1, :records - 1) AS n WHERE id = 'r0';
VACUUM ANALYZE;"""


class Server:
    def __init__(self, url, database=None):
        self.url, self.database = url, database

    def ask(self, user, method, path, body=None):
        answer = requests.request(method, self.url + path, json=body, auth=(user, ""), timeout=600)
        assert answer.ok, answer.text
        return answer.json()

    def propose(self, numbers):
        for at in range(0, len(numbers), 500):
            parts = [{"path": f"{SOURCE}/records/r{n}", "body": {"data": {"host": f"host-{n}.example.com", "hash": random.randbytes(32).hex(), "enabled": True,
                      "details": {"bug": n, "why": "It is on a block list."}}}} for n in numbers[at:at + 500]]
            assert all(part["status"] < 300 for part in self.ask("editor", "POST", "/batch", {"defaults": {"method": "PUT"}, "requests": parts})["responses"])
        self.ask("editor", "PATCH", SOURCE, {"data": {"status": "to-review"}})

    def approve(self):
        begun = time.monotonic()
        self.ask("reviewer", "PATCH", SOURCE, {"data": {"status": "to-sign"}})
        return time.monotonic() - begun

    def repeat(self, request, times, over):
        """Sends a request again and again. A library would take longer than quinto does."""
        host, port = self.url.split("/")[2].split(":")
        with socket.create_connection((host, port), timeout=600) as connection, connection.makefile("rb") as answers:
            while not over.is_set():
                connection.sendall(request.encode())
                status = int(answers.readline().split()[1])
                assert status in (200, 201, 409), status  # Kinto refuses some creates that come at the same time
                head = dict(line.lower().split(b":", 1) for line in iter(answers.readline, b"\r\n"))
                answers.read(int(head[b"content-length"]))
                times += [time.monotonic()] * (status != 409)

    @contextlib.contextmanager
    def load(self, line, rest):
        """Yields a function that returns the answers for each second while its argument runs."""
        times, over = [], threading.Event()

        def rate(meanwhile):
            before, begun = len(times), time.monotonic()
            meanwhile()
            return (len(times) - before) / (time.monotonic() - begun)

        with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
            clients = [pool.submit(self.repeat, f"{line} HTTP/1.1\r\nHost: localhost\r\n{rest}", times, over) for _ in range(CONNECTIONS)]
            try:
                time.sleep(1)
                yield rate
            finally:
                over.set()
            for client in clients:
                client.result()

    def reads(self, path, seconds):
        """Returns the answers for each second: the best of several numbers of connections. Python could not ask often enough."""
        rates = []
        for connections in (CONNECTIONS, 4 * CONNECTIONS):
            report = subprocess.check_output(["wrk", "-t1", f"-c{connections}", f"-d{seconds}", "--timeout=600", self.url + path], text=True)
            print(report, file=sys.stderr)
            if "Non-2xx" not in report and "Socket errors" not in report:
                rates.append(float(report.split("Requests/sec:")[1].split()[0]))
        return max(rates)

    def set_up(self, records):
        for user, path in (("editor", "/buckets/main-workspace"), ("editor", SOURCE), ("other", "/buckets/other"), ("other", OTHER)):
            self.ask(user, "PUT", path)
        self.ask("editor", "PUT", "/buckets/main-workspace/groups/c-reviewers", {"data": {"members": [self.ask("reviewer", "GET", "/")["user"]["id"]]}})
        if self.database:
            self.propose([0])
            self.approve()
            subprocess.run([f"{os.environ['POSTGRES_BIN']}/psql", "-q", "-v", "ON_ERROR_STOP=1", "-v", f"records={records}", self.database], input=FILL, text=True, check=True)
            return
        for first in range(0, records, STEP):
            print(f"{first} records", file=sys.stderr)
            self.propose(range(first, min(first + STEP, records)))
            self.approve()

    def measure(self, records):
        self.set_up(records)
        took, pace = [], []
        for _ in range(3):
            self.propose(random.sample(range(records), CHANGES))
            took.append(self.approve())
            self.propose(random.sample(range(records), CHANGES))
            with self.load(f"POST /v1{OTHER}/records", 'Authorization: Basic b3RoZXI6\r\nContent-Type: application/json\r\nContent-Length: 16\r\n\r\n{"data":{"n":1}}') as rate:
                alone = rate(lambda: time.sleep(1))
                pace.append(rate(self.approve) / alone)
        found = {f"seconds to approve {CHANGES} changes": statistics.median(took), "pace of another user's creates meanwhile": statistics.median(pace)}
        print(found, file=sys.stderr)
        changes = self.ask("editor", "GET", f"{DESTINATION}/changeset?_expected=0")["changes"]
        assert len(changes) == records
        for count in (10, CHANGES, records):  # what is left of a load of large ones would slow down the next
            since = f"&_since={changes[count]['last_modified']}" if count < records else ""
            found[f"changesets of {count} records a second"] = self.reads(f"{DESTINATION}/changeset?_expected=0{since}", SECONDS if since else 4 * SECONDS)
        return found


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", type=int, default=50_000)
    parser.add_argument("--alone", action="store_true", help="without the original")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([os.environ["QUINTO_BIN"], "create-signing-key"], cwd=folder, check=True, capture_output=True)
        settings = SETTINGS | {"kinto.signer.ecdsa.private_key": f"{folder}/settings.pem"}
        with servers.quinto(settings) as url:
            ours = Server(url).measure(options.records)
        if options.alone:
            return print(ours)
        with servers.postgres() as database, servers.kinto(settings | database, os.cpu_count()) as url:
            theirs = Server(url, database["kinto.storage_url"]).measure(options.records)
    print(f"| with {options.records} records | quinto | Kinto | times as good |\n| --- | --- | --- | --- |")
    for name, value in ours.items():
        print(f"| {name} | {value:.2f} | {theirs[name]:.2f} | {(value / theirs[name]) ** (-1 if name.startswith('seconds') else 1):.1f} |")
    return None


if __name__ == "__main__":
    main()
