"""Running clusters of Kafka and of Ottla, mirrored by Ottla. run.sh runs it; the arguments choose cases by a part of their names."""

import functools
import sys

from clients import compacted_marker, equal_producer_ids, groups_in_use, open_transaction, schemas, streams
from moves import whole_move
from runner import run_cases
from sources import emptied, made_again, old_formats, rights, slow_link, unclean_election
from standbys import standby_compacted, standby_deleted, standby_drill, standby_late_authorizer, standby_mistakes, standby_own_users, standby_replicas

VERSIONS = ("4.4", "3.9")


def name_of(case) -> str:
    return case.__name__.replace("_", "-")


CASES = {
    f"move-{version}-{'killed' if kills else 'calm'}": functools.partial(whole_move, version, kills) for kills in (False, True) for version in VERSIONS
}
CASES |= {
    f"{name_of(case)}-{version}": functools.partial(case, version)
    for case in (rights, unclean_election, made_again, emptied, open_transaction, streams)
    for version in VERSIONS
}
CASES |= {name_of(case): case for case in (slow_link, old_formats, equal_producer_ids, groups_in_use, compacted_marker, schemas)}
CASES |= {name_of(case): case for case in (standby_drill, standby_replicas, standby_deleted, standby_compacted, standby_own_users, standby_late_authorizer, standby_mistakes)}

if __name__ == "__main__":
    run_cases(CASES, sys.argv[1:])
