#!/bin/bash
# Writes a pod's server.properties and client.properties: the chart's keys, and what only the pod knows or may know.
# settings.sh has the chart's values for it.
set -euo pipefail
shopt -s inherit_errexit
chart=/etc/ottla/chart
# shellcheck source=/dev/null
. "$chart/settings.sh"
ordinal=${POD_NAME##*-}
host=$POD_NAME.$domain
umask 077

fail() { echo "Error: $*" >&2; exit 1; }

password() {
  [ -s "/etc/ottla/passwords/$1" ] || fail "the secret $passwords_secret has no $1"
  cat "/etc/ottla/passwords/$1"
}

# In double quotes, escaped once for the login module or the list of users, and once more for the properties file.
quoted() { printf '"%s"' "$(printf %s "$1" | sed 's/[\\"]/\\&/g; s/\\/\\\\/g')"; }

# login_module MECHANISM [USER PASSWORD]: without its end, so that users may follow.
login_module() {
  local module=scram.ScramLoginModule
  [ "$1" != PLAIN ] || module=plain.PlainLoginModule
  printf 'org.apache.kafka.common.security.%s required' "$module"
  [ $# -eq 1 ] || printf ' username=%s password=%s' "$(quoted "$2")" "$(quoted "$3")"
}

# node_login LISTENER MECHANISM USER KEY_OF_THE_SECRET
node_login() {
  local secret accepted=
  secret=$(password "$4")
  [ "$2" != PLAIN ] || accepted=" user_$3=$(quoted "$secret")"
  echo "listener.name.$1.${2,,}.sasl.jaas.config=$(login_module "$2" "$3" "$secret")$accepted;"
}

client_logins() {
  local list secrets index listener mechanism accepted first=()
  if [ -n "${client_listeners[*]}" ] && [ -n "${users[*]}" ]; then
    list=$(password client-passwords)
    IFS=, read -r -a secrets <<<"$list"
    [ ${#secrets[@]} -eq ${#users[@]} ] ||
      fail "sasl.client.users has ${#users[@]} users, but client-passwords in the secret $passwords_secret has ${#secrets[@]}"
  else
    users=()
  fi
  for mechanism in "${mechanisms[@]}"; do
    accepted=
    for index in "${!users[@]}"; do
      if [ "$mechanism" = PLAIN ]; then
        accepted+=" user_${users[index]}=$(quoted "${secrets[index]}")"
      else
        first+=("$mechanism=[name=${users[index]},password=$(quoted "${secrets[index]}")]")
      fi
    done
    for listener in "${client_listeners[@]}"; do
      echo "listener.name.$listener.${mechanism,,}.sasl.jaas.config=$(login_module "$mechanism")$accepted;"
    done
  done
  if [ -s /etc/ottla/passwords/prometheus-password ]; then
    first+=("SCRAM-SHA-512=[name=prometheus,password=$(quoted "$(password prometheus-password)")]")
  fi
  [ ${#first[@]} -eq 0 ] || (IFS=,; echo "ottla.bootstrap.scram.users=${first[*]}")
}

# The line of this pod is HOST PORT; a word in capitals stands for what is known only now.
external_address() {
  local name port
  read -r name port < <(sed -n "$((ordinal + 1))p" "$chart/external-addresses") ||
    fail "the chart has no address for $POD_NAME: change the number of brokers with Helm, as broker.replicaCount"
  case $name in
    LOAD_BALANCER) name=$(ottla kubernetes --address-of "$POD_NAME-external") ;;
    HOST_IP) name=$HOST_IP ;;
  esac
  [[ $name != *:* ]] || name=[$name]
  echo "$name:$port"
}

node_keys() {
  local roles=() listeners=() advertised=() listener
  if [ "$is_broker" = true ]; then
    roles+=(broker)
    for listener in "${broker_listeners[@]}"; do
      listeners+=("${listener%:*}://:${listener#*:}")
      advertised+=("${listener%:*}://$host:${listener#*:}")
    done
    if [ -n "$external_listener" ]; then
      listeners+=("${external_listener%:*}://:${external_listener#*:}")
      listener=${external_listener%:*}://$(external_address)
      advertised+=("$listener")
    fi
    if [ "$has_racks" = true ]; then
      printf broker.rack=
      ottla kubernetes --zone-of "$NODE_NAME"
    fi
  fi
  if [ "$ordinal" -lt "$controllers" ]; then
    roles+=(controller)
    listeners+=("${controller_listener%:*}://:${controller_listener#*:}")
    advertised+=("${controller_listener%:*}://$host:${controller_listener#*:}")
  fi
  local IFS=,
  printf '%s\n' "node.id=$((first_id + ordinal))" "process.roles=${roles[*]}" "listeners=${listeners[*]}" \
    "advertised.listeners=${advertised[*]}"
}

{
  node_keys
  [ ${#interbroker_login[@]} -eq 0 ] || node_login "${interbroker_login[@]}" inter-broker-password
  [ ${#controller_login[@]} -eq 0 ] || node_login "${controller_login[@]}" controller-password
  client_logins
  # Of two lines with one key the later one counts.
  cat "$chart/server.properties"
} >/run/ottla/server.properties

{
  cat "$chart/client.properties"
  if [ ${#interbroker_login[@]} -gt 0 ]; then
    echo "sasl.jaas.config=$(login_module "${interbroker_login[@]:1}" "$(password inter-broker-password)");"
  fi
} >/run/ottla/client.properties
