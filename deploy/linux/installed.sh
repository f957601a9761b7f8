#!/bin/sh
# Runs after the package is installed or upgraded. It starts and restarts nothing: a node that starts
# alone founds its own cluster, and the nodes of a cluster must restart one at a time.
set -e

if ! id quinto >/dev/null 2>&1; then
  if command -v useradd >/dev/null; then
    group=--user-group
    if grep -q '^quinto:' /etc/group; then group=--gid=quinto; fi
    useradd --system "$group" --home-dir /var/lib/quinto --no-create-home --shell /sbin/nologin quinto
  else # Alpine
    grep -q '^quinto:' /etc/group || addgroup -S quinto
    adduser -S -H -G quinto -h /var/lib/quinto -s /sbin/nologin quinto
  fi
fi
install -d -m 0750 -g quinto /etc/quinto
install -d -m 0700 -o quinto -g quinto /var/lib/quinto
# It can be a shared folder, which root may not change.
install -d -m 0700 -o quinto -g quinto /var/backups/quinto || [ -d /var/backups/quinto ]
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi

if [ -e /etc/quinto/quinto.ini ]; then
  echo "quinto: a running node keeps the old version until: systemctl restart quinto"
else
  # The file is not in the package, because each installation needs secrets of its own.
  /usr/bin/quinto init --quiet --ini /etc/quinto/quinto.ini --data /var/lib/quinto
  chgrp quinto /etc/quinto/quinto.ini
  chmod 0640 /etc/quinto/quinto.ini
  echo "quinto: wrote /etc/quinto/quinto.ini; to start a single node: systemctl enable --now quinto"
fi
