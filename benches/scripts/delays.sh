# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# Delays and the order of keys in a share group. Three brokers, with workers of franz-go. Needs Linux and Go.
#
#   memory     a group takes up a backlog of delayed records: the time, the size of its state, and the brokers' memory
#   lateness   records with delays from 1 s to 30 days fall due: while they are produced, in calm, through kill -9 of their leader,
#              of their share coordinator, and of all nodes. Then `ottla share-groups --wake` wakes the rest
#   order      records a second with ottla.share.order=key, beside none
#
# Fails if a record comes early, does not come, or overtakes one of its key.
#
#   ./scripts/bench.sh delays [-parts memory,lateness,order] [-records 1000000] [-rate 25000] [-sleepers 1000,100000,1000000]
#                             [-distribution log-uniform|uniform] [-batch-bytes 16384] [-compression none]     -help names all flags
#
# The logs are in TMPDIR.
use_queues
exec "$queues" delays "$@"
