"""The official clients, unmodified, on three nodes behind a round robin: see scripts/kinto-clients/run."""

import argparse
import concurrent.futures
import contextlib
import json
import logging
import os
import subprocess
import sys
import tempfile
import time

import requests
from ruamel.yaml import YAML

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "harness"))

import killed  # noqa: E402
import nodes  # noqa: E402
import openid  # noqa: E402
import page  # noqa: E402
import proxies  # noqa: E402
from proxy import RoundRobin  # noqa: E402
import python  # noqa: E402
import readme  # noqa: E402
from webhooks import Receiver  # noqa: E402
import wizard  # noqa: E402

LIMIT_SECONDS = 120
STEPS_AT_ONCE = 2
AUTH = ("clients", "secret")

SETTINGS = [
    "kinto.project_name = clients",
    "kinto.userid_hmac_secret = a secret of these clients",
    "kinto.includes = kinto.plugins.default_bucket kinto.plugins.history kinto.plugins.accounts kinto.plugins.openid kinto.plugins.admin kinto_attachment",
    "kinto.default_bucket_hmac_secret = another",
    "kinto.experimental_permissions_endpoint = true",
    f"kinto.multiauth.policies = account basicauth {' '.join(openid.POLICIES)}",
    "kinto.multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy",
    "kinto.multiauth.policy.basicauth.use = kinto.core.authentication.BasicAuthAuthenticationPolicy",
    "kinto.account_create_principals = system.Everyone",
    "quinto.accounts_as_kinto = true",
    "quinto.cluster_status_principals = system.Everyone",
]


def javascript(script, url, node_path, bucket, *more):
    command = ["node", os.path.join(HERE, script), url, ":".join(AUTH), bucket, *more]
    done = subprocess.run(command, env={**os.environ, "NODE_PATH": node_path}, capture_output=True, text=True, timeout=LIMIT_SECONDS, check=False)
    if done.returncode != 0:
        raise AssertionError(f"{script}: {done.stderr[-3000:]}")
    return done.stdout and json.loads(done.stdout)["methods"]


def offline(url, node_path):
    for path in ("/buckets/offline", "/buckets/offline/collections/notes", "/buckets/offline/collections/dump"):
        requests.put(url + path, auth=AUTH, timeout=LIMIT_SECONDS).raise_for_status()
    return [f"kinto.js: all {javascript('offline.cjs', url, node_path, 'offline')} methods of its collections"]


def admin(url, node_path, browser):
    javascript("admin.cjs", url, node_path, "admin", browser)
    return ["kinto-admin: attaches a picture, shows, replaces and deletes it"]


def wizards(url, folder):
    """The dump is what was loaded, but for what the server adds: times, ids beside the
    names, and the loader in each write permission. The order of members is chance."""
    dumped, second = wizard.run(url, AUTH, folder)
    loader = requests.get(url + "/", auth=AUTH, timeout=LIMIT_SECONDS).json()["user"]["id"]

    def loaded(tree):
        if isinstance(tree, dict):
            cleaned = {key: loaded(value) for key, value in tree.items() if key not in ("id", "last_modified")}
            return {key: value for key, value in cleaned.items() if value not in ({}, [])}
        if isinstance(tree, list):
            return [loaded(value) for value in tree if value != loader]
        return tree

    yaml = YAML(typ="safe")
    want = loaded(yaml.load(wizard.FILE))
    for text in (dumped, second):
        got = loaded(yaml.load(text))
        python.must(got == want, f"dumped {got}\nloaded {want}")
    return ["kinto-wizard: what it loads it dumps again, and loads that"]


def attempt(step):
    """Runs a step. Returns a line for everything that it shows, and one if it fails."""
    begun, lines = time.monotonic(), []
    try:
        for line in step():
            lines.append(f"  ok    {line} ({time.monotonic() - begun:.1f} s)")
    except Exception as error:  # whatever a client raises is what this is to show
        lines.append(f"  FAILED {type(error).__name__}: {error}")
    return lines


def prove(steps, at_once):
    """Runs steps, some at the same time, and prints and returns their lines."""
    found = []
    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        for lines in pool.map(attempt, steps):
            print(*lines, sep="\n", flush=True)
            found += lines
    return found


def anywhere(url, node_path, folder):
    """The steps that real Kinto passes too."""
    return [
        lambda: python.run(url),
        lambda: [f"kinto-http.js: all {javascript('http.cjs', url, node_path, 'js')} methods of client, bucket and collection"],
        lambda: offline(url, node_path),
        lambda: wizards(url, folder),
    ]


def three_nodes(args, folder, ending):
    """Runs all steps on three nodes behind a round robin, and returns their lines. ending closes what is open."""
    port, provider_port, receiver_port, first_port, lossy_port, *proxy_ports = nodes.free_ports(8)
    host = f"127.0.0.1:{port}"
    provider = openid.Provider(provider_port, args.node_path, [f"http://{host}/v1/openid/{policy}/token" for policy in openid.POLICIES])
    ending.callback(provider.stop)
    receiver = Receiver(receiver_port)
    settings = [f"kinto.admin_assets_path = {args.admin}", *SETTINGS, *openid.settings(provider_port), *receiver.settings("devices", killed.BUCKET)]
    cluster = ending.enter_context(nodes.serving(args.quinto, settings))
    proxy = RoundRobin(port, [node.http for node in cluster.nodes])
    ending.callback(proxy.stop)

    def behind(name, port):
        def clients(url, bucket):
            page.run(args.browser, args.node_path, "deleted.html", folder, remote=url, bucket=bucket, user=":".join(AUTH))
            javascript("tus.cjs", url, args.tus, bucket)

        return lambda: proxies.run(args.proxies, name, port, list(proxy.served), folder, AUTH, clients)

    def end():
        cluster.stop()
        return [f"SIGTERM ends all nodes; requests by node: {', '.join(map(str, proxy.served.values()))}"]

    return prove([
        *anywhere(proxy.url, args.node_path, folder),
        lambda: admin(proxy.url, args.node_path, args.browser),
        lambda: openid.run(host, [node.url for node in cluster.nodes], provider),
        *map(behind, ("nginx", "haproxy", "caddy"), proxy_ports),
        lambda: readme.run(args.quinto, first_port, folder, lambda url: javascript("readme.cjs", url, args.node_path, "readme")),
    ], STEPS_AT_ONCE) + prove([
        lambda: killed.every_request(lossy_port, list(proxy.served)),
        lambda: killed.run(cluster, proxy.url, AUTH, args.node_path, receiver),
        end,
    ], 1)


def main():
    flags = argparse.ArgumentParser(description=__doc__)
    flags.add_argument("--quinto", required=True)
    flags.add_argument("--node-path", required=True)
    flags.add_argument("--tus", required=True, help="node_modules with tus-js-client")
    flags.add_argument("--admin", required=True, help="folder with a built kinto-admin")
    flags.add_argument("--proxies", required=True, help="folder with the programs nginx, haproxy and caddy")
    flags.add_argument("--browser", required=True, help="Chromium")
    flags.add_argument("--url", help="use this server instead of three nodes, for example a real Kinto")
    args = flags.parse_args()
    logging.getLogger("kinto_http").setLevel(logging.CRITICAL)  # it reports every part of a batch
    with contextlib.ExitStack() as ending:
        folder = ending.enter_context(tempfile.TemporaryDirectory(prefix="quinto-clients-"))
        lines = prove(anywhere(args.url, args.node_path, folder), 1) if args.url else three_nodes(args, folder, ending)
    failed = sum(line.startswith("  FAILED") for line in lines)
    print(f"clients: {len(lines) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
