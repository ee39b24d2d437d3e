# shellcheck shell=bash
# Builds the program in go/, which uses share groups with franz-go. For scripts that have set $target.
#
#   build_queues     sets $queues; fails without Go or its libraries
build_queues() {
  queues=$target/queues/queues
  GOMODCACHE=$target/queues/go/modules go build -C tests/queues/go -modcacherw -o "$queues" .
}
