/**
 * The script `node.sh`, which starts a host's node. Pure.
 *
 *   L1  `up` and systemd both run it, so a node gets the same options and variables either way.
 *   L2  It names one version. A reboot therefore never upgrades a node.
 *   L3  It joins the hosts in `node.seeds`, so a host that has lost its data cannot begin a second
 *       cluster. Only the file `node.first` lifts that, and only for one start.
 *   L4  It reads `node.env` last, and then uses no variable, so the user's names cannot disturb it.
 *   L5  The node prints an error as one line, because `up` quotes the last lines of its log.
 */
import { shellCommand } from './quote.ts';

export interface Launch {
  readonly dir: string;
  /** The SHA-256 of the executable. */
  readonly version: string;
  readonly args: readonly string[];
}

export function launcherScript({ dir, version, args }: Launch): string {
  return `# Starts this host's node. \`rainstorm up\` overwrites this file.
umask 077
cd ${shellCommand([dir])} || exit 1
start_time() {
  read -r stat 2>/dev/null <"/proc/$1/stat" || return
  set -- \${stat##*) }
  [ "$1" = Z ] || echo "\${20}"
}
read -r boot </proc/sys/kernel/random/boot_id
if [ -s node.pid ]; then
  { read -r pid start rest; read -r pid_boot; } <node.pid
  if [ "\${pid_boot:-$boot}" = "$boot" ] && [ "$(start_time "$pid")" = "$start" ]; then
    echo "the node is already running, as process $pid"
    exit 1
  fi
fi
set -- ${shellCommand([`${dir}/versions/${version}/rainstorm`, ...args])}
seeds=$(cat node.seeds) || exit 1
if [ -f node.first ]; then rm node.first || exit 1
elif [ -n "$seeds" ]; then set -- "$@" --join "$seeds"
fi
self="$$ $(start_time $$)"
[ ! -f node.env ] || echo "$self" >node.env.reader
identify() { printf '%s %s\\n%s\\n' "$self" ${shellCommand([version])} "$boot"; }
# A full disk has no room for a new file, but the old one can be overwritten.
identify >node.pid.new && mv -f node.pid.new node.pid || identify 1<>node.pid ||
  { echo "cannot write node.pid"; exit 1; }
export RAINSTORM_ERROR_FORMAT=plain
[ ! -f node.env ] || . ./node.env
exec "$@" >>node.log 2>&1
`;
}

/**
 * The seeds of the node at `own`.
 * @param addresses those of all hosts; null for a host that could not be reached
 * @param earlier its seeds so far, which it keeps unless `addresses` can replace them
 */
export function seedsOf(
  own: string,
  addresses: readonly (string | null)[],
  earlier: readonly string[],
): string[] {
  const known = addresses.filter((address) => address !== null);
  const isComplete = known.length === addresses.length && known.length > 1;
  const seeds = new Set(isComplete ? known : [...known, ...earlier]);
  seeds.delete(own);
  return [...seeds];
}
