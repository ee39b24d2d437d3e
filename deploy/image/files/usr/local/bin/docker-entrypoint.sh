#!/bin/bash
# The image's entry point. It always ends with exec, so that what it starts gets the container's signals.
set -eu

# True if one of the variables PREFIX + NAME is set.
any_is_set() {
  local prefix=$1 name
  for name in "${@:2}"; do [[ ! -v $prefix$name ]] || return 0; done
  return 1
}

# True if the node is described in Ottla's way: by a file in the place of the image's, or by OTTLA_ variables alone. Only
# variables that say which node this is count. Others, as for the console, go with either way; and Kubernetes sets
# KAFKA_PORT in every pod beside a service called kafka.
has_own_settings() {
  local node=(NODE_ID BROKER_ID PROCESS_ROLES LISTENERS ADVERTISED_LISTENERS CONTROLLER_QUORUM_VOTERS
    CONTROLLER_QUORUM_BOOTSTRAP_SERVERS ZOOKEEPER_CONNECT)
  cmp -s /etc/ottla/server.properties /usr/share/ottla/server.properties || return 0
  if any_is_set KAFKA_ "${node[@]}" || any_is_set KAFKA_CFG_ "${node[@]}"; then return 1; fi
  # The image's file is complete for the first of its three nodes, which so needs no variable.
  any_is_set OTTLA_ "${node[@]}" || [ "$HOSTNAME" = ottla-1 ]
}

# Names the variables that such a node does not read. One of them may be meant to keep people out.
warn_of_kafkas_variables() {
  local name unread=()
  for name in "${!KAFKA_@}"; do
    [[ $name =~ ^KAFKA_HOME$|SERVICE_HOST|SERVICE_PORT|_TCP || ${!name} == tcp://* ]] || unread+=("$name")
  done
  [ ${#unread[@]} -eq 0 ] || echo "Warning: this node has Ottla's own settings, so it does not read ${unread[*]};" \
    "begin the names of keys with OTTLA_, or run the command 'broker --kafka-environment'" >&2
}

if [ $# -eq 0 ]; then
  has_own_settings || exec /opt/bitnami/scripts/kafka/run.sh
  warn_of_kafkas_variables
  set -- broker --config /etc/ottla/server.properties
fi
if [[ $1 == */* ]] || type -P -- "$1" >/dev/null; then exec "$@"; fi
# Relative paths in Ottla's own commands start at the root, unless `docker run --workdir` names another folder.
[ "$PWD" != /home/appuser ] || cd /
exec ottla "$@"
