"""One quinto, or Kinto with Mozilla's plugins on PostgreSQL, for as long as a block lasts."""

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import requests

from nodes import START_SECONDS, STOP_SECONDS, free_ports

BIN = os.path.dirname(sys.executable)
BACKENDS = ("storage", "permission", "cache")


@contextlib.contextmanager
def running(command, folder, ready, end=signal.SIGKILL, **options):
    with tempfile.TemporaryFile("w+") as log, subprocess.Popen(command, cwd=folder, stdout=log, stderr=log, start_new_session=True, **options) as process:
        try:
            deadline = time.monotonic() + START_SECONDS
            while not ready():
                if process.poll() is not None or time.monotonic() > deadline:
                    log.seek(0)
                    raise RuntimeError(f"{command[0]} does not start: {log.read()[-2000:]}")
                time.sleep(0.02)
            yield
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, end)
            process.wait(STOP_SECONDS)


def answers(url):
    with contextlib.suppress(requests.ConnectionError):
        return requests.get(url + "/", timeout=START_SECONDS).ok
    return False


def write_ini(folder, settings):
    lines = [f"{name} = {value}".replace("%", "%%").replace("\n", "\n  ") for name, value in {**settings, "use": "egg:kinto"}.items()]
    with open(f"{folder}/server.ini", "w", encoding="utf-8") as file:
        file.write("\n".join(["[app:main]", *lines, ""]))
    return file.name


@contextlib.contextmanager
def quinto(settings):
    """Yields the URL."""
    with tempfile.TemporaryDirectory() as folder:
        address = f"127.0.0.1:{free_ports(1)[0]}"
        command = [os.environ["QUINTO_BIN"], "start", "--ini", write_ini(folder, settings), "--data", "data", "--http", address]
        with running(command, folder, lambda: answers(f"http://{address}/v1")):
            yield f"http://{address}/v1"


@contextlib.contextmanager
def postgres():
    """Yields the settings for Kinto. The server has its defaults, so it syncs the disk as quinto does."""
    programs, user = os.environ["POSTGRES_BIN"], "postgres" if os.getuid() == 0 else None
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:  # the path of a socket must be short
        shutil.chown(folder, user or os.getuid())
        subprocess.run([f"{programs}/initdb", "-D", "data", "-U", "postgres", "--encoding=UTF8", "--locale=C"], cwd=folder, user=user, check=True, capture_output=True)
        with running([f"{programs}/postgres", "-D", "data", "-h", "", "-k", folder, "-c", "timezone=UTC"], folder,
                     lambda: subprocess.call([f"{programs}/pg_isready", "-qh", folder]) == 0, signal.SIGINT, user=user):
            settings = {f"kinto.{part}_backend": f"kinto.core.{part}.postgresql" for part in BACKENDS}
            settings |= {f"kinto.{part}_url": f"postgresql://postgres@/postgres?host={folder}" for part in BACKENDS}
            subprocess.run([f"{BIN}/kinto", "migrate", "--ini", write_ini(folder, settings)], check=True, capture_output=True)
            yield settings


@contextlib.contextmanager
def kinto(settings, workers=1):
    """Yields the URL. It runs in Granian, as at Mozilla."""
    with tempfile.TemporaryDirectory() as folder:
        with open(f"{folder}/app.py", "w", encoding="utf-8") as file:
            file.write(f"import kinto\napp = kinto.main({{}}, **{settings!r})\n")
        port = free_ports(1)[0]
        command = [f"{BIN}/granian", "--interface", "wsgi", "--port", str(port), "--workers", str(workers), "--blocking-threads", "4", "app:app"]
        with running(command, folder, lambda: answers(f"http://127.0.0.1:{port}/v1")):
            yield f"http://127.0.0.1:{port}/v1"
