"""Pages of tests in a Chromium without a window: they are driven by nothing but themselves, and post
what they show to the test's own HTTP server."""

import contextlib
import os
import signal
import subprocess

FLAGS = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--remote-debugging-port=0"]


@contextlib.contextmanager
def showing(program, url, folder):
    """A browser that has seen nothing yet, with url open; its profile and its log lie in folder."""
    with open(os.path.join(folder, "browser.log"), "wb") as log:
        browser = subprocess.Popen([program, *FLAGS, f"--user-data-dir={os.path.join(folder, 'browser')}", url],
                                   stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    try:
        yield
    finally:
        os.killpg(browser.pid, signal.SIGKILL)  # its own session: the program is a wrapper, and has children
        browser.wait()
