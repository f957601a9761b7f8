"""Records the metrics of real faults as tests for promtool, and runs the dashboard's queries.

It mounts small disks, so run it with `unshare --map-root-user --mount`, as `make soak ONLY=alerts` does.
"""

import argparse
import concurrent.futures
import contextlib
import itertools
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import time

import requests

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "harness"))

import faults
import nodes
from world import STRETCH, World

MONITORING = HERE.parents[1] / "deploy" / "monitoring"
RULES = (MONITORING / "alerts.yml").read_text()
USED = {"up", *re.findall(r"kinto_\w+", RULES)}
AT_ONCE = 5
PAGE = f"""# Alerts and real faults

`make soak ONLY=alerts` writes this page. Each row is a run of real nodes with a client that writes and reads.
Their metrics were recorded each second. promtool replayed each second as {STRETCH}, with the rules as
they are shipped. Exactly these alerts fired. `make e2e` replays the same recordings.

| what happened | nodes | alerts |
| --- | --- | --- |
"""


@contextlib.contextmanager
def world(binary, count, gatekeeper=False):
    with tempfile.TemporaryDirectory(prefix="quinto-") as folder:
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={500 * count}m", "disk", folder], check=True)
        try:
            w = World(binary, folder, count, gatekeeper)
            with w.running():
                yield w
        finally:
            subprocess.run(["umount", "--lazy", folder], check=True)


def replayed(name, value, begun):
    """Moves a value to the time of the replay, which begins at 0."""
    if name == "kinto_backup_last_time_seconds":
        return round((value - begun) * STRETCH)
    if name == "kinto_backup_interval_seconds":
        return value * STRETCH
    if name == "kinto_tls_certificate_expiry_seconds":
        return round(value - begun)
    return round(value, 1)


def series_of(scrapes, begun):
    """Yields the series that the rules use, in promtool's notation."""
    for node, series in sorted({(node, series) for scrape in scrapes for node in scrape for series in scrape[node]}):
        name, _, labels = series.partition("{")
        if name not in USED:
            continue
        words = []
        values = (replayed(name, float(s[node][series]), begun) if series in s[node] else None for s in scrapes)
        for value, run in itertools.groupby(values):
            more = len(list(run)) - 1
            if value is None:
                words.append("stale" + (f" _x{more}" if more else ""))
            else:
                words.append(f"{value:.15g}" + (f"+0x{more}" if more else ""))
        labels = ['job="quinto"', f'instance="{node}"', *re.findall(r'\w+="[^"]+"', labels)]
        yield f"      - {{series: '{name}{{{','.join(labels)}}}', values: '{' '.join(words)}'}}\n"


def record(args, fault):
    with world(args.quinto, fault.nodes, fault.gatekeeper) as w:
        fault(w)
        scrapes = list(w.scrapes)
    fired = [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in fault.alerts]
    test = HERE / "recorded" / f"{fault.__name__}.yml"
    test.write_text(f"""# {fault.__doc__}. Written by `make soak ONLY=alerts`.
rule_files: [../../../deploy/monitoring/alerts.yml]
evaluation_interval: {STRETCH}s
tests:
  - interval: {STRETCH}s
    promql_expr_test:
      - expr: max by (alertname) (max_over_time(ALERTS{{alertstate="firing"}}[1d]))
        eval_time: {(len(scrapes) - 1) * STRETCH}s
        exp_samples: {json.dumps(fired)}
    input_series:
""" + "".join(series_of(scrapes, w.begun)))


def check_dashboard(args):
    """Waits until a real Prometheus has numbers for each query, and returns how many there are."""
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    queries = [target["expr"].replace("$job", "quinto").replace("$namespace", ".*").replace("$__rate_interval", "1m")
               for panel in panels for target in panel.get("targets", [])]
    address = f"127.0.0.1:{nodes.free_ports(1)[0]}"

    def answered(query):
        with contextlib.suppress(requests.RequestException, KeyError):
            result = requests.get(f"http://{address}/api/v1/query", {"query": query}, timeout=30).json()["data"]["result"]
            return result and all(one["value"][1] != "NaN" for one in result)

    with world(args.quinto, 3) as w:
        job = {"job_name": "quinto", "scrape_interval": "2s", "static_configs": [{"targets": list(w.targets.values())}]}
        (w.path / "prometheus.yml").write_text(json.dumps({"scrape_configs": [job]}))
        server = subprocess.Popen([f"{args.prometheus}/prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=series",
                                   "--log.level=error", "--web.listen-address=" + address], cwd=w.folder)
        try:
            empty = queries
            for _ in range(20):
                time.sleep(5)
                if not (empty := [query for query in empty if not answered(query)]):
                    return len(queries)
            sys.exit("queries of the dashboard without data:\n" + "\n".join(empty))
        finally:
            server.kill()
            server.wait()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quinto", required=True, help="a program built with -tags faults")
    parser.add_argument("--prometheus", required=True, help="the folder with prometheus and promtool")
    parser.add_argument("--only", default="", help="record only the faults whose names match this")
    parser.add_argument("--out", required=True, help="the page to write")
    args = parser.parse_args()
    if untested := set(re.findall(r"alert: (\w+)", RULES)).difference(*(fault.alerts for fault in faults.ALL)):
        sys.exit(f"alerts without a fault: {untested}")
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        queries = pool.submit(check_dashboard, args)
        for run in [pool.submit(record, args, fault) for fault in faults.ALL if re.search(args.only, fault.__name__)]:
            run.result()
    ending = f"\nPrometheus scraped three nodes, and had numbers for all {queries.result()} queries of the dashboard.\n"
    tests = [f"{fault.__name__}.yml" for fault in faults.ALL]
    if subprocess.run([f"{args.prometheus}/promtool", "test", "rules", *tests], cwd=HERE / "recorded").returncode:
        sys.exit(1)
    rows = [f"| {f.__doc__} | {f.nodes} | {', '.join(f'`{name}`' for name in f.alerts) or 'none'} |\n" for f in faults.ALL]
    pathlib.Path(args.out).write_text(PAGE + "".join(rows) + ending)


if __name__ == "__main__":
    main()
