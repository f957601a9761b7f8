"""kinto.js as its users have it: in a page of another site, with the browser's own IndexedDB."""

import http.server
import os
import sys
import tempfile
import threading
import urllib.parse

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "harness"))

import chromium  # noqa: E402

WAIT_SECONDS = 60


def run(program, node_path, page, folder, **query):
    """Opens a page of this folder with kinto.js beside it, and raises what it reports as its fault."""
    files = {f"/{page}": os.path.join(HERE, page), "/kinto.js": os.path.join(node_path, "kinto", "dist", "kinto.js")}
    faults, done = [], threading.Event()

    class Handler(http.server.SimpleHTTPRequestHandler):
        def translate_path(self, path):
            return files.get(urllib.parse.urlsplit(path).path, os.devnull + "/none")

        def do_POST(self):  # noqa: N802 (the name is the library's)
            faults.append(self.rfile.read(int(self.headers.get("Content-Length") or 0)).decode())
            self.send_response(204)
            self.end_headers()
            done.set()

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}/{page}?{urllib.parse.urlencode(query)}"
    try:
        with chromium.showing(program, url, tempfile.mkdtemp(dir=folder)):
            if not done.wait(WAIT_SECONDS):
                raise AssertionError(f"{page} says nothing for {WAIT_SECONDS} s")
    finally:
        server.shutdown()
        server.server_close()
    if faults[0]:
        raise AssertionError(f"{page}: {faults[0]}")
