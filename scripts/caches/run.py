"""Proves that nobody gets another's answer from a shared cache: real nginx and Varnish, all routes.

Both caches are set up as carelessly as they can be. They also keep answers to requests with
credentials, and answers that say nothing about caching. Between them and the node, a second nginx
writes into each answer which request it was made for. An answer that was made for another request
must have been made for an anonymous client, and must equal what the node itself answers.

The two files of docs/how-to/cdn.md get the same test, and must also let everything else pass.
"""

import argparse
import base64
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "harness"))
from nodes import START_SECONDS, STOP_SECONDS, free_ports  # noqa: E402

INI = """[app:main]
includes = kinto.plugins.accounts kinto.plugins.default_bucket kinto.plugins.history kinto.plugins.admin
    kinto.plugins.counters kinto.plugins.prometheus kinto_changes kinto_attachment quinto.people quinto.plugins.push
multiauth.policies = account
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
userid_hmac_secret = a-secret-for-the-test-of-caches
default_bucket_hmac_secret = another-secret-for-the-test-of-caches
account_create_principals = system.Everyone
quinto.cluster_principals = system.Authenticated
quinto.push_subject = mailto:operator@example.org
quinto.app_dir = {folder}/app
quinto.attachments_cache_control = public, s-maxage=600
experimental_permissions_endpoint = true
cors_origins = https://a.example https://b.example
changes.resources = /buckets/public
bucket_cache_expires_seconds = 600
collection_cache_expires_seconds = 600
group_cache_expires_seconds = 600
record_cache_expires_seconds = 600
monitor.changes.record_cache_maximum_expires_seconds = 1
version_prefix_redirect_ttl_seconds = 600
"""

NGINX = """daemon off; master_process off; pid nginx.pid; error_log stderr;
events {{}}
http {{
  access_log off;
  client_body_temp_path t1; proxy_temp_path t2; fastcgi_temp_path t3; uwsgi_temp_path t4; scgi_temp_path t5;
  proxy_cache_path kept keys_zone=kept:8m;
  proxy_http_version 1.1;
  proxy_set_header Host $http_host;
  proxy_set_header Upgrade $http_upgrade;
  proxy_set_header Connection $http_connection;
  include cdn.conf;
  server {{
    listen 127.0.0.1:{marker};
    proxy_buffer_size 16k; proxy_buffers 8 16k;
    location / {{
      proxy_pass http://127.0.0.1:{node};
      proxy_buffering off;
      proxy_pass_header X-Accel-Buffering;
      add_header Made-For $http_asked_by always;
    }}
  }}
  server {{
    listen 127.0.0.1:{nginx};
    location / {{
      proxy_pass http://127.0.0.1:{marker};
      proxy_cache kept;
      proxy_cache_key $http_round$request_uri;
      proxy_cache_valid any 10m;
    }}
  }}
}}
"""

VCL = """vcl 4.1;
backend default {{ .host = "127.0.0.1"; .port = "{marker}"; }}
sub vcl_recv {{
  if (req.http.Upgrade) {{ return (pipe); }}
  return (hash);
}}
sub vcl_pipe {{
  set bereq.http.Upgrade = req.http.Upgrade;
  set bereq.http.Connection = req.http.Connection;
}}
sub vcl_hash {{ hash_data(req.http.Round); }}
"""

CACHES = ("nginx", "varnish", "cdn-nginx", "cdn-varnish")
HOST = "localhost"
ANONYMOUS = {
    "anybody": {},
    "somebody else": {},
    "site a": {"Origin": "https://a.example"},
    "site b": {"Origin": "https://b.example"},
    "a browser": {"Accept": "text/html,*/*", "Accept-Encoding": "gzip"},
    "a client with a copy": {"Quinto-Sync": "1"},
    "another host": {"Host": "admin.localhost"},
    "a stream": {"Accept": "text/event-stream"},
    "a socket": {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ=="},
}
COMPARED = ("Content-Type", "Content-Encoding", "Access-Control-Allow-Origin", "Location", "Next-Page", "Quinto-History")
# What the API document does not list.
MORE_PATHS = ["/", "/index.html", "/main.3f2a9c1d.js", "/a/route", "/v1", "/v2/", "/v1/buckets/", "/v1/nothing", "/v1/admin/", "/v1/__metrics__",
              "/v1/buckets/default", "/v1/buckets/default/collections/c/records", "/v1/buckets/public/collections/c/records?_limit=1",
              "/v1/buckets/monitor/collections/changes/records", "/v1/buckets/monitor/collections/changes/changeset?_expected=0"]
PUBLIC_LIST = "/v1/buckets/public/collections/c/records"


def ask(port, path, headers, method="GET", body=None):
    """Returns the status, the headers and the body of an answer. Of a stream, it reads only the head."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        connection.request(method, path, body, {"Host": HOST, **headers})
        with connection.getresponse() as answer:
            endless = answer.status == 101 or "event-stream" in answer.headers.get("Content-Type", "")
            return answer.status, answer.headers, b"" if endless else answer.read()


def write(port, method, path, user, body):
    status, _, text = ask(port, "/v1" + path, {"Content-Type": "application/json", **user}, method, body if isinstance(body, str) else json.dumps(body))
    assert status < 300, (path, status, text)
    return json.loads(text)


@contextlib.contextmanager
def running(args, folder, port, env=None):
    """Runs a server from when it answers without an error of its own."""
    with tempfile.TemporaryFile() as log:
        process = subprocess.Popen(args, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={**os.environ, **(env or {})})
        try:
            deadline = time.monotonic() + START_SECONDS
            while True:
                with contextlib.suppress(OSError):
                    if ask(port, "/v1/__heartbeat__", {"Round": str(time.time())})[0] == 200:
                        break
                if process.poll() is not None or time.monotonic() > deadline:
                    log.seek(0)
                    sys.exit(f"{args[0]} does not start:\n{log.read().decode()}")
                time.sleep(0.05)
            yield
        finally:
            process.terminate()
            process.wait(STOP_SECONDS)


def fill(port):
    """Creates a private and a public bucket, and one that is public in part. Returns the users and the paths of files."""
    users, files = {}, []
    for name in ("alice", "bob"):
        write(port, "PUT", "/accounts/" + name, {}, {"data": {"password": "a long password of " + name}})
        users[name] = {"Authorization": "Basic " + base64.b64encode(f"{name}:a long password of {name}".encode()).decode()}
    alice, public = users["alice"], {"permissions": {"read": ["system.Everyone"]}}
    users["alice's session"] = {"Authorization": "Bearer " + write(port, "POST", "/sessions", alice, {})["data"]["token"]}
    form = '--x\r\nContent-Disposition: form-data; name="attachment"; filename="a.txt"\r\nContent-Type: text/plain\r\n\r\nwords\r\n--x--\r\n'
    for bucket in ("private", "public", "partly"):
        at = "/buckets/" + bucket
        write(port, "PUT", at, alice, public if bucket == "public" else {})
        for below in ("/groups/g", "/collections/c", "/collections/c/records/other"):
            write(port, "PUT", at + below, alice, {"data": {"text": "words " * 500}})
        write(port, "PUT", at + "/collections/c/records/r", alice, public if bucket == "partly" else {})
        file = write(port, "POST", at + "/collections/c/records/r/attachment", {**alice, "Content-Type": "multipart/form-data; boundary=x"}, form)
        files.append("/v1/attachments/" + file["location"].split("/attachments/")[-1])
    return users, files


def routes(port, user):
    """Returns a path for each GET of the API document, once for each bucket."""
    paths = set()
    for template, methods in json.loads(ask(port, "/v1/__api__", user)[2])["paths"].items():
        for bucket in ("private", "public", "partly") if "get" in methods else ():
            ids = {"buckets": bucket, "collections": "c", "records": "r", "groups": "g", "accounts": "alice"}
            path = re.sub(r"([^/]+)/\{[^}]+\}", lambda found: f"{found[1]}/{ids.get(found[1], 'x')}", template)
            path = re.sub(r"\{[^}]+\}", "1", path)
            paths.add("/v1" + path + {"changeset": "?_expected=0", "search": "?q=words"}.get(path.split("/")[-1], ""))
    return sorted(paths)


def shown(answer):
    """Returns what must be equal in two answers. The token of a page is different each time."""
    status, headers, body = answer
    return status, [headers.get(name, "").split("_token=")[0] for name in COMPARED], body


def check(cache, port, node, paths, users):
    """Asks for each path as each client, in both orders. Returns what is wrong, and the paths that had hits."""
    clients, numbers, wrong, hits = [*users.items(), *ANONYMOUS.items()], itertools.count(), [], set()
    for path, order in itertools.product(paths, (clients, clients[::-1])):
        round_ = f"{time.time_ns()}"
        for name, headers in order:
            asker = f"{name}#{next(numbers)}"
            answer = ask(port, path, {**headers, "Round": round_, "Asked-By": asker})
            made_for = answer[1].get("Made-For", asker)
            if made_for == asker:
                continue
            hits.add(path)
            owner = made_for.split("#")[0]
            if owner in users or shown(answer) != shown(ask(node, path, headers)):
                wrong.append(f"{cache}: {path}: {name} got the answer to {owner}")
    return wrong, hits


def documented(language, ports):
    """Returns a file of the page, with our addresses. Each round gets its own part of the cache."""
    with open(os.path.join(os.path.dirname(__file__), "../../docs/how-to/cdn.md"), encoding="utf-8") as page:
        text = re.search(rf"```{language}\n(.*?)```", page.read(), re.S)[1]
    ours = {"8888": str(ports["marker"]), "10.0.0.11": "127.0.0.1", "listen 80": f"listen 127.0.0.1:{ports['cdn-nginx']}", "/var/cache/nginx/": "",
            "proxy_cache_key ": "proxy_cache_key $http_round", "sub vcl_pipe": "sub vcl_hash { hash_data(req.http.Round); }\nsub vcl_pipe"}
    return re.sub("|".join(ours), lambda found: ours[found[0]], text).replace("{", "{{").replace("}", "}}")


def check_passing(port, user, file):
    """What a cache must not spoil, while it has the public list."""
    etag = ask(port, PUBLIC_LIST, {})[1]["ETag"]
    assert etag.startswith('"') and ask(port, PUBLIC_LIST, {"If-None-Match": etag})[0] == 304, etag
    assert ask(port, PUBLIC_LIST, {}, "HEAD")[1]["Total-Objects"] == "2"
    assert ask(port, file, {"Range": "bytes=1-2"})[::2] == (206, b"or")
    assert ask(port, PUBLIC_LIST + "?_limit=1&not_text=" + "x" * 7800, {})[0] == 200
    assert ask(port, PUBLIC_LIST, ANONYMOUS["a socket"])[0] == 101
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=10)) as connection:
        connection.request("GET", PUBLIC_LIST, headers={"Host": HOST, **ANONYMOUS["a stream"]})
        stream, word = connection.getresponse(), f"through {port}"
        assert any(b"start" in line for line in itertools.islice(stream, 20))
        write(port, "PATCH", PUBLIC_LIST[3:] + "/r", user, {"data": {"word": word}})
        assert any(word.encode() in line for line in itertools.islice(stream, 20))
    for headers in (user, {"Quinto-Max-Staleness": "0"}, {"Quinto-Consistency": "linearizable"}):
        assert word.encode() in ask(port, PUBLIC_LIST, headers)[2], headers
    assert ask(port, PUBLIC_LIST, {})[1]["ETag"] == etag
    assert ask(port, PUBLIC_LIST + "?_expected=1", {})[1]["ETag"] != etag


def check_same_date(port, user):
    """A client that has the first of two changesets with one date must get the second."""
    second, dates = int(time.time() - 60) * 1000, []  # as after a slow write
    collection = f"/buckets/public/collections/slow-{port}"
    for n in (1, 2):
        write(port, "PUT", collection, user, {"data": {"n": n, "last_modified": second + n}})
        headers = {"Round": f"same date {n}"}  # as if the first had expired
        dates.append(ask(port, f"/v1{collection}/changeset?_expected=0", headers)[1]["Last-Modified"])
    assert dates[0] and dates[0] == dates[1], dates
    status, answer, body = ask(port, f"/v1{collection}/changeset?_expected=0", {**headers, "If-Modified-Since": dates[0], "Asked-By": "a client with the first"})
    assert status == 200 and json.loads(body)["metadata"]["n"] == 2, (status, body)
    assert "Made-For" not in answer, "it has not come from the cache"


def check_lock(port, user):
    """Many readers of a new changeset cause one request, although the node makes that wait for its date."""
    collection, readers = "/buckets/public/collections/new", 20

    def made_for(reader):
        status, answer, _ = ask(port, f"/v1{collection}/changeset?_expected={attempt}", {"Asked-By": str(reader)})
        assert status == 200, status
        return answer["Made-For"]

    with concurrent.futures.ThreadPoolExecutor(readers) as pool:
        for attempt in range(1, 4):  # a busy machine can outlast the lock
            time.sleep(1 - time.time() % 1)  # the wait is longest when a second begins
            write(port, "PUT", collection, user, {"data": {"n": attempt}})
            if (requests := len(set(pool.map(made_for, range(readers))))) == 1:
                return
    raise AssertionError(f"{requests} of {readers} readers reach the node")


def check_redirects(port):
    """Firefox asks with quotes after a push. No cache keeps that redirect, so its readers must not take turns."""
    def seconds(_):
        begun = time.monotonic()
        assert ask(port, "/v1/buckets/monitor/collections/changes/changeset?_expected=%221%22", {})[0] == 307
        return time.monotonic() - begun

    with concurrent.futures.ThreadPoolExecutor(100) as pool:  # a busy machine can be slow once
        assert any(max(pool.map(seconds, range(400))) < 1 for _ in range(3)), "readers of a redirect wait for each other"


def check_expired_monitor(port):
    """The node answers the ETag of this list with an empty one. A cache that asked so would give that to all."""
    for _ in range(2):
        body = json.loads(ask(port, "/v1/buckets/monitor/collections/changes/records?_expected=1", {})[2])
        assert body["data"], body
        time.sleep(1.2)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("quinto", "nginx", "varnishd"):
        parser.add_argument("--" + name, required=True, type=os.path.abspath, help="the program")
    programs = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))  # so that the servers end too
    ports = dict(zip(("node", "marker", *CACHES), free_ports(2 + len(CACHES))))
    node, wrong = ports["node"], []
    with tempfile.TemporaryDirectory(prefix="quinto-") as folder, contextlib.ExitStack() as caches:
        os.mkdir(folder + "/app")
        for name, text in {"quinto.ini": INI, "nginx.conf": NGINX, "varnish.vcl": VCL,
                           "cdn.conf": documented("nginx", ports), "cdn-varnish.vcl": documented("vcl", ports),
                           "app/index.html": "<p>page", "app/main.3f2a9c1d.js": "0;" * 2000}.items():
            with open(os.path.join(folder, name), "w", encoding="utf-8") as file:
                file.write(text.format(folder=folder, **ports))
        start = [programs.quinto, "start", "--ini", "quinto.ini", "--data", "data", "--http", f"127.0.0.1:{node}"]

        def check_both(paths, must_hit):
            for cache in CACHES:
                found, hits = check(cache, ports[cache], node, paths, users)
                wrong.extend(found + [f"{cache}: {path} is never kept" for path in must_hit if path not in hits])
                print(f"{cache}: {len(paths)} paths, {len(hits)} with hits, {len(found)} wrong answers", flush=True)

        with running(start, folder, node):
            caches.enter_context(running([programs.nginx, "-p", folder, "-e", "stderr", "-c", "nginx.conf"], folder, ports["nginx"]))
            for cache in ("varnish", "cdn-varnish"):
                caches.enter_context(running([programs.varnishd, "-F", "-j", "none", "-n", f"{folder}/{cache}", "-f", f"{folder}/{cache}.vcl", "-T", "none",
                                              "-a", f"127.0.0.1:{ports[cache]}", "-p", "http_gzip_support=off", "-p", "default_grace=0", "-p", "http_resp_hdr_len=16k",
                                              "-p", "default_keep=60"],  # without it, an expired answer only stays for a moment
                                             folder, ports[cache]))
            users, files = fill(node)
            check_both(routes(node, users["alice"]) + MORE_PATHS + files, [PUBLIC_LIST, "/main.3f2a9c1d.js"])
            for cache in ("cdn-nginx", "cdn-varnish"):
                check_passing(ports[cache], users["alice"], files[1])
                check_same_date(ports[cache], users["alice"])
                check_lock(ports[cache], users["alice"])
                check_redirects(ports[cache])
                check_expired_monitor(ports[cache])
        with running(start, folder, node, {"KINTO_READONLY": "true"}):  # only then may the hello view be kept
            check_both(["/v1/"], ["/v1/"])
    print("\n".join(sorted(set(wrong))) or "nobody got another's answer")
    sys.exit(bool(wrong))


if __name__ == "__main__":
    main()
