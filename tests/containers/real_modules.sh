#!/usr/bin/env bash
# The Kafka modules of Testcontainers for Java, Python and Node themselves start the image, against a stand-in for the
# engine (engine_api.py). It is no part of test.sh: it needs a JDK (25 or later), Maven and npm, which fetch the modules.
# OTTLA names a binary to test instead of building one.
#
#   tests/containers/real_modules.sh [java] [python] [node]
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/containers/sandbox.sh
modules=tests/containers/modules
built=$target/testcontainers
mkdir -p "$built"
[ $# -gt 0 ] || set -- java python node

for language in "$@"; do
  case $language in
    java)
      if is_outdated "$built/jars" $modules/pom.xml; then
        rm -rf "$built/jars"
        mvn --quiet --batch-mode --file $modules/pom.xml dependency:copy-dependencies -DoutputDirectory="$built/jars"
      fi
      program=(java -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=error -cp "$built/jars/*" "$modules/Modules.java")
      ;;
    python)
      use_python $modules/requirements.txt testcontainers confluent_kafka
      program=("$venv/bin/python" "$modules/module.py")
      ;;
    node)
      if is_outdated "$built/node_modules" $modules/package.json; then
        cp $modules/package.json "$built"
        npm install --silent --ignore-scripts --prefix "$built"
      fi
      program=(env NODE_PATH="$built/node_modules" KAFKAJS_NO_PARTITIONER_WARNING=1 node "$modules/module.cjs")
      ;;
    *) echo "Error: there is no program for '$language'; there are: java python node" >&2; exit 2 ;;
  esac
  (in_sandbox python3 tests/containers/engine_api.py timeout 180 "${program[@]}")
done
