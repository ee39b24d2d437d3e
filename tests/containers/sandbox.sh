# shellcheck shell=bash
# For scripts that run the image without an engine. Ends the script with 99 where that cannot be done.
#
#   in_sandbox COMMAND...    assembles the image's root folder, names it in IMAGE_ROOT, and runs the command as root of new
#                            namespaces, without a network
#
# OTTLA names a binary to test instead of building one.
skip() { echo "skipped: containers: $*"; exit 99; }
PATH=$PATH:/usr/sbin:/sbin
command -v dpkg-query >/dev/null || skip "the image is assembled from Debian's packages, and this system has none"
. tests/system_packages.sh
for need in bwrap:bubblewrap ip:iproute2 busybox:busybox nc.openbsd:netcat-openbsd openssl:openssl; do
  need_package "${need%:*}" containers "${need#*:}" || exit 99
done
isolated=(unshare --user --map-root-user --net)
"${isolated[@]}" sh -c 'ip link add br0 type bridge && ip link add v0 type veth peer name v1 &&
  bwrap --unshare-all --uid 1 --ro-bind / / --proc /proc --dev /dev true' >/dev/null 2>&1 ||
  skip "this machine allows no user namespaces with a network of their own"
. tests/three_brokers.sh

in_sandbox() {
  work=$(mktemp -d)
  # In the namespace, where folders without the right to write can be removed.
  trap '"${isolated[@]}" rm -rf "$work"' EXIT
  deploy/image/assemble.sh "$OTTLA" "$work/root"
  IMAGE_ROOT=$work/root "${isolated[@]}" "$@"
}
