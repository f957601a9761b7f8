"""The first lines of the clients' own READMEs, on a server that was just started for the first time."""

import os
import subprocess
import time

import kinto_http
import requests

START_SECONDS = 30


def run(quinto, port, folder, javascript):
    """javascript(url) runs those of kinto.js."""
    url = f"http://localhost:{port}/v1"
    process = subprocess.Popen([quinto, "start", "--data", os.path.join(folder, "first"), "--port", str(port)],
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        end = time.monotonic() + START_SECONDS
        while not answers(url):
            if process.poll() is not None or time.monotonic() > end:
                raise AssertionError("the first start does not come to anything")
            time.sleep(0.05)
        client = kinto_http.Client(server_url=url, auth=("alexis", "p4ssw0rd"))
        records = client.get_records(bucket="default", collection="todos")
        if records != []:
            raise AssertionError(f"records of a new user: {records}")
        client.create_record(bucket="default", collection="todos", data={"title": "Todo"})
        mistyped = requests.get(f"{url}/buckets/default", auth=("alexis", "p4ssword"), timeout=START_SECONDS)
        if mistyped.status_code != 401:
            raise AssertionError(f"with a mistyped password: {mistyped.status_code}")
        javascript(url)
    finally:
        process.terminate()
        process.wait(START_SECONDS)
    return ["the first lines of kinto-http.py's and kinto.js's READMEs, on a first start"]


def answers(url):
    try:
        return requests.get(f"{url}/__heartbeat__", timeout=START_SECONDS).ok
    except requests.ConnectionError:
        return False
