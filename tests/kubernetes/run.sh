#!/usr/bin/env bash
# The Helm chart on Kubernetes' own API server and controllers. The test plays the kubelet, the scheduler, DNS and load
# balancers, and runs the pods from the image's root folder. All of it is in namespaces of its own, without a network.
#
#   tests/kubernetes/run.sh [NAME...]
#
# Kubernetes, etcd and Helm come from conda-forge, unless they are on the PATH. OTTLA names a binary to test instead of building one.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/containers/sandbox.sh
for need in kube-apiserver:kubernetes-server kubectl:kubernetes-client etcd:etcd helm:kubernetes-helm; do
  fetch "${need%:*}" "${need#*:}" || skip "${need%:*} is not on this machine, and micromamba cannot fetch it"
done
use_python tests/clients/requirements.txt confluent_kafka
RELEASED=$(tests/upgrade/released.sh)
export RELEASED PYTHONPATH=tests/clients:tests/containers
in_sandbox unshare --mount "$venv/bin/python" tests/kubernetes/main.py "$@"
