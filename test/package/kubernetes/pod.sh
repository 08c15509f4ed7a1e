#!/usr/bin/env bash
# pod.sh ROOT USER:GROUP FOLDER [SOURCE:TARGET:ro|rw]... -- COMMAND...
#
# Runs COMMAND as a kubelet would: as the first process, without capabilities, on a read-only root with only these
# mounts. The root has this machine's /usr and no entry for the user. Call it in new mount and pid namespaces.
set -euo pipefail

root=$1 user=${2%:*} group=${2#*:} folder=$3
shift 3

attach() {
  if [[ -d $1 ]]; then mkdir -p "$root$2"; else mkdir -p "$(dirname "$root$2")" && touch "$root$2"; fi
  mount --rbind "$1" "$root$2"
  mount -o "remount,bind,$3" "$root$2"
}

mount -t tmpfs -o mode=0755 root "$root"
attach /usr /usr ro
attach /dev /dev rw
for name in bin sbin lib lib64; do ln -s "usr/$name" "$root/$name"; done
mkdir "$root/proc"
mount -t proc proc "$root/proc"
while [[ $1 != -- ]]; do
  IFS=: read -r source target mode <<<"$1"
  attach "$source" "$target" "$mode"
  shift
done
shift
mount -o remount,ro "$root"
exec chroot "$root" env --chdir "$folder" \
  setpriv --reuid "$user" --regid "$group" --clear-groups --no-new-privs --bounding-set -all "$@"
