# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# Tiered storage on one broker. Needs Linux, and SeaweedFS, which micromamba fetches into target/.
#
#   reads    the same records are read from local files, uploaded, and read from the store: MB/s, the requests for a GB, and the
#            latency of a producer on another topic meanwhile. The broker, the S3 server and the clients share the machine
#   memory   what the broker keeps for each segment in the store. This part has its files in /dev/shm, 500 MB for 100,000
#   restore  the time in which an empty cluster is restored from the objects of a lost one
#
#   ./scripts/bench.sh tiering [--parts reads,memory,restore] [--store s3|folder] [--megabytes 2000] [--segment-megabytes 1024]
#                              [--segments 100000] [--objects 10000]
#
# The logs and the store are in TMPDIR.
. tests/tiering/prepare.sh
exec "${python[@]}" tests/tiering/bench.py "$@"
