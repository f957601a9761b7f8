"""Changes Kinto between imports, in each way that leaves no tombstone or no new time."""

import json
import re
import time

import requests

import compare
import seed
import servers

BULK = "/buckets/big/collections/bulk/records"
PUBLIC = {"permissions": {"read": ["system.Everyone"]}}
CAROL = ("carol", "singer")


def ask(url, method, path, body=None):
    r = requests.request(method, url + path, json=body, auth=seed.ADMIN)
    assert r.status_code in (200, 201), (method, path, r.status_code, r.text)


def fill(url, bucket, record="old"):
    for path in ("", "/groups/g-" + record, "/collections/c", "/collections/c/records/" + record):
        ask(url, "PUT", f"/buckets/{bucket}{path}", {"data": {"members": ["account:bob"]}, **PUBLIC})


def before(run):
    """Adds to Kinto what is deleted after the first import."""
    for bucket in ("deleted", "remade", "purged", "inner"):
        fill(run.old, bucket)
    for collection in ("deleted", "remade"):
        ask(run.old, "PUT", "/buckets/inner/collections/" + collection)
        ask(run.old, "PUT", f"/buckets/inner/collections/{collection}/records/old", PUBLIC)
        ask(run.old, "PUT", f"/buckets/inner/collections/{collection}/records/twin", {"data": {"v": 1, "last_modified": 5000}})
    ask(run.old, "PUT", "/buckets/inner/collections/remade/records/earlier")
    ask(run.old, "PUT", "/buckets/inner/collections/c/records/shared", {"permissions": {"read": ["account:erased"]}})
    ask(run.old, "PATCH", BULK + "/bulk-501", {"permissions": {"read": ["account:erased"]}})
    for name in ("carol", "dave"):
        ask(run.old, "PUT", "/accounts/" + name, {"data": {"password": CAROL[1]}})


def read(out):
    """Returns how many items an import has sent to the node."""
    return sum(map(int, re.search(r"(\d+) written, (\d+) unchanged", out).groups()))


def http(run, *more):
    buckets = " ".join("--bucket " + b for b in ("deleted", "remade", "purged", "inner"))
    command = f"quinto import --ini quinto.ini --data web {buckets} --from {run.old} --auth {json.dumps(':'.join(seed.ADMIN))} "
    return servers.shell(command + " ".join(more), run.folder, run.env, check=False)


def exported(run, data):
    """Returns the objects and tombstones of the buckets that http imports."""
    _, out = servers.shell(f"quinto export -q --ini quinto.ini --data {data}", run.folder, run.env)
    wanted = re.compile(r'{"path":"/buckets/(deleted|remade|purged|inner)["/]')
    return [line for line in out.splitlines() if wanted.match(line) and '"list":true' not in line and "/history" not in line.split(",")[0]]


def further(run, what, most):
    """Imports again. It may read `most` items."""
    begun = time.monotonic()
    code, out = run.step("import", check=False)
    run.proofs.figure(f"a further import {what}", f"{time.monotonic() - begun:.1f} s")
    good = code == 0 and " 0 differ" in out and read(out) <= most
    run.proofs.check(good, f"it ends well, and reads at most {most} items" + ("" if good else "\n" + out))
    return out


def usual(run):
    for n in (1, 777):
        ask(run.old, "PATCH", f"{BULK}/bulk-{n}", {"data": {"changed": True}})
    ask(run.old, "PATCH", BULK + "/bulk-2", PUBLIC)
    ask(run.old, "DELETE", BULK + "/bulk-3")
    ask(run.old, "PUT", BULK + "/later")
    further(run, "after five writes", 20)


def deletions(run):
    old = run.old
    for path in ("/buckets/purged", "/accounts/dave", BULK + "/bulk-301"):
        ask(old, "DELETE", path)
    run.pg.sql("kinto", "DELETE FROM objects WHERE deleted AND id IN ('purged', 'dave', 'bulk-301', 'bulk-310')")
    for path in ("deleted", "remade", "inner/collections/deleted", "inner/collections/remade", "inner/groups/g-old"):
        ask(old, "DELETE", "/buckets/" + path)
    ask(old, "DELETE", "/accounts/carol")
    fill(old, "remade", "new")
    ask(old, "PUT", "/buckets/inner/collections/remade")
    ask(old, "PUT", "/buckets/inner/collections/remade/records/twin", {"data": {"v": 2, "last_modified": 5000}})
    ask(old, "PUT", "/buckets/inner/collections/remade/records/earlier", {"data": {"last_modified": 4000}})
    ask(old, "PUT", BULK + "/backdated", {"data": {"last_modified": 1000}})
    # As DELETE /__user_data__ does. The last entry belongs to no object.
    run.pg.sql("kinto", f"""DELETE FROM access_control_entries WHERE principal = 'account:erased';
        INSERT INTO access_control_entries VALUES ('{BULK}/nothing', 'read', 'account:bob')""")
    for _ in compare.walk(compare.session(seed.ADMIN), old, skip=BULK):  # gives the new lists their timestamps
        pass
    _, out = run.step("dry run")
    kept = requests.get(run.url + "/buckets/deleted/collections/c/records/old").status_code
    run.proofs.check("would delete, as in the source: /buckets/deleted\n" in out and kept == 200, "a dry run says what would be deleted")
    out = further(run, "after deletions, purges and changes in the past", 500)
    names = ("/buckets/deleted", "/buckets/purged", "/accounts/carol", "/accounts/dave", "/buckets/remade/groups/g-old", "1 of /buckets/remade/collections/c/records")
    run.proofs.check(all(f"deleted, as in the source: {name}\n" in out for name in names), "and names what it deletes")
    left = [line for line in exported(run, "data") if "/records/old" in line]
    run.proofs.check(len(left) == 1 and "/inner/collections/c/" in left[0], "no record of a deleted bucket or collection is left")
    run.proofs.check("user" not in requests.get(run.url + "/", auth=CAROL).json(), "a deleted account cannot sign in")
    for record in ("bulk-2", "bulk-501"):
        one, two = (requests.get(f"{u}{BULK}/{record}", auth=seed.ADMIN).json()["permissions"].get("read") for u in (old, run.url))
        run.proofs.check(one == two, f"{record} has its new permissions")


def all_ways(run):
    further(run, "without a change", 0)
    usual(run)
    http(run)
    deletions(run)
    code, out = http(run)
    run.proofs.check(code == 0 and "add --full" in out, "over HTTP a further import skips unchanged objects, and says what it cannot see")
    differ = set(exported(run, "web")) ^ set(exported(run, "data"))
    run.proofs.check(len(differ) == 2 and all("/records/shared" in line for line in differ), "all else is as from PostgreSQL")
    code, out = http(run, "--full")
    run.proofs.check(code == 0 and exported(run, "web") == exported(run, "data"), "and with --full that too")
