#!/usr/bin/env bash
# A Kubernetes API server for tests on 127.0.0.1, with Helm and kubectl. It validates manifests, but runs no pod.
#
#   kubernetes.sh start PORT DIR   writes DIR/kubeconfig; the server and its etcd take the ports up to PORT+2
#   kubernetes.sh stop DIR         kills them
#   kubernetes.sh install          downloads the programs from conda-forge, which needs micromamba
#   kubernetes.sh check            succeeds if they are installed
#   kubernetes.sh bin              prints their folder
set -euo pipefail

version=1.34
home=${XDG_CACHE_HOME:-$HOME/.cache}/rainstorm-tests/kubernetes-$version
bin=$home/bin

fail() { echo "kubernetes.sh: $*" >&2; exit 1; }

check() { [[ -x $bin/kube-apiserver && -x $bin/kubectl && -x $bin/etcd && -x $bin/helm ]]; }

install() {
  command -v micromamba >/dev/null || fail 'install micromamba first'
  micromamba create -y -q -p "$home" -c conda-forge \
    "kubernetes-server=$version" "kubernetes-client=$version" etcd kubernetes-helm=4 >&2
}

# The servers run in DIR. That is compared, since the id in an old file may be another process's by now.
is_running() { [[ -f $1/$2.pid && /proc/$(<"$1/$2.pid")/cwd -ef $1 ]]; }

launch() {
  setsid "$bin/$1" "${@:2}" </dev/null >"$1.log" 2>&1 &
  echo $! >"$1.pid"
}

start() {
  local port=$1 store=http://127.0.0.1:$(($1 + 1))
  mkdir -p "$2"
  cd "$2"
  openssl genrsa -out accounts.key 2048 2>/dev/null
  echo 'test-token,test,1,system:masters' >tokens.csv
  cat >kubeconfig <<YAML
{ apiVersion: v1, kind: Config, current-context: test,
  clusters: [{ name: test, cluster: { server: 'https://127.0.0.1:$port', certificate-authority: certs/apiserver.crt } }],
  users: [{ name: test, user: { token: test-token } }],
  contexts: [{ name: test, context: { cluster: test, user: test } }] }
YAML
  launch etcd --data-dir etcd --listen-client-urls "$store" --advertise-client-urls "$store" \
    --listen-peer-urls "http://127.0.0.1:$((port + 2))"
  launch kube-apiserver --etcd-servers "$store" --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
    --secure-port "$port" --cert-dir certs --endpoint-reconciler-type none --token-auth-file tokens.csv \
    --service-cluster-ip-range 10.96.0.0/24 --service-account-issuer https://127.0.0.1 \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key
  for _ in {1..600}; do
    "$bin/kubectl" --kubeconfig kubeconfig get --raw /readyz >/dev/null 2>&1 && return
    sleep 0.5
    is_running "$PWD" kube-apiserver && is_running "$PWD" etcd || break
  done
  stop "$PWD"
  fail "the server did not start: $(tail -n 3 kube-apiserver.log etcd.log)"
}

stop() {
  for program in kube-apiserver etcd; do
    if is_running "$1" $program; then kill -KILL "$(<"$1/$program.pid")"; fi
  done
}

case ${1:-} in
  start) start "$2" "$3" ;;
  stop) stop "$2" ;;
  install) check || install ;;
  check) check ;;
  bin) echo "$bin" ;;
  *) fail 'usage: kubernetes.sh start PORT DIR | stop DIR | install | check | bin' ;;
esac
