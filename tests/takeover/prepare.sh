# shellcheck shell=bash
# prepare NAME [PROGRAM...]: ends with 99 unless Kafka and these programs can run here. Builds Ottla, unless OTTLA names a binary.
prepare() {
  local name=$1 program
  shift
  skip() { echo "skipped: $name: $*"; exit 99; }
  for program in java javac mvn "$@"; do
    command -v "$program" >/dev/null || skip "no $program on this machine"
  done
  [ "$(javac -version 2>&1 | sed 's/^javac \([0-9]*\).*/\1/')" -ge 17 ] || skip 'the JDK on this machine is older than 17'
  if [ -z "${OTTLA:-}" ]; then
    cargo build --locked --quiet
    OTTLA=${CARGO_TARGET_DIR:-target}/debug/ottla
  fi
  OTTLA=$(realpath "$OTTLA")
  export OTTLA
}
