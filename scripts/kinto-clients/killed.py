"""The official clients go on while leaders are killed, and webhooks tell what they wrote."""

import asyncio
import concurrent.futures
import itertools
import threading
import time

import kinto_http
import requests

from proxy import RoundRobin
import python
from python import must
from steady import Device, Session

BUCKET = "devices"
NOTES = f"/buckets/{BUCKET}/collections/notes"
KILLS = 2
PAUSE_SECONDS = 0.3
DELIVERY_SECONDS = 60


def scenarios(url, stopping):
    """Runs kinto-http.py through its interface again and again. Returns how often."""
    client = python.Awaitable(kinto_http.Client(session=Session(url, python.AUTH), bucket="none"))
    user = client.client.server_info()["user"]["id"]
    rounds = 0
    while not stopping.is_set():
        asyncio.run(python.scenario(client, user, f"killed-{rounds}"))
        rounds += 1
    return rounds


class Lossy(RoundRobin):
    """Of three requests in a row, it loses the first, and the answer to the second."""

    def __init__(self, port, addresses):
        self._losses = itertools.cycle(("request", "answer", None))
        super().__init__(port, addresses)

    def ask(self, request, body):
        lost = next(self._losses)
        answer = None if lost == "request" else super().ask(request, body)
        if lost:
            raise ConnectionResetError
        return answer


def every_request(port, addresses):
    """A kill only meets the request that is on its way. This does to each request what a kill can do."""
    proxy = Lossy(port, addresses)
    try:
        client = python.Awaitable(kinto_http.Client(session=Session(proxy.url, python.AUTH, pause=0.01), bucket="none"))
        asyncio.run(python.scenario(client, client.client.server_info()["user"]["id"], "lossy"))
    finally:
        proxy.stop()
    yield "kinto-http.py: its whole interface while each request is lost once, and then its answer"


def run(cluster, url, auth, node_path, receiver):
    """receiver gets the webhooks of NOTES."""
    for path in (f"/buckets/{BUCKET}", NOTES):
        requests.put(url + path, auth=auth, timeout=DELIVERY_SECONDS).raise_for_status()
    writer, reader = (Device(node_path, url, auth, BUCKET, "notes", *writes) for writes in (["writes"], []))
    stopping, dead = threading.Event(), None
    with concurrent.futures.ThreadPoolExecutor() as pool:
        rounds = pool.submit(scenarios, url, stopping)
        try:
            for _ in range(KILLS):
                time.sleep(PAUSE_SECONDS)
                if dead:
                    cluster.start(dead)
                dead = cluster.leader()
                dead.kill()
                cluster.leader()  # waits for another one
        finally:
            stopping.set()
    yield f"kinto-http.py: its whole interface while {KILLS} leaders are killed (rounds: {rounds.result()})"

    wrote, read = writer.end(), reader.end()
    there = {r["id"]: r["last_modified"] for r in kinto_http.Client(session=Session(url, auth)).get_records(bucket=BUCKET, collection="notes")}
    must(wrote["records"] == there, f"the first device has {wrote}, the server {there}")
    must(read["records"] == there and read["created"] == len(there) and read["updated"] == 0, f"the second device has {read}, the server {there}")
    yield f"kinto.js: {len(there)} records written offline meanwhile are there once, and on another device; {wrote['failed'] + read['failed']} syncs failed"

    want = {(f"{NOTES}/records/{name}", stamp) for name, stamp in there.items()}
    deadline = time.monotonic() + DELIVERY_SECONDS
    while receiver.changes() != want and time.monotonic() < deadline:
        time.sleep(0.05)
    must(receiver.changes() == want, f"webhooks: missing {want - receiver.changes()}, unknown {receiver.changes() - want}")
    yield f"webhooks: the libraries of PyPI and npm verify all {receiver.verify(node_path)} messages, which tell of just these records"
