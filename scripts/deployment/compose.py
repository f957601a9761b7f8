"""docs/how-to/compose.md with a real Docker, behind the HAProxy of docs/how-to/behind-a-proxy.md."""

from common import IMAGE, ROOT, VERSION, WORK, Writer, block, daemon, explained, sh, show, start_containerd, until, write
from passing import start_proxy


def follow(heading):
    sh(f"image=quinto:{VERSION}\n" + block("compose.md", heading))


def whole():
    until(lambda: sh("docker compose exec n1 quinto cluster wait --timeout 5s; docker compose exec n1 quinto cluster hash"))


def main():
    start_containerd()
    write("docker.json", {"data-root": f"{WORK}/docker", "deprecated-key-path": f"{WORK}/key.json"})
    daemon("dockerd --config-file docker.json --containerd /run/containerd/containerd.sock")
    until(lambda: sh("docker version"))
    sh(f"""mkdir -p .docker/cli-plugins; ln -s "$(command -v docker-compose)" .docker/cli-plugins/
        docker load --input {IMAGE}; install -m 644 {ROOT}/deploy/compose/* .""")
    follow("Start")
    show(f"\n## Compose\n\nquinto {VERSION} in Docker {sh('docker version -f {{.Server.Version}}')}, behind HAProxy.")
    writer = Writer(start_proxy("haproxy", [f"127.0.0.1:888{i}" for i in (1, 2, 3)]).url, whole)
    show(writer.HEAD)
    with writer.during("all three processes are killed", may_fail=True):
        sh("kill -9 $(docker inspect -f {{.State.Pid}} $(docker compose ps -q))")
    # Docker accepts connections for a node that has stopped, so HAProxy cannot try another one.
    with writer.during("each container is replaced in turn", may_fail=True):
        follow("Upgrade or change settings")
    with writer.during("a volume is lost", may_fail=True):
        follow("Replace a volume")
    with writer.during("`down`, and `up` in another order", may_fail=True):
        sh("docker compose down; for node in n3 n1 n2; do docker compose up -d $node; done")
    follow("Back up")
    sh(f"chmod a+r quinto.backup; docker run --rm -v $PWD/quinto.backup:/quinto.backup quinto:{VERSION} backup verify /quinto.backup")


with explained("docker compose logs --tail 15"):
    main()
