"""Mozilla's own tests, from the checkout in $REMOTE_SETTINGS, on quinto."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile

import servers
from autograph import Autograph
from nodes import free_ports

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


def browser():
    """The tests of a whole server and of kinto-admin's review screens, with config/local.ini as it is."""
    autograph, port = Autograph("kintodev"), free_ports(1)[0]
    url = f"http://127.0.0.1:{port}/v1"
    with tempfile.TemporaryDirectory() as folder:
        os.mkdir(f"{folder}/mail")
        shutil.copytree(f"{CHECKOUT}/browser-tests", f"{folder}/tests")
        addresses = {"KINTO_SIGNER_AUTOGRAPH_SERVER_URL": autograph.url, "KINTO_SIGNER_AUTOGRAPH_HAWK_SECRET": autograph.secret,
                     "KINTO_ATTACHMENT_EXTRA_BASE_URL": f"{url}/attachments", "KINTO_SLACK_DEBUG_DIR": f"{folder}/slack",
                     "KINTO_ADMIN_ASSETS_PATH": os.environ["KINTO_ADMIN"]}
        command = [os.environ["QUINTO_BIN"], "start", "--ini", f"{CHECKOUT}/config/local.ini", "--port", str(port)]
        with servers.running(command, folder, lambda: servers.answers(url), env={**os.environ, **addresses}):
            return subprocess.call([*PYTEST, "-p", "mozilla", "--tb=short", f"--server={url}", f"--mail-dir={folder}/mail", f"--slack-dir={folder}/slack"],
                                   cwd=f"{folder}/tests") == 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tests", choices=("unit", "browser"))
    sys.exit(not globals()[parser.parse_args().tests]())
