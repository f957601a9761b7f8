"""nginx, HAProxy and Caddy as docs/how-to/behind-a-proxy.md sets them up, in front of three nodes,
and with compression of JSON, as people have it."""

import os
import re
import socket
import subprocess
import time

import requests

START_SECONDS = 20
PAGE = os.path.join(os.path.dirname(__file__), "..", "..", "docs", "how-to", "behind-a-proxy.md")

# What stands around the block of the page.
AROUND = {
    "nginx": """daemon off;
user root;
pid FOLDER/nginx.pid;
error_log stderr;
events {}
http {
  access_log off;
  client_body_temp_path FOLDER/body;
  proxy_temp_path FOLDER/proxy;
  fastcgi_temp_path FOLDER/fastcgi;
  uwsgi_temp_path FOLDER/uwsgi;
  scgi_temp_path FOLDER/scgi;
  gzip on;
  gzip_proxied any;
  gzip_types application/json;
  BLOCK
}
""",
    "haproxy": """BLOCK
  compression algo gzip
  compression type application/json
""",
    "caddy": """{
  admin off
  auto_https off
}
BLOCK
""",
}


def settings(name, port, nodes, folder):
    with open(PAGE, encoding="utf-8") as page:
        block = re.search(rf"^```{name}\w*\n(.*?)^```$", page.read(), re.M | re.S)[1]
    here = {f"10.0.0.1{i}:8888": node for i, node in enumerate(nodes, 1)}
    here |= {"listen 80;": f"listen 127.0.0.1:{port};", "bind :80": f"bind 127.0.0.1:{port}", ":80 {": f"http://127.0.0.1:{port} {{\n  encode gzip"}
    text = AROUND[name].replace("BLOCK", block).replace("FOLDER", folder)
    for old, new in here.items():
        text = text.replace(old, new)
    return text


class Proxy:
    """A running proxy; nodes are HOST:PORT."""

    def __init__(self, programs, name, port, nodes, folder):
        self.url = f"http://127.0.0.1:{port}/v1"
        path = os.path.join(folder, f"{name}.conf")
        with open(path, "w", encoding="utf-8") as file:
            file.write(settings(name, port, nodes, folder))
        program = os.path.join(programs, name)
        command = {"nginx": [program, "-p", folder, "-c", path], "haproxy": [program, "-db", "-f", path],
                   "caddy": [program, "run", "--adapter", "caddyfile", "--config", path]}[name]
        quiet = subprocess.DEVNULL if name == "caddy" else None  # it tells all that it does
        self._process = subprocess.Popen(command, stderr=quiet, env={**os.environ, "HOME": folder})  # pylint: disable=consider-using-with
        end = time.monotonic() + START_SECONDS
        while True:
            try:
                socket.create_connection(("127.0.0.1", port), timeout=1).close()
                return
            except OSError:
                if self._process.poll() is not None or time.monotonic() > end:
                    self.stop()
                    raise
                time.sleep(0.05)

    def stop(self):
        self._process.terminate()
        self._process.wait(START_SECONDS)


def run(programs, name, port, nodes, folder, auth, synchronise):
    """synchronise(url, bucket) is the part of kinto.js and tus-js-client."""
    proxy = Proxy(programs, name, port, nodes, folder)
    try:
        synchronise(proxy.url, name)
        for asked in ("gzip", "zstd"):
            answer = requests.get(f"{proxy.url}/buckets/{name}/collections/deleted/records", auth=auth, headers={"Accept-Encoding": asked}, timeout=START_SECONDS)
            etag, encoding = answer.headers["ETag"], answer.headers.get("Content-Encoding")
            if not etag.startswith('"') or encoding != asked:
                raise AssertionError(f"ETag {etag}, Content-Encoding {encoding}")
        again = requests.get(answer.url, auth=auth, headers={"If-None-Match": f"W/{etag}"}, timeout=START_SECONDS)
        if again.status_code != 304:
            raise AssertionError(f"a weak tag in If-None-Match: {again.status_code}")
    finally:
        proxy.stop()
    return [f"{name}, which compresses: kinto.js in a browser hears of deleted records, ETags stay strong, and uploads resume"]
