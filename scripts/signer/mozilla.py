"""Mozilla's own tests, from the checkout in $REMOTE_SETTINGS, on quinto."""

import argparse
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile

import nodes
import servers
from autograph import Autograph

CHECKOUT = os.environ["REMOTE_SETTINGS"]
PYTEST = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-W", "ignore", "-o", "addopts="]


def passing(server):
    with tempfile.NamedTemporaryFile("r") as passed:
        subprocess.call([*PYTEST, "-p", "over_http", "--tb=no", "-rN", "tests"], cwd=f"{CHECKOUT}/kinto-remote-settings",
                        env={**os.environ, "SERVER": server, "PASSED": passed.name})
        return set(passed.read().splitlines())


def unit():
    """quinto has to pass each test that the original passes over HTTP."""
    ours, theirs = passing("quinto"), passing("kinto")
    for name in sorted(theirs - ours):
        print("FAILED", name)
    print(f"quinto passes {len(ours & theirs)} of the {len(theirs)} tests that the original passes over HTTP")
    return len(theirs) > 0 and theirs <= ours


def pytest_collection_modifyitems(config):
    """This file is also a plugin of pytest, which makes Playwright use the installed Chromium."""
    from playwright.sync_api import BrowserType  # pylint: disable=import-outside-toplevel

    launch = BrowserType.launch
    BrowserType.launch = lambda self, **options: launch(self, **options, executable_path=os.environ["CHROMIUM"])


@contextlib.contextmanager
def whole_server():
    """Yields three nodes with config/local.ini as it is, which are not started, and the command of the tests."""
    autograph = Autograph("kintodev")
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        three = nodes.Cluster(os.environ["QUINTO_BIN"], folder, [])
        three.ini, url = f"{CHECKOUT}/config/local.ini", three.nodes[0].url
        os.mkdir("mail")
        shutil.copytree(f"{CHECKOUT}/browser-tests", "tests")
        os.environ |= {"KINTO_SIGNER_AUTOGRAPH_SERVER_URL": autograph.url, "KINTO_SIGNER_AUTOGRAPH_HAWK_SECRET": autograph.secret,
                       "KINTO_ATTACHMENT_EXTRA_BASE_URL": f"{url}/attachments", "KINTO_SLACK_DEBUG_DIR": f"{folder}/slack",
                       "KINTO_ADMIN_ASSETS_PATH": os.environ["KINTO_ADMIN"]}
        try:
            yield three, [*PYTEST, "-p", "mozilla", "--tb=short", f"--server={url}", f"--mail-dir={folder}/mail", f"--slack-dir={folder}/slack"]
        finally:
            for node in three.nodes:
                node.kill()


def browser():
    """The tests of a whole server and of kinto-admin's review screens, on one node that is started as Kinto is."""
    with whole_server() as (three, tests):
        node = three.nodes[0]
        with servers.running([three.binary, "start", "--ini", three.ini, "--port", node.http.split(":")[1]], ".", lambda: servers.answers(node.url)):
            return subprocess.call(tests, cwd="tests") == 0


def cluster():
    """The same tests on three nodes. When the first has passed, the leader is killed, and stays away."""
    os.environ |= {"KINTO_STORAGE_BACKEND": "", "QUINTO_CLUSTER_STATUS_PRINCIPALS": "system.Everyone"}
    with whole_server() as (three, tests):
        three.start(*three.nodes)
        if three.leader() is three.nodes[0]:  # which the tests talk to
            three.nodes[0].kill()
            three.leader()
            three.start(three.nodes[0])
        with subprocess.Popen(tests, cwd="tests", stdout=subprocess.PIPE, text=True) as running:
            first = running.stdout.read(1)
            three.leader().kill()
            print(first + running.stdout.read())
        return running.returncode == 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tests", choices=("unit", "browser", "cluster"))
    sys.exit(not globals()[parser.parse_args().tests]())
