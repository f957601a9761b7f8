#!/usr/bin/env bash
# machine.sh CGROUP COMMAND: makes new namespaces look like a machine that Docker or Kubernetes can
# own, and runs the command there. When this process ends, the kernel ends all others.
set -euo pipefail
[[ $$ == 1 ]] || { echo "machine.sh: run scripts/deployment/run" >&2; exit 2; }

export HOME="$WORK"
hostname machine
ip link set lo up
ip link add eth0 up type bridge
ip address add 192.0.2.1/24 dev eth0
ip route add default dev eth0
for folder in /run /var/lib /var/log; do mount -t tmpfs none $folder; done

cover() {
  local file
  file="$(mktemp -p "$WORK")"
  echo "$2" >"$file"
  mount --bind "$file" "$1"
}
cover /etc/hosts "127.0.0.1 localhost machine quinto.example.com"
# The kubelet would change these for the whole kernel.
for name in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_max{keys,bytes}; do
  cover "/proc/sys/$name" "$(<"/proc/sys/$name")"
done

# With version 1 of cgroups, the containers stay below those of the caller.
mapfile -t groups </proc/self/cgroup
for line in "${groups[@]}"; do
  IFS=: read -r _ kind path <<<"$line"
  name="${kind#name=}"
  top="/sys/fs/cgroup/${name:-unified}"
  [[ -d $top ]] || continue
  mkdir -p "$top$path/$1"
  if [[ $kind == cpuset ]]; then cp "$top$path"/cpuset.{cpus,mems} "$top$path/$1"; fi
  echo $$ >"$top$path/$1/cgroup.procs"
  mkdir "/run/cgroup-$name"
  mount --bind "$top$path/$1" "/run/cgroup-$name"
  umount "$top"
  mount --move "/run/cgroup-$name" "$top"
  inside=(unshare --cgroup)
done
mount --make-rshared /
"${inside[@]}" "${@:2}" &
wait $!
