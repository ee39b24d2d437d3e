# shellcheck shell=bash
# For scripts that need programs from the system's packages. Only INSTALL_SYSTEM_PACKAGES=1 lets them change the machine.
#
#   need_package NAME WHAT [PACKAGE]    true if the program NAME is there, or Debian's package (of that name) could be installed;
#                                       otherwise says that WHAT is skipped, and how to get the program
#   fetch NAME [PACKAGE [VERSION]]      true if the program is there, or micromamba could fetch conda-forge's package into target/
#   need_java WHAT [PROGRAM...]         ends the script with 99 unless a JDK (25 or later), Maven and these programs are there
need_package() {
  local name=$1 what=$2 package=${3:-$1}
  local how="install it (apt-get install $package)"
  command -v "$name" >/dev/null && return
  if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
    how="install it with the system's package manager (on Debian: sudo apt-get install $package)"
  elif [ "${INSTALL_SYSTEM_PACKAGES:-}" != 1 ]; then
    how+=", or set INSTALL_SYSTEM_PACKAGES=1"
  else
    # The other lane of test.sh may be installing something, too.
    local install=(apt-get install -y -q -o DPkg::Lock::Timeout=300 "$package")
    { "${install[@]}" || { apt-get update -q && "${install[@]}"; }; } >/dev/null 2>&1 || true
    command -v "$name" >/dev/null && return
    how="'apt-get install $package' failed"
  fi
  echo "skipped: $what: $name is not on this machine; $how"
  return 1
}

fetch() {
  local prefix=${CARGO_TARGET_DIR:-$PWD/target}/${2:-$1}
  PATH=$PATH:$prefix/bin
  if ! command -v "$1" >/dev/null && command -v micromamba >/dev/null; then
    timeout 300 micromamba create --yes --quiet --prefix "$prefix" --channel conda-forge "${2:-$1}${3:+=$3}" >/dev/null 2>&1
  fi
  command -v "$1" >/dev/null
}

need_java() {
  local program
  for program in java javac mvn python3 "${@:2}"; do
    command -v "$program" >/dev/null || { echo "skipped: $1: no $program on this machine"; exit 99; }
  done
  [ "$(javac -version 2>&1 | sed 's/^javac \([0-9]*\).*/\1/')" -ge 25 ] ||
    { echo "skipped: $1: the JDK on this machine is older than 25"; exit 99; }
}
