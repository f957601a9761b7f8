"""Runs every block of code in pages of the documentation, in order, and compares what it prints.

All blocks ```sh of a page run in one shell, in a folder of its own that has bin/quinto. A command
that starts a server gets a terminal of its own, and the next block waits until the server is ready.
A block with a name (```ini quinto.ini) becomes that file; a program runs if its output follows.
Each page has addresses of its own within 127.0.0.0/8, which takes Linux.

A block ```text is what the block before it prints; … stands for anything in a line, or for any
lines. In a block ```console, words with a digit may differ, and lines that begin with $ are
commands. A block without output has to succeed, and curl fails at a 4xx.

Comments say what a reader does without a command, and what cannot run here:

    <!-- first: backup.md -->    the page goes on where that one ends
    <!-- run: stop n3 -->        a command that the page does not show: shell.sh has more of them
    <!-- not run: reason -->     the next block does not run
    <!-- anew: reason -->        what follows begins in an empty folder, with nothing running
"""

import argparse
import concurrent.futures
import contextlib
import difflib
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.normpath(os.path.join(HERE, "..", ".."))
BLOCK_SECONDS = 240
PAGES_AT_ONCE = 4
PART = re.compile(r"^( *)```(\S*)(?: (\S+))?\n(.*?)^ *```$|<!-- (first|run|not run|anew): (.*?) -->", re.M | re.S)
SERVER = re.compile(r"((?:ssh \S+ )?\S*\bquinto start\b|make (?:run|cluster)\b)")
OUTPUT = ("text", "console")
PROGRAMS = {"js": "node", "python": "python"}
# A drawing has no language. scripts/harness/proxies.py runs the proxies, and scripts/caches the caches.
ELSEWHERE = ("not run", "", "json", "nginx", "haproxy", "caddyfile", "vcl")
SECRET = "c2VjcmV0" * 4  # in commands and settings, for …
MARK = "--- end of block ---"


class Page:
    """A folder with everything a reader has, free addresses, and a shell."""

    def __init__(self, path, network, folder, env):
        self.path, self.network, self.folder, self.env = path, network, folder, env
        self.ran = self.compared = self.skipped = 0
        self.begin()

    def begin(self):
        """Fills the empty folder, and starts a shell in it."""
        folder, env = self.folder, self.env
        for name in ("scripts", "tmp"):
            os.mkdir(os.path.join(folder, name))
        os.symlink(os.path.dirname(env["QUINTO_BIN"]), os.path.join(folder, "bin"))
        os.symlink(os.path.join(ROOT, "clients"), os.path.join(folder, "clients"))
        for name in ("Makefile", "scripts/cluster"):
            with open(os.path.join(ROOT, name), encoding="utf-8") as file:
                self.write(name, self.localise(file.read()))
            shutil.copymode(os.path.join(ROOT, name), os.path.join(folder, name))
        self.write(".curlrc", "fail-with-body\nsilent\n")
        self.shell = subprocess.Popen(["bash"], cwd=folder, env={**env, "HERE": folder, "CURL_HOME": folder, "TMPDIR": os.path.join(folder, "tmp")},
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        with open(os.path.join(HERE, "shell.sh"), encoding="utf-8") as file:
            self.run(file.read())

    def write(self, name, text, mode="w"):
        with open(os.path.join(self.folder, name), mode, encoding="utf-8") as file:
            file.write(text)

    def localise(self, text):
        """The same text with this page's own addresses and temporary files."""
        text = re.sub(r"--port (\d+)", r"--http 127.0.0.1:\1", text).replace("/tmp/", f"{self.folder}/tmp/")
        return text.replace("localhost:", "127.0.0.1:").replace("127.0.0.1", f"127.{self.network}.0.1").replace("10.0.0.", f"127.{self.network}.1.")

    def parts(self, path):
        """Blocks and comments in order: kind, name, text."""
        with open(path, encoding="utf-8") as page:
            for _, kind, name, body, comment, words in PART.findall(page.read()):
                if comment == "first":
                    yield from self.parts(os.path.join(os.path.dirname(path), words))
                else:
                    text = self.localise(textwrap.dedent(body) or words)
                    if kind == "console" and text.startswith("$ "):
                        for command, output in re.findall(r"^\$ (.*\n)((?:(?!\$ ).*\n)*)", text, re.M):
                            yield from [("sh", "", command)] + [("console", "", output)] * (output != "")
                    else:
                        yield comment or kind, name, text if kind in OUTPUT else text.replace("…", SECRET)

    def run(self, code):
        """Returns what the code prints, and what failed."""
        self.write(".block", code)
        self.shell.stdin.write(f". $HERE/.block </dev/null; settle; echo; echo '{MARK}' $failed; failed=\n")
        self.shell.stdin.flush()
        late = threading.Timer(BLOCK_SECONDS, end, [self.folder])
        late.start()
        lines = []
        for line in self.shell.stdout:
            if line.startswith(MARK):
                late.cancel()
                return "".join(lines), line[len(MARK):].strip()
            lines.append(line)
        late.cancel()
        return "".join(lines), f"the shell ended, or {BLOCK_SECONDS} s were over"

    def check(self):
        """Runs the page up to the first problem, and returns that."""
        parts, got = list(self.parts(self.path)), ""
        for i, (kind, name, body) in enumerate(parts):
            shown, failed = i + 1 < len(parts) and parts[i + 1][0] in OUTPUT, ""
            if i and parts[i - 1][0] == "not run" or kind in OUTPUT and got is None:
                self.skipped, got = self.skipped + (kind not in OUTPUT), None
            elif kind in OUTPUT:
                self.compared += 1
                if not equal(got, body, kind == "console"):
                    return "\n".join([parts[i - 1][2], *difflib.unified_diff(body.splitlines(), got.strip().splitlines(), "the page", "what was printed", lineterm="")])
            elif kind == "anew":
                end(self.folder)
                shutil.rmtree(self.folder)
                os.mkdir(self.folder, 0o700)
                self.begin()
            elif kind == "ini" or name and not shown:
                self.write(name or "added.ini", body, "w" if name else "a")
            elif kind in ("sh", "run", *PROGRAMS):
                if kind in PROGRAMS:
                    # Without a name, a program continues the one in the blocks before it.
                    name = name or f"page.{kind}"
                    self.write(name, body, "a")
                    body = f"{PROGRAMS[kind]} {name}"
                got, failed = self.run(SERVER.sub(r"terminal \1", body))
                self.ran += kind != "run"
            elif kind not in ELSEWHERE:
                failed = f"a block of {kind}, which nothing runs and no comment explains"
            if failed and not shown:
                return "\n".join([body.strip(), (got or "").strip(), failed])
        return ""


def equal(got, want, loosely):
    def lines(text):
        return [re.sub(r"\S*\d\S*", "0", " ".join(line.split())) if loosely else line.rstrip() for line in text.strip().splitlines()]

    pattern = "\n".join("(?s:.*)" if line == "…" else re.escape(line).replace("…", ".*") for line in lines(want))
    return re.fullmatch(pattern, "\n".join(lines(got))) is not None


def end(folder):
    """Kills all processes whose working folder is in this folder."""
    found = True
    while found:
        found = False
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{pid}/cwd").startswith(folder):
                    found = True
                    os.kill(int(pid), signal.SIGKILL)
        time.sleep(0.05)


def run(path, network, env):
    begun = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="quinto-page-") as folder:
        try:
            page = Page(path, network, folder, env)
            wrong = page.check()
        finally:
            end(folder)
    if wrong or page.ran or page.skipped:
        print(f"  {'FAILED' if wrong else 'ok    '} {path}: {page.ran} blocks run, {page.compared} outputs compared, {page.skipped} not run "
              f"({time.monotonic() - begun:.1f} s){wrong and chr(10) + wrong}", flush=True)
    return wrong == "", page.ran, page.skipped


def main():
    flags = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    flags.add_argument("--quinto", required=True)
    flags.add_argument("--node-path", required=True)
    flags.add_argument("pages", nargs="+")
    args = flags.parse_args()
    env = {**os.environ, "QUINTO_BIN": os.path.abspath(args.quinto), "NODE_PATH": args.node_path,
           "PATH": os.pathsep.join([os.path.dirname(sys.executable), os.path.dirname(os.path.abspath(args.quinto)), os.environ["PATH"]])}
    with concurrent.futures.ThreadPoolExecutor(PAGES_AT_ONCE) as pool:
        results = list(pool.map(lambda page, network: run(page, network, env), args.pages, random.sample(range(1, 255), len(args.pages))))
    good, ran, skipped = (sum(column) for column in zip(*results))
    print(f"docs: {good} pages passed, {len(results) - good} failed; {ran} blocks run, {skipped} not run")
    return 0 if good == len(results) else 1


if __name__ == "__main__":
    sys.exit(main())
