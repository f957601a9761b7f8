"""Editors, reviewers and readers work through three voters and a replica while leaders are killed.

Each changeset that is served has to verify with Mozilla's libraries, and each of a destination has to be
exactly what a reviewer has seen before he approved. Records have random Unicode. One collection is signed
with a local key, and one by Autograph. It does not cut the network, and has no files."""

import argparse
import asyncio
import collections
import concurrent.futures
import contextlib
import copy
import json
import os
import random
import sys
import tempfile
import threading
import time

import aiohttp
import autograph_utils
import canonicaljson
import requests

import nodes
from autograph import Autograph

IDS = ("local", "remote")
SOURCE = "/buckets/main-workspace/collections/"
CODE_POINTS = [(0, 0x80), (0x5C, 0x5D), (0x7F, 0x800), (0x800, 0xD800), (0xE000, 0x10000), (0x10000, 0x110000)]


def any_text():
    return "".join(chr(random.randrange(*random.choice(CODE_POINTS))) for _ in range(random.randrange(6)))


def any_value(depth=3):
    kinds = [any_text, lambda: random.randrange(-2**63, 2**64) >> random.choice((0, 60)), lambda: random.choice((None, True, False))]
    if depth:
        kinds += [lambda: [any_value(depth - 1) for _ in range(random.randrange(4))],
                  lambda: {any_text(): any_value(depth - 1) for _ in range(random.randrange(6))}] * 2
    return random.choice(kinds)()


def content(changeset):
    return json.dumps([changeset["metadata"]["id"], {r["id"]: {**r, "last_modified": 0} for r in changeset["changes"]}], sort_keys=True)


class Run:
    def __init__(self, urls):
        self.urls, self.over = urls, threading.Event()
        self.served, self.reviewed, self.counts = set(), set(), collections.Counter()

    def ask(self, user, method, path, body=None, headers=None):
        """Returns the answer of any node, or None if the outcome is unknown."""
        with contextlib.suppress(requests.RequestException):
            answer = requests.request(method, random.choice(self.urls) + path, json=body, headers=headers, auth=user and (user, ""), timeout=30)
            assert answer.status_code < 500 or answer.status_code == 503, answer.text
            return None if answer.status_code == 503 else answer
        return None

    def set_up(self):
        members = {"members": [self.ask("reviewer", "GET", "/").json()["user"]["id"]]}
        assert self.ask("editor", "PUT", "/buckets/main-workspace")
        for one in IDS:
            assert self.ask("editor", "PUT", SOURCE + one)
            assert self.ask("editor", "PUT", f"/buckets/main-workspace/groups/{one}-reviewers", {"data": members})
            self.reviewed.add(json.dumps([one, {}]))

    def edit(self, source):
        for _ in range(random.randrange(3)):
            method = random.choice(("PUT", "PUT", "DELETE"))
            self.counts["edits"] += bool(self.ask("editor", method, f"{source}/records/r{random.randrange(12)}", {"data": {"v": any_value()}}))
        status = random.choice(["to-review"] * 5 + ["to-rollback", "to-resign", "to-sign"])
        self.ask("editor", "PATCH", source, {"data": {"status": status}})
        time.sleep(random.random() / 10)

    def review(self, source):
        seen = self.ask("reviewer", "GET", f"{source}/changeset?_expected=0")
        if not seen or seen.json()["metadata"]["status"] != "to-review":
            return
        approval = {"method": "PATCH", "path": source, "body": {"data": {"status": "to-sign"}}, "headers": {"If-Match": f'"{seen.json()["metadata"]["last_modified"]}"'}}
        smuggled = {"method": "PUT", "path": f"{source}/records/r0", "body": {"data": {"v": any_text()}}}
        answer = self.ask("reviewer", "POST", "/batch", {"requests": [approval, smuggled][:random.choice((1, 2))]})
        if answer is None or answer.ok and answer.json()["responses"][0]["status"] == 200:
            self.counts["approvals" if answer else "unknown"] += 1
            self.reviewed.add(content(seen.json()))

    def read(self, source):
        path = source.replace("-workspace", random.choice(("", "", "-preview")))
        if answer := self.ask(None, "GET", f"{path}/changeset?_expected=0", headers={"Quinto-Consistency": random.choice(("stale", "linearizable"))}):
            self.served.add(answer.text)
            self.counts["reads at the replica" if answer.url.startswith(self.urls[-1]) else "reads at voters"] += 1

    def repeat(self, work):
        while not self.over.wait(0.005):
            work(SOURCE + random.choice(IDS))


async def faults_in(changesets, reviewed, autograph):
    found = []
    async with aiohttp.ClientSession() as session:
        verifier = autograph_utils.SignatureVerifier(session, autograph_utils.MemoryCache(), autograph.root_hash)
        for one in changesets:
            metadata = one["metadata"]
            payload = canonicaljson.dumps({"data": sorted(one["changes"], key=lambda r: r["id"]), "last_modified": str(one["timestamp"])})
            try:
                await verifier.verify(payload.encode(), metadata["signature"]["signature"], autograph.url)
            except autograph_utils.BadSignature:
                found.append(("signature", one))
            if metadata["bucket"] == "main" and content(one) not in reviewed:
                found.append(("unreviewed", one))
            if metadata["last_modified"] < one["timestamp"]:
                found.append(("old metadata", one))
    return found


def planted(served, reviewed):
    """Returns a changeset with each kind of fault."""
    right = next(one for one in served if one["metadata"]["bucket"] == "main")
    draft = next(one for one in served if content(one) not in reviewed)
    wrong = [copy.deepcopy(one) for one in (right, draft, right)]
    wrong[0]["timestamp"] -= 1
    wrong[1]["metadata"]["bucket"] = "main"
    wrong[2]["metadata"]["last_modified"] = 0
    return wrong


def work(cluster, kills):
    run = Run([node.url for node in cluster.nodes])
    run.set_up()
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        workers = [pool.submit(run.repeat, one) for one in (run.edit, run.review, run.read) * 2]
        try:
            for _ in range(kills):
                time.sleep(2 + random.random())
                leader = cluster.leader()
                leader.kill()
                cluster.leader()
                cluster.start(leader)
        finally:
            run.over.set()
        for worker in workers:
            worker.result()
    return run


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kills", type=int, default=4)
    kills, autograph = parser.parse_args().kills, Autograph("quinto")
    with tempfile.NamedTemporaryFile(buffering=0) as key:
        key.write(autograph.private_pem)
        settings = [*nodes.OPEN_TO_ALL, "includes = kinto_remote_settings kinto.plugins.history", "signer.to_review_enabled = true",
                    "quinto.signer_renew_seconds = 1", f"signer.ecdsa.private_key = {key.name}",
                    "signer.main-workspace.remote.signer_backend = kinto_remote_settings.signer.backends.autograph",
                    f"signer.autograph.server_url = {autograph.url}", "signer.autograph.hawk_id = quinto", f"signer.autograph.hawk_secret = {autograph.secret}"]
        with nodes.serving(os.environ["QUINTO_BIN"], settings) as cluster:
            cluster.add_replica()
            run = work(cluster, kills)
    served = [json.loads(text) for text in run.served]
    found = asyncio.run(faults_in(served, run.reviewed, autograph))
    print(f"{kills} leaders killed, {dict(run.counts)}, {len(served)} different changesets: {len(found)} faults", *found[:3])
    kinds = [kind for kind, _ in asyncio.run(faults_in(planted(served, run.reviewed), run.reviewed, autograph))]
    assert kinds == ["signature", "unreviewed", "old metadata"], f"of the planted faults, these are found: {kinds}"
    assert run.counts["approvals"] and run.counts["reads at the replica"], "too little has happened"
    return bool(found)


if __name__ == "__main__":
    sys.exit(main())
