# shellcheck shell=bash disable=SC2154 # tests/three_brokers.sh sets $jars
# For drill_streams.sh and streams.sh.
#
#   run_streams CLASS KINDS OPTIONS ARGUMENT...    runs a program of tests/java/src once for each kind of broker
#
# The arguments are pairs such as `-rounds 3`. `-on` replaces the kinds; those among the options become system properties.
run_streams() {
  local class=$1 kinds=$2 options=$3 properties=() kind port; shift 3
  while [ $# -gt 0 ]; do
    if [ $# -ge 2 ] && [ "$1" = -on ]; then
      kinds=$2
    elif [ $# -ge 2 ] && [[ " $options " == *" $1 "* && $2 =~ ^[0-9]+$ ]]; then
      properties+=("-D${1#-}=$2")
    else
      echo "'$1 ${2:-}' is not understood: -on takes ottla, kafka or both, and each of $options a number" >&2
      exit 2
    fi
    shift 2
  done
  use_kafka
  work=$(mktemp -d)
  javac --release 25 -proc:none -d "$work/classes" -cp "$jars/*" -sourcepath tests/java/src "tests/java/src/$class.java"
  # Without it the JVMs would log as the jars of Kafka's tests say.
  cat >"$work/log4j2.properties" <<'END'
rootLogger.level = ${env:LOG_LEVEL:-warn}
rootLogger.appenderRef.file.ref = file
appender.file.type = File
appender.file.name = file
appender.file.fileName = ${env:WORK}/java.log
appender.file.layout.type = PatternLayout
appender.file.layout.pattern = %d{HH:mm:ss.SSS} %pid %p %m%n
END
  for kind in ${kinds//,/ }; do
    port=$(python3 -m free_ports 9)
    mkdir "$work/$kind"
    BOOTSTRAP=127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)) WORK=$work/$kind LOG4J_CONFIGURATION_FILE=$work/log4j2.properties \
      java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "${properties[@]}" -cp "$work/classes:$jars/*" "$class" "$kind" ||
      { echo "FAILED; the logs are in $work/$kind" >&2; exit 1; }
    rm -rf "${work:?}/$kind"
  done
  rm -rf "$work"
}
