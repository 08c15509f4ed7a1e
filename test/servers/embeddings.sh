#!/usr/bin/env bash
# What the guide to document indexes needs: an embedding model with its library, and pgvector for the newer PostgreSQL
# of postgres.sh.
#
#   embeddings.sh install   installs them, unless they are there
#   embeddings.sh check     succeeds if they are
#   embeddings.sh bin       prints the folder of the Python that has the library
set -euo pipefail

postgres=$(dirname "$0")/postgres.sh
home=${XDG_CACHE_HOME:-$HOME/.cache}/rainstorm-tests/embeddings

has_pgvector() { [[ -f $(dirname "$("$postgres" bin failover)")/lib/vector.so ]]; }

case ${1:-} in
  install)
    "$postgres" install
    has_pgvector ||
      micromamba install -y -q --freeze-installed -p "$(dirname "$("$postgres" bin failover)")" -c conda-forge pgvector >&2
    [[ ! -f $home/complete-1 ]] || exit 0
    python3 -m venv --clear "$home"
    # huggingface_hub 2.10 fails with OverflowError if HF_HUB_ETAG_TIMEOUT is very large, as it is for some mirrors.
    "$home/bin/pip" install -q model2vec==0.13.0 huggingface_hub==1.33.0
    "$home/bin/python3" -c "import model2vec; model2vec.StaticModel.from_pretrained('minishlab/potion-base-8M')"
    touch "$home/complete-1"
    ;;
  check) [[ -f $home/complete-1 ]] && has_pgvector ;;
  bin) echo "$home/bin" ;;
  *) echo 'usage: embeddings.sh install | check | bin' >&2; exit 1 ;;
esac
