"""What the tests of the Compose file and of the chart share. scripts/deployment/run starts them."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import threading
import time
import uuid

import requests

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = pathlib.Path(os.environ["WORK"])
IMAGE = next(ROOT.glob("dist/*.image.tar"))
VERSION = IMAGE.name.split("_")[1]
AUTH = ("admin", "a long password")
RECORDS = "/buckets/default/collections/written/records"
COMMAND_SECONDS = 600
WAIT_SECONDS = 240
MAX_WRITES = 5000


def sh(command, stdin="", refused=None):
    """Returns what the command prints. It must succeed, or fail with the text `refused`."""
    done = subprocess.run(["bash", "-eo", "pipefail", "-c", command], cwd=WORK, input=stdin, text=True, capture_output=True,
                          timeout=COMMAND_SECONDS, check=False)
    right = done.returncode != 0 and refused in done.stderr if refused else done.returncode == 0
    assert right, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout.strip()


def daemon(command):
    """Starts a program that runs until the test ends."""
    words = command.split()
    with open(WORK / f"{os.path.basename(words[0])}.log", "ab") as log:
        subprocess.Popen(words, cwd=WORK, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def write(name, content):
    path = WORK / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))


def until(condition):
    """Repeats the call until it succeeds with a true value."""
    end = time.monotonic() + WAIT_SECONDS
    while time.monotonic() < end:
        with contextlib.suppress(AssertionError, OSError):
            if condition():
                return
        time.sleep(0.5)
    assert condition()


def block(page, heading, language="sh"):
    """Returns the first block below a heading of a how-to page, with the password that a reader types."""
    section = (ROOT / "docs/how-to" / page).read_text().split(f"\n## {heading}\n")[1]
    return re.search(rf"^```{language}.*?\n(.*?)^```", section, re.M | re.S)[1].replace("-u admin", f"-u admin -p '{AUTH[1]}'")


def show(text):
    print(text, flush=True)
    with open(os.environ["SHOWN"], "a", encoding="utf-8") as page:
        print(text, file=page)


def start_containerd():
    # Without restrict_oom_score_adj it needs a right that root lacks in many sandboxes.
    write("containerd.toml", f"""version = 2
root = "{WORK}/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{bin_dir = "{os.environ['CONTAINERS']}/usr/lib/cni", conf_dir = "{WORK}/cni"}}
""")
    daemon("containerd --config containerd.toml")
    until(lambda: sh("ctr version"))


@contextlib.contextmanager
def explained(command):
    """After a failure, prints the ends of all logs, and what the command says."""
    try:
        yield
    except Exception:
        print(sh(f"tail -n 5 *.log | cut -c -300; ({command}) 2>&1 || true"))
        raise


class Writer:
    """Writes while something happens, and then looks for all writes that were ever acknowledged."""

    HEAD = ("\nOne client writes all the time, without retries. After each row, every acknowledged write is there, and all nodes have the same hash.\n\n"
            "| what happens | until all are ready | writes | failed | longest time without a write |\n| --- | --- | --- | --- | --- |")

    def __init__(self, url, whole):
        """whole() waits for all nodes, and compares them."""
        self.url, self.whole, self.acknowledged, self.statuses = url, whole, set(), set()

    def put(self):
        name = uuid.uuid4().hex
        with contextlib.suppress(OSError):
            answer = requests.put(f"{self.url}{RECORDS}/{name}", auth=AUTH, timeout=10)
            self.statuses.add(answer.status_code)
            if answer.ok:
                self.acknowledged.add(name)
                return True
        return False

    def check(self):
        until(self.put)
        found = requests.get(self.url + RECORDS, auth=AUTH, timeout=30).json()["data"]
        lost = self.acknowledged - {record["id"] for record in found}
        assert not lost, f"{len(lost)} writes are lost"

    @contextlib.contextmanager
    def during(self, what, may_fail=False):
        until(self.put)
        self.statuses.clear()
        good, failed, enough = [time.monotonic()], [], threading.Event()

        def work():
            for _ in range(MAX_WRITES):
                (good if self.put() else failed).append(time.monotonic())
                if enough.wait(0.2):
                    return

        thread = threading.Thread(target=work, daemon=True)
        thread.start()
        yield
        self.whole()
        took = time.monotonic() - good[0]
        enough.set()
        thread.join()
        until(self.put)
        gap = max(after - before for before, after in zip(good, [*good[1:], time.monotonic()]))
        self.check()
        show(f"| {what} | {took:.0f} s | {len(good) - 1 + len(failed)} | {len(failed)} | {gap:.1f} s |")
        assert may_fail or not failed
        assert all(status // 100 != 4 for status in self.statuses), f"a client would not try again: {self.statuses}"
