"""Reads two servers completely over HTTP, and compares their data."""

import concurrent.futures
import random

import requests

PAGE = 1000
READERS = 4


def session(auth):
    s = requests.Session()
    s.auth = auth
    s.mount("http://", requests.adapters.HTTPAdapter(pool_maxsize=READERS))
    return s


def whole_list(s, url, path):
    """Returns all objects and tombstones of a list, oldest first, and its ETag."""
    items, query, etag = [], f"?_since=0&_sort=last_modified,id&_limit={PAGE}", None
    while query:
        r = s.get(url + path + query)
        assert r.status_code == 200, (url, path, r.status_code, r.text[:200])
        etag = etag or r.headers["ETag"]
        items += r.json()["data"]
        query = "?" + r.headers["Next-Page"].split("?", 1)[1] if "Next-Page" in r.headers else None
    return items, etag


def same(one, two):
    """Is ==, except that true is not 1."""
    if isinstance(one, dict) and isinstance(two, dict):
        return one.keys() == two.keys() and all(same(one[k], two[k]) for k in one)
    if isinstance(one, list) and isinstance(two, list):
        return len(one) == len(two) and all(map(same, one, two))
    return one == two and isinstance(one, bool) == isinstance(two, bool)


def as_others(old, new, admin, users, skip):
    """Returns the lists in which one of the users sees something else. Who may read the history differs on purpose."""
    paths = [path for path, _, _ in walk(session(admin), old, skip) if not path.endswith("/history")]
    differences = []
    for user in users:
        s = session(user)
        for path in paths:
            one, two = (s.get(f"{url}{path}?_sort=id&_limit=50") for url in (old, new))
            if one.status_code != two.status_code or not same(one.json().get("data"), two.json().get("data")):
                differences.append(f"{path} as {user and user[0]}: {one.text[:200]} and {two.text[:200]}")
    return differences


def walk(s, url, skip=None):
    """Yields each list of a server: its path, its content and its ETag."""
    todo = ["/accounts", "/buckets"]
    while todo:
        path = todo.pop(0)
        if path == skip:
            continue
        items, etag = whole_list(s, url, path)
        yield path, items, etag
        for i in items:
            if i.get("deleted"):
                continue
            if path == "/buckets":
                todo += [f"{path}/{i['id']}/{kind}" for kind in ("groups", "collections", "history")]
            elif path.endswith("/collections"):
                todo.append(f"{path}/{i['id']}/records")


def compare(old, new, auth, most):
    """Returns the differences, and how many lists and objects were read. In each list, the permissions of at most `most` objects are compared."""
    a, b, differences, objects = session(auth), session(auth), [], []
    lists = count = 0
    for path, one, etag1 in walk(a, old):
        two, etag2 = whole_list(b, new, path)
        lists, count = lists + 1, count + len(one)
        if path == "/accounts":  # Kinto has a timestamp for each account, but quinto has one for all
            etag2 = etag1
        if etag1 != etag2:
            differences.append(f"{path}: ETag {etag1} and {etag2}")
        if not same(one, two):
            here = {i["id"]: i for i in two}
            differences += [f"{path}/{i['id']}: {str(i)[:200]} and {str(here.get(i['id']))[:200]}" for i in one if not same(here.get(i["id"]), i)][:5]
            differences.append(f"{path}: {len(one)} and {len(two)} objects, or the order differs")
        if path.endswith("/history"):
            continue  # entries have no URL
        live = [i["id"] for i in one if not i.get("deleted")]
        objects += [f"{path}/{i}" for i in (live if len(live) <= most else random.sample(live, most))]

    def both(path):
        one, two = a.get(old + path), b.get(new + path)
        sides = []
        for r in (one, two):
            body = r.json()
            for principals in (body.get("permissions") or {}).values():
                principals.sort()
            sides.append((r.status_code, body, r.headers.get("ETag")))
        return None if sides[0] == sides[1] else f"{path}: {str(sides[0])[:300]} and {str(sides[1])[:300]}"

    with concurrent.futures.ThreadPoolExecutor(READERS) as pool:
        differences += [d for d in pool.map(both, objects) if d]
    return differences, lists, count, len(objects)
