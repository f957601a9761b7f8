"""docs/how-to/kubernetes.md with the chart and the image of a release."""

import contextlib
import json
import os

import requests
from ruamel.yaml import YAML

import kubernetes
import passing
from common import ROOT, VERSION, Writer, block, daemon, explained, sh, show, until, write

CHART = "./quinto-*.tgz"
S3 = f"http://{kubernetes.ADDRESS}:9000"
values = YAML(typ="safe").load(block("kubernetes.md", "Install", "yaml"))
values["backup"]["endpoint"] = S3
values |= {"replicas": 3, "separateMachines": False, "resources": {"requests": {"cpu": "10m"}}}


def follow(heading):
    write("values.yaml", values)
    sh(block("kubernetes.md", heading))


def pods(release="quinto"):
    return json.loads(sh(f"kubectl get pods -l app.kubernetes.io/instance={release} -o json"))["items"]


def addresses():
    return [pod["status"]["podIP"] for pod in pods()]


def status(pod="quinto-0"):
    return json.loads(sh(f"kubectl exec {pod} -- quinto cluster wait --json --timeout 5s"))


def process(pod):
    """Returns the id of the node's process."""
    container = sh(f"kubectl get pod {pod} -o jsonpath={{.status.containerStatuses[0].containerID}}").split("/")[-1]
    return sh(f"ctr -n k8s.io tasks list | grep {container}").split()[1]


def whole():
    until(lambda: len(status()["members"]) == values["replicas"])
    sh("kubectl rollout status statefulset/quinto; kubectl wait pods -l app.kubernetes.io/instance=quinto --for condition=Ready")
    until(lambda: sh("kubectl exec quinto-0 -- quinto cluster hash"))


@contextlib.contextmanager
def new_claims(*pods):
    """Waits at its end until these pods have other volume claims than at its start."""
    def ids():
        return {sh(f"kubectl get pvc data-quinto-{pod} -o jsonpath={{.metadata.uid}}") for pod in pods}
    lost = ids()
    yield
    until(lambda: not lost & ids())


def templates():
    chart = f"{CHART} --set image.repository=quinto"
    most = "--set url=https://a.example.com,ingress.enabled=true,monitoring.dashboard=true,service.type=LoadBalancer,storage.className=fast,nodeSelector.a=b,readReplicas.count=2"
    operators = "--set clusterTLS.certManager=true,publicTLS.issuerRef.name=a,monitoring.serviceMonitor=true,monitoring.alerts=true,monitoring.labels.a=b"
    sh(f"helm lint --strict {chart} {most} {operators}")
    for more in ("", most):
        sh(f"helm template {chart} {more} | kubectl create --dry-run=server --validate=strict --warnings-as-errors -f -")
    for wrong, said in {"replicas=2": "replicas", "replica=3": "replica", "backup.to=/data": "backup", "ingress.enabled=true": "needs url"}.items():
        sh(f"helm template {chart} --set {wrong}", refused=said)


def install():
    daemon(f"{os.environ['S3']}/bin/moto_server -H {kubernetes.ADDRESS} -p 9000")
    until(lambda: requests.put(S3 + "/backups", timeout=10).ok)
    sh("""kubectl create secret generic s3 --from-literal AWS_ACCESS_KEY_ID=test --from-literal AWS_SECRET_ACCESS_KEY=test
        kubectl create secret tls public-tls --cert tls.crt --key tls.key""")
    follow("Install")
    assert all(pod["status"]["containerStatuses"][0]["restartCount"] == 0 for pod in pods())
    assert "kinto_build_info" in requests.get(f"http://{addresses()[0]}:9888/metrics", timeout=10).text
    show(f"\n## Kubernetes\n\n{sh('kubelet --version')} with containerd, CoreDNS (which caches for 30 s) and Traefik; Helm {sh('helm version --template {{.Version}}')}. "
         "The namespace enforces the `restricted` standard for pods. Clients use HTTPS through the Ingress.")


def evict(pod, refused=None):
    sh(f"kubectl create --raw /api/v1/namespaces/default/pods/{pod}/eviction -f -",
       json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}), refused)


def planned(writer):
    with writer.during("`helm upgrade` with a new setting"):
        values["settings"] |= {"project_name": "100% new", "quinto.cache_bytes": 100_000_000}
        follow("Upgrade or change settings")
    assert requests.get(writer.url + "/", timeout=10).json()["project_name"] == "100% new"
    with writer.during("an upgrade with a wrong setting, and its correction"):
        sh(f"helm upgrade quinto {CHART} -f values.yaml --set settings.paginate_by=many")
        until(lambda: "paginate_by" in json.dumps(pods()[-1]["status"]))
        follow("Upgrade or change settings")
    with writer.during("a pod is evicted; a second eviction is refused"):
        before = addresses()[1]
        until(lambda: sh("kubectl get pdb quinto -o jsonpath={.status.disruptionsAllowed}") == "1")
        evict("quinto-1")
        evict("quinto-2", refused="disruption budget")
        until(lambda: sh("kubectl get pod quinto-1 -o jsonpath={.status.podIP}") not in ("", before))
    with writer.during("from three nodes to five"):
        values["replicas"] = 5
        follow("Upgrade or change settings")
    sh(f"helm upgrade quinto {CHART} -f values.yaml --set replicas=3", refused="cluster remove")
    with writer.during("back to three", may_fail=True):  # a removed node ends without the pause
        values["replicas"] = 3
        follow("Change the number of nodes")


def accidents(writer):
    before = addresses()
    with writer.during("all pods are killed, and get new addresses", may_fail=True):
        sh(f"kill -9 {' '.join(process(f'quinto-{i}') for i in range(3))}; kubectl delete pods --all --now --wait=false")
        # kubectl can wait for ever if the names come back.
        until(lambda: len({pod["status"].get("podIP") for pod in pods()} - {None, *before}) == 3)
    assert not set(before) & set(addresses())
    with writer.during("the leader is killed and its volume emptied; nobody helps", may_fail=True):
        leader = process(status()["leader"])
        sh(f"kill -STOP {leader}; cd /proc/{leader}/root; rm -r data/quinto; kill -9 {leader}")
    with writer.during("a pod is deleted with its volume claim"), new_claims("1"):
        follow("Replace a volume")


def archived():
    """Reports whether S3 has all that the cluster has."""
    return f"up to revision {status()['revision']}," in sh(
        f"kubectl exec quinto-0 -- quinto restore --from {values['backup']['to']} --to latest --dry-run 2>&1")


def disasters(writer):
    until(archived)
    sh("helm uninstall quinto --wait; kubectl delete secret quinto quinto-cluster-tls")
    sh(f"helm install quinto {CHART} -f values.yaml", refused="is gone")
    sh("kubectl delete pvc --all")
    follow("Restore from a backup")
    whole()
    writer.check()
    show(f"\n- The release, its volumes and its secrets were deleted. The restore from S3 has all {len(writer.acknowledged) - 1} writes.")
    whole()
    with new_claims("0", "1"):
        sh("kubectl delete pvc/data-quinto-{0,1} pod/quinto-{0,1} --wait=false")
    follow("Recover when two volumes are lost")
    whole()
    writer.check()
    show("- Two volumes were deleted. After the recovery, three nodes have all writes.")


def single():
    follow("Certificates and secrets")
    upgrade = (f"helm upgrade --install one {CHART} --wait --timeout 20m --set image.repository={kubernetes.REPOSITORY},separateMachines=false,"
               "existingSecret=own-secrets,publicTLS.existingSecret=public-tls")
    for replicas in (1, 3):
        sh(f"{upgrade},replicas={replicas}")
        until(lambda count=replicas: len(status("one-quinto-0")["members"]) == count)
        until(lambda: sh("curl -fsS -m 5 --cacert tls.crt https://quinto.example.com:8888/v1/__heartbeat__ "
                         "--connect-to ::$(kubectl get service one-quinto -o jsonpath={.spec.clusterIP}):"))
    sh(f"{upgrade},readReplicas.count=1")
    until(lambda: len(status("one-quinto-0")["members"]) == 4)  # a ready follower may be seconds behind
    members = status("one-quinto-0")["members"]
    assert [m["name"] for m in members if m.get("replica")] == ["one-quinto-read-0"], members
    assert {m.get("zone") for m in members} == {kubernetes.ZONE}, members
    sh(upgrade, refused="membersRemoved")
    sh("helm uninstall one")
    show("- A second release with secrets of its own serves HTTPS through its Service, and grows from one node to three and a read replica.")


def proxies(ingress):
    urls = {name: passing.start_proxy(name, [f"{address}:8888" for address in addresses()]).url for name in passing.PORTS}

    def silence():
        follower = "quinto-1" if status()["leader"] == "quinto-0" else "quinto-0"
        sh(f"for chain in INPUT OUTPUT; do nsenter --net --target {process(follower)} iptables -P $chain DROP; done")

    passing.check(urls | {"traefik": ingress}, silence)


def main():
    kubernetes.start()
    sh(f"cp {ROOT}/dist/quinto-{VERSION}.tgz .")
    templates()
    install()
    writer = Writer(values["url"] + "/v1", whole)
    show(writer.HEAD)
    planned(writer)
    accidents(writer)
    disasters(writer)
    single()
    proxies(writer.url)


if __name__ == "__main__":
    with explained("kubectl get pods,pvc -o wide; kubectl events | tail -n 20; for pod in $(kubectl get pods -o name); do kubectl logs --prefix --tail 10 $pod; done"):
        main()
