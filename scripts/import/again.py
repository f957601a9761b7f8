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
LONG = "/buckets/inner/collections/long"
GROUP = "/buckets/blog/groups/club"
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
    ask(run.old, "PUT", "/buckets/inner/collections/c/records/shared")
    # Over HTTP, only the end of such a list is read again.
    ask(run.old, "PUT", LONG)
    ask(run.old, "PUT", LONG + "/records/shared", {"data": {"last_modified": 1000}})
    run.pg.sql("kinto", f"""INSERT INTO objects (id, parent_id, resource_name, last_modified, data, deleted)
        SELECT 'r' || n, '{LONG}', 'record', from_epoch(2000 + n), '{{}}', false FROM generate_series(1, 550) AS n;
        INSERT INTO access_control_entries SELECT '{LONG}/records/r' || n, 'write', 'account:admin' FROM generate_series(1, 550) AS n""")
    # By SQL, because Kinto cannot erase a user whom its history names.
    for path in ("/buckets/inner/collections/c/records/shared", LONG + "/records/shared", BULK + "/bulk-501"):
        run.pg.sql("kinto", f"INSERT INTO access_control_entries VALUES ('{path}', 'read', 'account:erased')")
    ask(run.old, "PUT", GROUP, {"data": {"members": ["account:erased", "account:bob"]}})
    requests.put(run.old + "/accounts/erased", json={"data": {"password": "forget me"}}).raise_for_status()
    for name in ("carol", "dave"):
        ask(run.old, "PUT", "/accounts/" + name, {"data": {"password": CAROL[1]}})


def read(out):
    """Returns how many items an import has sent to the node."""
    return sum(map(int, re.search(r"(\d+) written, (\d+) unchanged", out).groups()))


def http(run, *more):
    buckets = " ".join("--bucket " + b for b in ("deleted", "remade", "inner"))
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
    run.proofs.metric(f"a further import {what}", f"{time.monotonic() - begun:.1f} s")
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
    ask(old, "DELETE", "/__user_data__/account:erased")
    run.pg.sql("kinto", f"INSERT INTO access_control_entries VALUES ('{BULK}/nothing', 'read', 'account:bob')")  # of no object
    for _ in compare.walk(compare.session(seed.ADMIN), old, skip=BULK):  # gives the new lists their timestamps
        pass
    _, out = run.step("dry run")
    kept = requests.get(run.url + "/buckets/deleted/collections/c/records/old").status_code
    run.proofs.check("would delete, as in the source: /buckets/deleted\n" in out and kept == 200, "a dry run says what would be deleted")
    out = further(run, "after deletions, purges and changes in the past", 600)
    names = ("/buckets/deleted", "/buckets/purged", "/accounts/carol", "/accounts/dave", "/buckets/remade/groups/g-old", "1 of /buckets/remade/collections/c/records")
    run.proofs.check(all(f"deleted, as in the source: {name}\n" in out for name in names), "and names what it deletes")
    left = [line for line in exported(run, "data") if "/records/old" in line]
    run.proofs.check(len(left) == 1 and "/inner/collections/c/" in left[0], "no record of a deleted bucket or collection is left")
    run.proofs.check("user" not in requests.get(run.url + "/", auth=CAROL).json(), "a deleted account cannot sign in")
    for record in ("bulk-2", "bulk-501"):
        one, two = (requests.get(f"{u}{BULK}/{record}", auth=seed.ADMIN).json()["permissions"].get("read") for u in (old, run.url))
        run.proofs.check(one == two, f"{record} has its new permissions")
    one, two = (requests.get(u + GROUP, auth=seed.ADMIN).json()["data"]["members"] for u in (old, run.url))
    run.proofs.check("account:erased" in one and two == ["account:bob"] and f"members of {GROUP}" in out,
                     "an erased user, whom Kinto still shows in a group, is no member")
    ask(old, "PATCH", GROUP, {"data": {"members": two}})
    run.step("import")


def all_ways(run):
    further(run, "without a change", 0)
    usual(run)
    http(run, "--bucket purged")
    deletions(run)
    code, out = http(run, "--bucket purged")
    run.proofs.check(code == 0 and exported(run, "web") == exported(run, "data"), "over HTTP a further import gives the same, also after the erasure")
    ask(run.old, "DELETE", LONG + "/records/r2")
    ask(run.old, "PATCH", LONG + "/records/r1", {"data": {"changed": True}})
    run.step("import")
    code, out = http(run)
    same = exported(run, "web") == exported(run, "data")
    good = code == 0 and same and "in 1 long lists" in out and read(out) < 50
    run.proofs.check(good, "and reads only the end of a long list" + ("" if good else "\n" + out))
    run.pg.sql("kinto", "DELETE FROM objects WHERE deleted AND id = 'r2'")
    run.step("import")
    code, out = http(run)
    run.proofs.check(code == 0 and exported(run, "web") == exported(run, "data"), "unless its tombstones were purged")
    hidden(run)


def hidden(run):
    """Kinto shows no permissions to a writer of the bucket, and takes a wrong password for none."""
    path = "/buckets/inner/collections/c/records/of-bob"
    ask(run.old, "PATCH", "/buckets/inner/collections/c", {"permissions": {"record:create": ["account:bob"]}})
    requests.put(run.old + path, auth=seed.BOB).raise_for_status()
    code, out = http(run)
    run.proofs.check(code == 1 and f"refused {path}: the server shows its permissions only" in out, "a record whose permissions are hidden is refused")
    code, out = http(run, "--auth admin:mistyped")
    run.proofs.check(code == 1 and "the password is wrong" in out, "a wrong password deletes nothing")
    ask(run.old, "DELETE", path)
    run.step("import")
