#!/usr/bin/env bash
# Prometheus and promtool for the tests, which start their own server on 127.0.0.1.
#
#   prometheus.sh install   unpacks Debian's packages into the cache, unless both programs are on the PATH
#   prometheus.sh check     succeeds if both are installed
#   prometheus.sh bin       prints the folder to add to the PATH
#
# Unlike installing the packages, unpacking them needs no root and starts no service.
set -euo pipefail

home=${XDG_CACHE_HOME:-$HOME/.cache}/rainstorm-tests/prometheus
PATH=$PATH:$home/usr/bin

fail() { echo "prometheus.sh: $*" >&2; exit 1; }

check() { command -v prometheus >/dev/null && command -v promtool >/dev/null; }

# The machine's package lists may be missing or outdated, and only root may update those.
own_apt() { apt-get -qq -o Dir::State::Lists="$home/apt" -o Dir::Cache="$home/apt" "$@"; }

install() {
  mkdir -p "$home/apt/partial"
  cd "$home/apt"
  # Newer releases have a separate package for promtool.
  own_apt update && own_apt download '^(prometheus|promtool)$' ||
    fail 'apt-get could not download it; put prometheus and promtool, 2.42 or newer, on the PATH'
  for package in *.deb; do dpkg --extract "$package" "$home"; done
  rm -rf "$home/apt"
}

case ${1:-} in
  install) check || install ;;
  check) check ;;
  bin) echo "$home/usr/bin" ;;
  *) fail 'usage: prometheus.sh install | check | bin' ;;
esac
