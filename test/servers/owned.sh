#!/usr/bin/env bash
# owned.sh SCRIPT PORT DIR
#
# Starts the server of one of the other scripts, prints a line, and stops the server when standard input ends.
# The kernel closes that pipe however the caller ends, even by SIGKILL.
set -euo pipefail

script=$1 port=$2 dir=$3

"$script" start "$port" "$dir" </dev/null >&2
trap '"$script" stop "$dir"' EXIT
# If the caller has ended already, echo fails and the server stops.
trap '' PIPE
echo started
while read -r; do :; done
