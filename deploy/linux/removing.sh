#!/bin/sh
# Runs before the package is removed or upgraded. The data and quinto.ini always stay.
set -e

case "$1" in
  remove | 0) # how dpkg and rpm say that this is no upgrade
    if [ -d /run/systemd/system ]; then
      systemctl disable --now quinto
    fi
    ;;
esac
