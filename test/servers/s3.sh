#!/usr/bin/env bash
# An S3 server for tests on 127.0.0.1. Needs curl.
#
#   s3.sh start PORT DIR   http://127.0.0.1:PORT, path style, region us-east-1, key test, secret test-secret,
#                          with the bucket test; the key reader may not write; the server takes the ports up to PORT+8
#   s3.sh stop DIR         kills it
#   s3.sh install          downloads the server, unless it is installed
#   s3.sh check            succeeds if the server is installed
#
# PORT+8 is a REST catalog for Iceberg, which keeps its tables in the bucket warehouse.
# The server is SeaweedFS: `weed` from the PATH, or else from conda-forge, which needs micromamba.
# Objects stay in DIR, so a restarted server has them.
set -euo pipefail

cache=${XDG_CACHE_HOME:-$HOME/.cache}/rainstorm-tests
seaweedfs_version=4.18
home=$cache/seaweedfs-$seaweedfs_version
weed=$(command -v weed || echo "$home/bin/weed")

fail() { echo "s3.sh: $*" >&2; exit 1; }

has() { command -v "$1" >/dev/null; }

# The server runs in DIR. That is compared, since the id in an old file may be another process's by now.
is_running() { [[ -f $1/pid && /proc/$(<"$1/pid")/cwd -ef $1 ]]; }

is_open() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

install() {
  [[ ! -x $weed ]] || return 0
  has micromamba || fail 'install SeaweedFS (weed) or micromamba first'
  micromamba create -y -q -p "$home" -c conda-forge "seaweedfs=$seaweedfs_version" >&2
}

# Sets `server` to the command.
prepare() {
  local port=$1 dir=$2
  mkdir -p "$dir/data"
  cat >"$dir/identities.json" <<'JSON'
{ "identities": [{ "name": "test", "actions": ["Admin", "Read", "Write", "List", "Tagging"],
                   "credentials": [{ "accessKey": "test", "secretKey": "test-secret" }] },
                 { "name": "reader", "actions": ["Read", "List"],
                   "credentials": [{ "accessKey": "reader", "secretKey": "test-secret" }] }] }
JSON
  # It always creates these sockets, and a killed server leaves them behind.
  printf '/tmp/seaweedfs-%s.sock\n' "s3-$port" "s3-grpc-$((port + 1))" "master-grpc-$((port + 3))" \
    "volume-grpc-$((port + 5))" "filer-$((port + 6))" "filer-grpc-$((port + 7))" >"$dir/sockets"
  # Without these flags it binds the machine's outer address, and gRPC ports 10000 higher.
  server=("$weed" server -dir "$dir/data" -ip 127.0.0.1 -ip.bind 127.0.0.1 -master.telemetry=false -master.peers none
    -s3 -s3.config "$dir/identities.json" -s3.port "$port" -s3.port.grpc $((port + 1)) -s3.port.iceberg $((port + 8))
    -master.port $((port + 2)) -master.port.grpc $((port + 3))
    -volume.port $((port + 4)) -volume.port.grpc $((port + 5))
    -filer -filer.port $((port + 6)) -filer.port.grpc $((port + 7))
    -master.volumeSizeLimitMB 256 -volume.max 100 -volume.minFreeSpace 100MiB)
}

# METHOD URL [BODY]: prints the status.
request() {
  curl --silent --output /dev/null --max-time 20 --noproxy '*' --write-out '%{http_code}' -X "$1" \
    --aws-sigv4 "aws:amz:us-east-1:${service:-s3}" --user test:test-secret -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
    ${3:+--data-binary "$3"} "$2" || true
}

start() {
  local port=$1 dir server
  mkdir -p "$2"
  dir=$(realpath "$2")
  is_running "$dir" && fail "a server already runs in $dir"
  for used in $(seq "$port" $((port + 8))); do is_open "$used" && fail "port $used is in use"; done
  install
  prepare "$port" "$dir"
  cd "$dir"
  "${server[@]}" </dev/null >log 2>&1 &
  echo $! >pid
  # The port answers before objects can be stored, so ready means that one was.
  local bucket=http://127.0.0.1:$port/test deadline=$((SECONDS + 120))
  while ((SECONDS < deadline)); do
    kill -0 $! 2>/dev/null || fail "the server ended, see $dir/log"
    if [[ $(request PUT "$bucket") =~ 200|409 && $(request PUT "$bucket/.ready" ready) == 200 ]]; then
      request DELETE "$bucket/.ready" >/dev/null
      # It exists already after a restart.
      service=s3tables request PUT "http://127.0.0.1:$port/buckets" '{"name":"warehouse"}' >/dev/null
      return
    fi
    sleep 0.2
  done
  stop "$dir"
  fail "the server did not start within two minutes, see $dir/log"
}

stop() {
  local dir pid
  dir=$(realpath -m "$1")
  if is_running "$dir"; then
    pid=$(<"$dir/pid")
    kill -KILL "$pid"
    # Its ports are free when its last thread is gone.
    while grep -qsE '^State:\s+[^Z[:space:]]' /proc/"$pid"/task/*/status; do sleep 0.05; done
    if [[ -f $dir/sockets ]]; then xargs rm -f <"$dir/sockets"; fi
  fi
  rm -f "$dir/pid" "$dir/sockets"
}

case ${1:-}/$# in
  start/3) start "$2" "$3" ;;
  stop/2) stop "$2" ;;
  install/1) install ;;
  check/1) [[ -x $weed ]] && has curl ;;
  *) fail 'usage: s3.sh start PORT DIR | stop DIR | install | check' ;;
esac
