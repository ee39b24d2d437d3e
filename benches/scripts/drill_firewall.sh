# shellcheck shell=bash
# Separate controllers that cannot connect to the brokers, for each pair of security protocols.
# Three controllers and three brokers form a cluster. A broker is killed, and then the active controller. Prints how long a new
# client then needed to write, or to create a topic. Fails if a live broker is fenced, or a record is lost or duplicated.
# Needs Linux with user namespaces, iproute2 and nftables.
#
#   ./scripts/bench.sh drill_firewall [--controllers PROTOCOL...] [--brokers PROTOCOL...] [--firewall drop|reject]     default: all 32
#   ./scripts/bench.sh drill_firewall --upgrade-from "$(tests/upgrade/released.sh)" [--brokers-first]
#
# An upgrade forms each cluster with the old binary, and replaces it node by node. As 0.3.0 needs, the controllers then have the
# brokers' credentials, and the firewall comes only afterwards.
. benches/scripts/shared/outages.sh
run_in_namespace firewall_drill "$@"
