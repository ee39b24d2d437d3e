# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# Runs a drill of tests/outages in a network of its own, from which nothing can be fetched.
run_in_namespace() {
  use_python tests/clients/requirements.txt confluent_kafka cryptography
  PYTHONPATH+=:benches/scripts/shared exec unshare --map-root-user --net "$venv/bin/python" -Bu "tests/outages/$1.py" "${@:2}"
}
