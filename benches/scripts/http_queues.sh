# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# Workers over HTTP behind a load balancer, beside franz-go's share consumers, and while each node is killed.
# Three nodes behind HAProxy; jobs with delays and an order of keys. Fails if one is lost, early or out of order, if a
# worker idles while jobs come, or if a partition pauses for more than 2 s. Needs Go and HAProxy.
#
#   ./scripts/bench.sh http_queues [-jobs 100000] [-workers 50] [-seconds 90] [-only-kills]
. tests/system_packages.sh
need_package haproxy "http_queues" || exit 99
use_queues
exec "$queues" http "$@"
