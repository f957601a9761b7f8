"""A real Kubernetes on one machine, with DNS, local volumes, and Traefik as its Ingress controller."""

import json
import os
import secrets

from common import IMAGE, VERSION, WORK, block, daemon, sh, start_containerd, until, write

ADDRESS = "192.0.2.1"  # given by machine.sh
PODS = "10.244.0.0/16"
ZONE = "west-a"
VOLUMES = 24  # each is used once
REPOSITORY = "registry.example.com/quinto"


def load_images():
    sh('tar -cf layer.tar -C "$(dirname "$(find "$CONTAINERS" -path "*/bin/busybox")")" busybox')
    write("pause.json", {"os": "linux", "architecture": sh("dpkg --print-architecture"), "config": {"Entrypoint": ["/busybox", "sleep", "86400"]},
                         "rootfs": {"type": "layers", "diff_ids": ["sha256:" + sh("sha256sum layer.tar").split()[0]]}})
    write("manifest.json", [{"Config": "pause.json", "RepoTags": ["localhost/pause:1"], "Layers": ["layer.tar"]}])
    sh(f"""export CONTAINERD_NAMESPACE=k8s.io
        tar -c manifest.json pause.json layer.tar | ctr images import -
        ctr images import {IMAGE}
        ctr images tag "$(ctr images list -q | grep /quinto:)" {REPOSITORY}:{VERSION}""")


def start_control_plane():
    """One certificate serves for the API server and for the Ingress."""
    token = secrets.token_hex()
    write("tokens", f"{token},admin,admin,system:masters\n")
    os.environ.update(KUBECONFIG=f"{WORK}/kubeconfig", REQUESTS_CA_BUNDLE=f"{WORK}/tls.crt")
    sh(f"""openssl req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt -subj /CN=test \
          -addext subjectAltName=IP:{ADDRESS},DNS:quinto.example.com
        kubectl config set-cluster test --server https://{ADDRESS}:6443 --certificate-authority tls.crt --embed-certs
        kubectl config set-credentials test --token {token}
        kubectl config set-context test --cluster test --user test
        kubectl config use-context test""")
    daemon("etcd --data-dir /run/etcd")
    daemon(f"""kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address {ADDRESS} --token-auth-file tokens
        --tls-cert-file tls.crt --tls-private-key-file tls.key --service-cluster-ip-range 10.96.0.0/16 --authorization-mode RBAC
        --feature-gates PodTopologyLabelsAdmission=true
        --service-account-issuer test --service-account-key-file tls.key --service-account-signing-key-file tls.key""")
    until(lambda: sh("kubectl get --raw /readyz"))
    for program in ("kube-controller-manager", "kube-scheduler"):
        daemon(f"{program} --kubeconfig kubeconfig --leader-elect=false")


def start_machine():
    write("cni/pods.conf", {"cniVersion": "0.4.0", "name": "pods", "type": "bridge", "isDefaultGateway": True,
                            "ipam": {"type": "host-local", "subnet": PODS}})
    start_containerd()
    load_images()
    write("kubelet.json", {
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
        "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "", "volumePluginDir": f"{WORK}/plugins",
        "cgroupsPerQOS": False, "enforceNodeAllocatable": [], "failSwapOn": False, "oomScoreAdj": 1000,
        "evictionHard": {"memory.available": "1Mi"}, "imageGCHighThresholdPercent": 100})
    daemon(f"kubelet --kubeconfig kubeconfig --config kubelet.json --root-dir {WORK}/kubelet --node-ip {ADDRESS} --node-labels topology.kubernetes.io/zone={ZONE}")
    daemon(f"kube-proxy --kubeconfig kubeconfig --cluster-cidr {PODS} --conntrack-max-per-core 0 --oom-score-adj 1000")
    # Answers are cached as long as kubeadm's settings say.
    write("Corefile", ". {\n kubernetes cluster.local {\n  kubeconfig kubeconfig test\n  ttl 30\n }\n cache 30\n}\n")
    daemon("coredns")
    daemon("traefik --global.checkNewVersion=false --entryPoints.websecure.address=:443 "
           "--entryPoints.websecure.http.tls=true " + block("behind-a-proxy.md", "Kubernetes Ingress"))
    until(lambda: sh("kubectl wait node/machine --for condition=Ready"))


def volume(number):
    folder = WORK / f"volumes/{number}"
    (folder / "lost+found").mkdir(parents=True)
    anywhere = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}
    return json.dumps({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"v{number}"}, "spec": {
        "capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": str(folder)}, "nodeAffinity": {"required": anywhere}}})


def start():
    start_control_plane()
    start_machine()
    sh("kubectl create -f -", "\n".join(map(volume, range(VOLUMES))))
    sh("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
