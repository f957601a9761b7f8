"""The official clients, set up to go on while nodes are killed."""

import json
import os
import subprocess
import uuid

import kinto_http.session
import requests.adapters
import urllib3

DEVICE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "device.cjs")
RETRY_SECONDS = 0.1
RETRIES = 600
END_SECONDS = 600


class Session(kinto_http.session.Session):
    """For kinto_http.Client(session=…). The client itself repeats a request that fails. Here each request
    has an Idempotency-Key, so the server does it once."""

    def __init__(self, url, auth, pause=RETRY_SECONDS):
        super().__init__(server_url=url, auth=auth, retry=RETRIES, retry_after=pause)
        # The client never repeats a download.
        self._downloads = requests.adapters.HTTPAdapter(max_retries=urllib3.Retry(
            RETRIES, status_forcelist=(502, 503), backoff_factor=pause, backoff_max=pause, respect_retry_after_header=False))

    @property
    def _session(self):
        session = super()._session
        session.mount(f"{self.server_url}/attachments/", self._downloads)
        return session

    def request(self, method, endpoint, *args, headers=None, **kwargs):
        headers = {**(headers or {}), "Idempotency-Key": str(uuid.uuid4())}
        if "files" in kwargs:  # the client would repeat the request with a file that it has read to its end
            kwargs["files"] = [(field, (name, file.read(), kind)) for field, (name, file, kind) in kwargs["files"]]
        return super().request(method, endpoint, *args, headers=headers, **kwargs)


class Device:
    """Runs device.cjs."""

    def __init__(self, node_path, url, auth, bucket, collection, *writes):
        command = ["node", DEVICE, url, ":".join(auth), bucket, collection, *writes]
        self.process = subprocess.Popen(command, env={**os.environ, "NODE_PATH": node_path}, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def end(self):
        """Lets the device sync for the last time, and returns what it prints."""
        printed, _ = self.process.communicate(timeout=END_SECONDS)
        if self.process.returncode != 0:
            raise AssertionError(f"device.cjs: exit code {self.process.returncode}")
        return json.loads(printed)
