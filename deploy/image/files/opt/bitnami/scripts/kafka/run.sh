#!/bin/bash
# Starts a node from Kafka's environment. Scripts in Bitnami's folder for them run first, once for each volume.
set -e
done_file=/bitnami/kafka/.user_scripts_initialized
if [ ! -e "$done_file" ] && compgen -G '/docker-entrypoint-initdb.d/*.sh' >/dev/null; then
  for script in /docker-entrypoint-initdb.d/*.sh; do
    echo "Running $script"
    # shellcheck disable=SC1090
    if [ -x "$script" ]; then "$script"; else . "$script"; fi
  done
  touch "$done_file"
fi
exec ottla broker --kafka-environment "$@"
