# shellcheck shell=bash
# Runs the small programs of this folder with the oldest and the newest release of each client, against the brokers in
# BOOTSTRAP. For tests/clients/run.sh, after tests/three_brokers.sh.
#
# The newest releases are those in tests/clients/requirements.txt. The oldest, in oldest.txt, need Python 3.7, which comes
# from conda-forge if it is not there; kafka-go needs Go. What cannot be had is skipped.
releases=tests/clients/releases
installed=$target/releases

# Sets $python to a program of that name, or fetches it.
find_python() {
  # pyenv has a program of each name, which works only for the version that is chosen.
  for python in "$(command -v "$1")" "$(pyenv whence --path "$1" 2>/dev/null | head -n 1)" "$installed/$1/bin/$1"; do
    if "$python" -m pip --version >/dev/null 2>&1; then return; fi
  done
  timeout 300 micromamba create --yes --quiet --prefix "$installed/$1" --channel conda-forge "python=${1#python}" pip >/dev/null 2>&1
}

# Installs these packages for this Python into a folder of their own, $packages.
install_packages() {
  packages=$installed/$(IFS=+; echo "$*")
  [ -e "$packages/installed" ] || {
    PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ROOT_USER_ACTION=ignore \
      "$python" -m pip install --quiet --only-binary :all: --target "$packages" "$@" && touch "$packages/installed"
  }
}

install_kafka_go() {
  local module=go.mod
  [ "$1" = newest ] || module=$1.mod
  GOMODCACHE=$installed/go-modules go build -C "$releases/go" -modcacherw -modfile "$module" -o "$installed/kafka-go-$1" . 2>/dev/null
}

# Runs all programs, or those that the arguments name: `releases`, or one as `with_aiokafka-oldest`.
run_releases() {
  local wanted=" ${*:-releases} " program name packages needed release
  is_wanted() { [[ $wanted == *" releases "* || $wanted == *" $1 "* ]]; }
  while read -r program name needed; do
    is_wanted "$program-oldest" || continue
    # shellcheck disable=SC2086 # several packages
    if find_python "$name" && install_packages $needed; then
      attempt "$program-oldest" env PYTHONPATH="$packages" timeout 120 "$python" "$releases/$program.py" || failed=98
    else
      echo "skipped: $needed cannot be had for $name"
    fi
  done < <(grep -v '^#' "$releases/oldest.txt")
  for program in "$releases"/with_*.py; do
    name=$(basename "$program" .py)-newest
    if is_wanted "$name"; then attempt "$name" timeout 120 "$venv/bin/python" "$program" || failed=98; fi
  done
  for release in oldest newest; do
    is_wanted "kafka-go-$release" || continue
    if install_kafka_go "$release"; then
      attempt "kafka-go-$release" timeout 120 "$installed/kafka-go-$release" || failed=98
    else
      echo "skipped: kafka-go's $release release cannot be built"
    fi
  done
}
