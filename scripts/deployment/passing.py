"""What must pass through each proxy of docs/how-to/behind-a-proxy.md."""

import concurrent.futures
import json
import os
import socket
import ssl
import sys
import time
import urllib.parse

import requests

from common import AUTH, ROOT, WORK, show

sys.path.append(str(ROOT / "scripts/harness"))
import proxies  # noqa: E402

PORTS = {"nginx": 8001, "haproxy": 8002, "caddy": 8003}
SLOW_SECONDS = 70  # most timeouts are a minute by default
READ_SECONDS = 25
SILENT_SECONDS = 20
PATIENCE_SECONDS = 45
PIECE = os.urandom(512 << 10)


def start_proxy(name, nodes):
    return proxies.Proxy(os.environ["PROXIES"], name, PORTS[name], nodes, str(WORK))


def call(method, url, **more):
    answer = requests.request(method, url, auth=AUTH, timeout=READ_SECONDS, **more)
    assert answer.ok, f"{method} {url}: {answer.status_code} {answer.text}"
    return answer


def hear_after_silence(events, records):
    """events has one message at a time. A proxy that holds them back causes a timeout."""
    end = time.monotonic() + SLOW_SECONDS
    assert any(time.monotonic() > end for _ in events), f"{records}: the stream has ended"
    call("PUT", records + "/awaited")
    assert any(b"awaited" in event for event, _ in zip(events, range(20))), f"{records}: no change"


def stream(url, path):
    with call("GET", url + path, headers={"Accept": "text/event-stream"}, stream=True) as answer:
        hear_after_silence(answer.iter_lines(chunk_size=1), url + path)


def live(url, path):
    """A WebSocket client (RFC 6455) for short messages."""
    to = urllib.parse.urlsplit(url)
    connection = socket.create_connection((to.hostname, to.port or 443), READ_SECONDS)
    if to.scheme == "https":
        connection = ssl.create_default_context(cafile=os.environ["REQUESTS_CA_BUNDLE"]).wrap_socket(connection, server_hostname=to.hostname)
    text, ping, pong = 0x81, 0x89, 0x8A

    def send(kind, payload):
        connection.sendall(bytes([kind, 0x80 | len(payload), 0, 0, 0, 0]) + payload)

    def messages(reader):
        while head := reader.read(2):
            payload = reader.read(int.from_bytes(reader.read(2)) if head[1] == 126 else head[1])
            if head[0] == ping:
                send(pong, payload)
            yield payload

    with connection, connection.makefile("rb") as reader:
        login = call("GET", url + path).request.headers["Authorization"]
        connection.sendall(f"GET /v1/live HTTP/1.1\r\nHost: {to.netloc}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                     "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n".encode())
        assert b" 101 " in reader.readline() and b"\r\n" in reader, f"{url}: no WebSocket"
        for message in ({"authorization": login}, {"n": 1, "get": path}):
            send(text, json.dumps(message).encode())
        hear_after_silence(messages(reader), url + path)


def upload(url, path):
    def form():
        yield b'--boundary\r\nContent-Disposition: form-data; name="attachment"; filename="large.txt"\r\n\r\n'
        for _ in range(SLOW_SECONDS):
            time.sleep(1)
            yield PIECE
        yield b"\r\n--boundary--\r\n"

    made = call("POST", f"{url}{path}/file/attachment", data=form(), headers={"Content-Type": "multipart/form-data; boundary=boundary"})
    location = made.json()["location"].split("/attachments/")[-1]
    assert call("GET", f"{url}/attachments/{location}").content == PIECE * SLOW_SECONDS


def batch(url, path):
    call("POST", url + "/batch", json={"requests": [{"method": "POST", "path": path, "body": {"data": {"text": "a" * 500_000}}}] * 6})
    answer = call("GET", url + path, headers={"Accept-Encoding": "gzip"})
    assert len(answer.json()["data"]) == 6 and answer.headers["ETag"][0] == '"' and answer.headers["Content-Encoding"] == "gzip", url


def timed_read(url):
    began = time.monotonic()
    try:
        good = requests.get(url + "/buckets/passing", auth=AUTH, timeout=PATIENCE_SECONDS).ok
    except OSError:
        good = False
    return good, time.monotonic() - began


def check(urls, silence):
    """urls has the API by the name of its proxy. silence() makes a follower drop all packets."""
    with concurrent.futures.ThreadPoolExecutor(200) as pool:
        jobs = []
        for name, url in urls.items():
            call("PUT", url + "/buckets/passing")
            for test in (stream, live, upload, batch):
                collection = f"/buckets/passing/collections/{name}-{test.__name__}"
                call("PUT", url + collection)
                jobs.append(pool.submit(test, url, collection + "/records"))
        for job in jobs:
            job.result()
        show(f"\n## Proxies\n\nThrough each proxy, Server-Sent Events and `/v1/live` bring a change after {SLOW_SECONDS} s without one. "
             f"An upload of {len(PIECE) * SLOW_SECONDS >> 20} MiB that takes as long comes back the same. A batch of 3 MB passes, and a compressed list has a strong ETag.\n\n"
             f"Then a follower drops all packets, and clients read for {SILENT_SECONDS} s. They give up after {PATIENCE_SECONDS} s.\n\n"
             "| proxy | reads | failed | slower than 1 s | slowest |\n| --- | --- | --- | --- | --- |")
        silence()
        reads = {name: [] for name in urls}
        for _ in range(SILENT_SECONDS * 5):
            for name, url in urls.items():
                reads[name].append(pool.submit(timed_read, url))
            time.sleep(0.2)
        for name, jobs in reads.items():
            good, took = zip(*(job.result() for job in jobs))
            show(f"| {name} | {len(good)} | {good.count(False)} | {sum(t > 1 for t in took)} | {max(took):.1f} s |")
            assert all(good[-15:]), f"{name} still uses the silent node"
