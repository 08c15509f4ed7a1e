#!/usr/bin/env bash
# Installs Debian's Prometheus and promtool for the tests, which start their own server on 127.0.0.1.
#
#   prometheus.sh install
#
# The package would start a service on all interfaces, now and at every boot. This script prevents both.
set -euo pipefail

[[ $* == install ]] || { echo 'usage: prometheus.sh install' >&2; exit 1; }
command -v prometheus >/dev/null && command -v promtool >/dev/null && exit 0
((EUID == 0)) || exec sudo -n "$0" install

policy=/usr/sbin/policy-rc.d
if [[ ! -e $policy ]]; then
  trap 'rm -f "$policy"' EXIT
  printf '#!/bin/sh\nexit 101\n' >"$policy" # forbids packages to start services
  chmod +x "$policy"
fi
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends prometheus >/dev/null
update-rc.d prometheus disable
# An existing policy may have allowed the start.
if [[ -d /run/systemd/system ]]; then systemctl disable --now prometheus; else /etc/init.d/prometheus stop; fi
