# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# Ottla's first start on a disk of Kafka 4.4. Beside it, MirrorMaker 2 copies the same topic from Kafka to Ottla.
# The segments are sparse files, which take 0.4 % of their size on the disk. The mirror writes real bytes, so it
# copies only MIRRORED gigabytes (0: none), and its time for all is worked out from its rate.
# Needs Linux, a JDK (25 or later) and Maven, which fetches Kafka.
#
#   ./scripts/bench.sh takeover [GIGABYTES [MIRRORED]]     default: 100 and 2
size=${1:-100} mirrored=${2:-2}
if ! [[ $size =~ ^[1-9][0-9]*$ && $mirrored =~ ^(0|[1-9][0-9]*)$ ]] || [ "$mirrored" -gt "$size" ]; then
  echo "Error: GIGABYTES is '$size' and MIRRORED is '$mirrored'; give a number from 1 on, and one from 0 to the first" >&2
  exit 2
fi
exec python3 -B tests/takeover/bench.py "$size" "$mirrored"
