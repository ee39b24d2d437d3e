# shellcheck shell=bash
# For run.sh and benches/scripts/tiering.sh, once $OTTLA is set: fetches SeaweedFS and the clients, and sets $python.
. tests/system_packages.sh
. tests/three_brokers.sh
use_python tests/clients/requirements.txt confluent_kafka cryptography
python=("$venv/bin/python" -B)
PYTHONPATH+=:tests/takeover
fetch weed seaweedfs 4.18 || true

# The brokers get their keys from a file of the test's. Nothing may lead them to a real account, or to the machine's role.
for name in "${!AWS_@}"; do unset "$name"; done
export AWS_EC2_METADATA_DISABLED=true
