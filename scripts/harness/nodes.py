"""Three quinto processes on this machine that are one service."""

import contextlib
import os
import random
import signal
import socket
import subprocess
import sys
import tempfile
import time

import requests

# Below the ports of outgoing connections, so that a port stays free until its node starts.
PORTS = range(12_000, 31_000)
START_SECONDS = 90  # of three nodes on a slow machine
STOP_SECONDS = 60
LOG_TAIL_LINES = 25

# Settings of tests in which anybody with a name and a password can create buckets.
OPEN_TO_ALL = ["kinto.userid_hmac_secret = live", "multiauth.policies = basicauth", "kinto.bucket_create_principals = system.Authenticated",
               "quinto.cluster_status_principals = system.Everyone"]

given = set()  # ports that free_ports has returned; they may not be in use yet


class NodesError(Exception):
    """The nodes do not do what they must, so the test cannot go on."""


def free_ports(count):
    """Returns ports that are free for TCP and UDP. It returns no port twice."""
    found = []
    for port in random.sample([port for port in PORTS if port not in given], 20 * count):
        try:
            with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
                tcp.bind(("127.0.0.1", port))
                udp.bind(("127.0.0.1", port))
        except OSError:
            continue
        found.append(port)
        if len(found) == count:
            given.update(found)
            return found
    raise NodesError(f"no {count} free ports")


class Node:
    """One process. http is HOST:PORT, and url is its API."""

    def __init__(self, name, folder, replica=False):
        self.name, self.replica = name, replica
        self.http, self.cluster, self.gossip = (f"127.0.0.1:{port}" for port in free_ports(3))
        self.url = f"http://{self.http}/v1"
        self.data = os.path.join(folder, name)
        self.log = os.path.join(folder, name + ".log")
        self.process = None

    def running(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        """Ends the process like a power cut: it cannot clean up."""
        if self.running():
            self.process.kill()
            self.process.wait(STOP_SECONDS)

    def tail(self):
        with open(self.log, encoding="utf-8", errors="replace") as log:
            return "".join(log.readlines()[-LOG_TAIL_LINES:])


class Cluster:
    """Three nodes with the same settings."""

    def __init__(self, binary, folder, settings):
        self.binary, self.folder = os.path.abspath(binary), folder
        self.ini = os.path.join(folder, "quinto.ini")
        with open(self.ini, "w", encoding="utf-8") as ini:
            ini.write("\n".join(["[server:main]", "host = 127.0.0.1", "[app:main]", "use = egg:kinto", *settings, ""]))
        self.nodes = [Node(name, folder) for name in ("n1", "n2", "n3")]

    def launch(self, node, environment=None):
        """Starts a node, and does not wait."""
        others = ",".join(n.gossip for n in self.nodes if n is not node)
        args = [self.binary, "start", "--ini", self.ini, "--data", node.data, "--name", node.name, "--http", node.http,
                "--cluster", node.cluster, "--gossip", node.gossip, "--join", others]
        args += ["--replica"] if node.replica else ["--expect", str(sum(not n.replica for n in self.nodes))]
        with open(node.log, "ab") as log:
            # In a session of its own, so that Ctrl-C only reaches this program.
            node.process = subprocess.Popen(args, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
                                            env={**os.environ, **(environment or {})})

    def start(self, *nodes):
        """Starts nodes, and waits until each of them answers a read that the leader has to confirm."""
        for node in nodes:
            self.launch(node)
        deadline = time.monotonic() + START_SECONDS
        for node in nodes:
            while not self.ready(node):
                if not node.running() or time.monotonic() > deadline:
                    raise NodesError(f"{node.name} is not ready")
                time.sleep(0.02)

    def add_replica(self):
        self.nodes.append(Node("replica", self.folder, replica=True))
        self.start(self.nodes[-1])

    @staticmethod
    def ready(node):
        try:
            return requests.head(node.url + "/buckets/ready", auth=("ready", "ready"), timeout=2).status_code < 500
        except requests.RequestException:
            return False

    def leader(self):
        """Returns the running node that leads. During an election, it waits."""
        deadline = time.monotonic() + START_SECONDS
        while time.monotonic() < deadline:
            for node in filter(Node.running, self.nodes):
                with contextlib.suppress(requests.RequestException):
                    name = requests.get(node.url + "/__cluster__", timeout=START_SECONDS).json().get("leader")
                    for other in self.nodes:
                        if other.name == name and other.running():
                            return other
            time.sleep(0.05)
        raise NodesError(f"no leader within {START_SECONDS} s")

    def stop(self):
        """Ends all nodes that run, as an operator does."""
        running = list(filter(Node.running, self.nodes))
        for node in running:
            node.process.send_signal(signal.SIGTERM)
        codes = {node.name: node.process.wait(STOP_SECONDS) for node in running}
        if any(codes.values()):
            raise NodesError(f"exit codes after SIGTERM: {codes}")


@contextlib.contextmanager
def serving(binary, settings):
    """Runs three nodes in a folder of their own. After an error, it prints the ends of their logs."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))  # so that the nodes end too
    with tempfile.TemporaryDirectory(prefix="quinto-") as folder:
        cluster = Cluster(binary, folder, settings)
        try:
            cluster.start(*cluster.nodes)
            yield cluster
        except Exception:
            for node in cluster.nodes:
                if node.process:
                    print(f"--- {node.name}\n{node.tail()}", file=sys.stderr)
            raise
        finally:
            for node in cluster.nodes:
                node.kill()
