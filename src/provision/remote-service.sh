# The functions of remote-script.sh that deal with systemd. The two files are sent as one.
#
# Root gets a system unit, and any other user a unit of their own service manager. A unit's first line names
# its node's folder, so the unit is found even after that folder was wiped or the host was renamed.

# Sets $manager (system or user), $units (its folder) and $unit (this node's unit, or nothing).
find_unit() {
  manager= unit= only_on=
  [ -d /run/systemd/system ] && has systemctl || return 0
  if [ "$(id -u)" = 0 ]; then
    manager=system units=/etc/systemd/system
  else
    manager=user units=$HOME/.config/systemd/user
    export XDG_RUNTIME_DIR="${XDG_RUNTIME_DIR:-/run/user/$(id -u)}"
    # Hosts that share a home directory see each other's units.
    is_local_disk "$HOME" || only_on=$(uname -n)
  fi
  heading="# Written by rainstorm up for $dir${only_on:+ on $only_on}."
  for each in "$units"/rainstorm-*.service; do
    [ -r "$each" ] && read -r line <"$each" && [ "$line" = "$heading" ] && unit=${each##*/}
  done
  return 0
}

manage() {
  problem=$(systemctl "--$manager" "$@" 2>&1 </dev/null 9>&-) ||
    fail "\`systemctl --$manager $*\` failed: $problem"
}

# is_main_process <manager> <unit> <pid>
is_main_process() { [ "$(systemctl "--$1" show -p MainPID "$2" 2>/dev/null)" = "MainPID=$3" ]; }

# Sets $supervisor to the unit whose main process is the running node, whoever wrote that unit.
find_supervisor() {
  supervisor= supervisor_manager=
  [ "$node" = running ] && [ -n "$manager" ] || return 0
  group=$(grep -m 1 -E '^(0:|[0-9]+:name=systemd):.*\.service$' "/proc/$pid/cgroup" 2>/dev/null) || return 0
  case $group in
    */user@*) supervisor_manager=user ;;
    *) supervisor_manager=system ;;
  esac
  if is_main_process "$supervisor_manager" "${group##*/}" "$pid"; then supervisor=${group##*/}; fi
}

# Keeps the user's service manager running from boot to shutdown.
linger() {
  [ -e "/var/lib/systemd/linger/$(id -un)" ] || problem=$(loginctl enable-linger 2>&1) ||
    fail "systemd would stop the node when $(id -un) logs out; run \`loginctl enable-linger $(id -un)\` there as root ($problem)"
}

# place_unit <name> <text>: installs the node's unit, and enables it. An existing unit keeps its name.
place_unit() {
  if [ -z "$unit" ]; then
    unit=$1
    [ ! -e "$units/$unit" ] || fail "$units/$unit belongs to another node; remove it, or set another name in the hosts file"
  fi
  [ "$manager" = system ] || linger
  text=$(printf '%s\n' "$heading" ${only_on:+'[Unit]' "ConditionHost=$only_on"} "$2")
  mkdir -p "$units" || fail "cannot create the directory $units"
  umask 022
  write_file "$units/$unit" "$text"
  manage enable "$unit" # also reloads it
}

# Returns once the launcher has recorded its process, or has exited.
start_unit() {
  manage restart "$unit" # unlike `start`, it does not wait out the pause after a failure
  until find_node && [ "$node" = running ]; do
    is_main_process "$manager" "$unit" 0 && return
    sleep 0.1
  done
}

# enable_unit: the node starts at boot.
enable_unit() { systemctl "--$manager" --quiet is-enabled "$unit" || manage enable "$unit"; }

# disable_unit: the node no longer starts at boot, or after a failure.
disable_unit() { [ -z "$unit" ] || manage disable --now "$unit"; }

# remove_unit: uninstalls the unit of a stopped node.
remove_unit() {
  [ -n "$unit" ] || return 0
  disable_unit
  if systemctl "--$manager" --quiet is-failed "$unit"; then manage reset-failed "$unit"; fi
  rm -f -- "$units/$unit" || fail "cannot remove $units/$unit"
  manage daemon-reload
}
