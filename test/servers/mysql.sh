#!/usr/bin/env bash
# A real MySQL or MariaDB for tests on 127.0.0.1, with a binary log that a job can follow.
#
#   mysql.sh start PORT DIR   mysql://test:test-secret@127.0.0.1:PORT, with every privilege
#   mysql.sh stop DIR         stops it like a crash; another start with the same DIR keeps the data
#   mysql.sh install          downloads MySQL from conda-forge with micromamba, unpacks Debian's MariaDB, and creates a
#                             virtual environment with the connector's clients
#   mysql.sh check            exits with 0 if all three are installed
#   mysql.sh path             prints the PATH with that environment's Python and the command mysql first
#   mysql.sh client           prints the path of the flavor's own command mysql, and downloads MySQL's if it is missing
#
# MYSQL_FLAVOR is mysql, the default, or mariadb. MYSQL_HOME_DIR is another release of MySQL, such as DIR after
# `micromamba create -p DIR -c conda-forge mysql-server=8.0`. The port is also the server's id.
# MYSQL_OPTION is one more option for the server.
set -euo pipefail

fail() { echo "mysql.sh: $*" >&2; exit 1; }

cache=${XDG_CACHE_HOME:-$HOME/.cache}/rainstorm-tests
mysql_version=9.6
mysql_home=${MYSQL_HOME_DIR:-$cache/mysql-$mysql_version}
mariadb_home=$cache/mariadb
mariadb_libraries=$mariadb_home/usr/lib/$(uname -m)-linux-gnu
client_home=$cache/mysql-client
flavor=${MYSQL_FLAVOR:-mysql}

has_mysql() { [[ -x $mysql_home/bin/mysqld ]]; }
has_mariadb() { [[ -x $mariadb_home/client/mysql ]]; }
has_client() { [[ -f $client_home/complete-3 ]]; }

install_mysql() {
  command -v micromamba >/dev/null || fail "install micromamba first, to download MySQL $mysql_version"
  micromamba create -y -q -p "$mysql_home" -c conda-forge "mysql-server=$mysql_version" >&2
}

# The machine's package lists may be missing or outdated, and only root may update those.
own_apt() { apt-get -qq -o Dir::State::Lists="$mariadb_home/apt" -o Dir::Cache="$mariadb_home/apt" "$@"; }

# Unlike installing the packages, unpacking them needs no root and starts no service.
# It runs in a subshell, since a version manager chooses the Python of the clients by the current folder.
install_mariadb() (
  mkdir -p "$mariadb_home/apt/partial"
  cd "$mariadb_home/apt"
  local libraries='uring2|aio1(t64)?|numa1|pmem1|ndctl6|daxctl1|kmod2|edit2|ncurses6|bsd0'
  own_apt update && own_apt download "^(mariadb-(server|client)-core|lib($libraries))$" || fail 'apt-get could not download MariaDB'
  for package in *.deb; do dpkg --extract "$package" "$mariadb_home"; done
  cd ..
  rm -rf apt
  mkdir -p client
  printf '#!/bin/sh\nLD_LIBRARY_PATH=%q exec %q --no-defaults "$@"\n' "$mariadb_libraries" "$PWD/usr/bin/mariadb" >client/mysql
  chmod +x client/mysql
)

install_client() {
  python3 -m venv --clear "$client_home"
  "$client_home/bin/pip" install -q 'PyMySQL[rsa]==1.2.4' pyarrow==27.0.0
  touch "$client_home/complete-3"
}

# The unpacked client of MariaDB lacks the plug-in with which MySQL checks passwords.
own_client() {
  local home=$cache/mysql-command-$mysql_version
  if [[ $flavor == mariadb ]]; then
    echo "$mariadb_home/client/mysql"
    return
  fi
  [[ -x $home/bin/mysql ]] || micromamba create -y -q -p "$home" -c conda-forge "mysql-client=$mysql_version" >&2
  echo "$home/bin/mysql"
}

# Tests crash the server but never the machine, so it loses nothing without fsync.
options=(--no-defaults "--user=$(id -un)" --innodb-buffer-pool-size=32M --innodb-flush-log-at-trx-commit=2
  --innodb-use-native-aio=0 --performance-schema=OFF --max-allowed-packet=64M)
if [[ $flavor == mariadb ]]; then
  server=$mariadb_home/usr/sbin/mariadbd
  export LD_LIBRARY_PATH=$mariadb_libraries
  options+=("--basedir=$mariadb_home/usr" --innodb-log-file-size=8M --character-set-server=utf8mb4)
  log_options=(--binlog-format=ROW --log-slave-updates)
else
  server=$mysql_home/bin/mysqld
  options+=("--basedir=$mysql_home" --innodb-redo-log-capacity=16M --innodb-doublewrite=OFF --mysqlx=OFF)
  log_options=(--gtid-mode=ON --enforce-gtid-consistency=ON)
fi

initialize() {
  if [[ $flavor == mariadb ]]; then
    mkdir "$1"
    cat <(printf '%s;\n' 'CREATE DATABASE mysql' 'USE mysql' 'SET @auth_root_socket = NULL') \
      "$mariadb_home"/usr/share/m*/m*_{system_tables,performance_tables,system_tables_data}.sql |
      "$server" "${options[@]}" "--datadir=$1" --bootstrap
  else
    "$server" "${options[@]}" "--datadir=$1" --initialize-insecure
    # Each copy gets a UUID of its own.
    rm "$1/auto.cnf"
  fi
}

# Copying a data directory is much cheaper than initializing one, so the first of each build of the server is kept.
create_data() {
  local dir=$1 template draft
  template=$cache/$flavor-data-$(stat -Lc %s-%Y "$server")
  if [[ ! -d $template ]]; then
    draft=$(mktemp -d "$template.XXXXXX")
    initialize "$draft/data" >"$dir/log" 2>&1 || fail "the data directory was not created, see $dir/log"
    mv -T "$draft/data" "$template" 2>/dev/null || true # another test may have been faster
    rm -rf "$draft"
  fi
  cp -a "$template" "$dir/data"
}

is_running() { [[ -f $1/pid ]] && grep -qsaF -- "--datadir=$1/data" "/proc/$(<"$1/pid")/cmdline"; }

start() {
  local port=$1 dir pid
  [[ -x $server ]] || fail 'no server found: run mysql.sh install'
  mkdir -p "$2"
  dir=$(realpath "$2")
  is_running "$dir" && fail "a server already runs in $dir"
  [[ -d $dir/data ]] || create_data "$dir"
  cat >"$dir/init.sql" <<SQL
SET sql_log_bin = 0;
CREATE USER IF NOT EXISTS test IDENTIFIED BY 'test-secret';
GRANT ALL ON *.* TO test WITH GRANT OPTION;
SQL
  : >"$dir/log"
  # MySQL takes a killed server for a running one until its parent has reaped it.
  rm -f "$dir/data/socket.lock"
  setsid "$server" "${options[@]}" "${log_options[@]}" "--datadir=$dir/data" "--port=$port" --bind-address=127.0.0.1 \
    --skip-name-resolve --socket=socket "--init-file=$dir/init.sql" "--server-id=$port" --log-bin=binlog --sync-binlog=0 \
    --binlog-row-metadata=FULL ${MYSQL_OPTION:+"$MYSQL_OPTION"} </dev/null >>"$dir/log" 2>&1 &
  pid=$!
  echo "$pid" >"$dir/pid"
  until grep -q 'ready for connections' "$dir/log"; do
    kill -0 "$pid" 2>/dev/null || fail "the server did not start, see $dir/log"
    sleep 0.1
  done
}

stop() {
  local dir
  dir=$(realpath -m "$1")
  is_running "$dir" || return 0
  kill -KILL "$(<"$dir/pid")"
  while is_running "$dir"; do sleep 0.05; done
}

case ${1:-}/$# in
  install/1)
    has_mysql || install_mysql
    has_mariadb || install_mariadb
    has_client || install_client
    ;;
  check/1) has_mysql && has_mariadb && has_client ;;
  path/1) echo "$client_home/bin:$mariadb_home/client:$PATH" ;;
  client/1) own_client ;;
  start/3) start "$2" "$3" ;;
  stop/2) stop "$2" ;;
  *) fail 'usage: mysql.sh start PORT DIR | stop DIR | install | check | path | client' ;;
esac
