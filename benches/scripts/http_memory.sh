# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# A node's memory beside HTTP clients that read nothing. Needs Linux. Fails if the node's anonymous memory passes 256 MB.
#
#   ./scripts/bench.sh http_memory [CLIENTS [CASE...]]     default: 200 clients, all cases
use_python tests/clients/requirements.txt confluent_kafka
exec "$venv/bin/python" -B tests/console/memory_under_load.py "$@"
