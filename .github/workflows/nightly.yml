# Runs the parts of `./scripts/test.sh long`, each on a machine of its own.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        part: [seeds, planted, soak, drills, takeover, mirror, docs, kubernetes, installs, modules, kafka_suite]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: { python-version-file: .python-version }
      - uses: actions/setup-java@v4
        with: { distribution: temurin, java-version: 25 }
      - uses: actions/setup-go@v5
        with: { go-version-file: tests/queues/go/go.mod }
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      # Only root may install system packages, and boot a system.
      - run: sudo --preserve-env=HOME env "PATH=$PATH" ./.ci/run ${{ matrix.part }} | tee "$RUNNER_TEMP/part.log"
        shell: bash # With pipefail.
      - name: The part was not skipped
        run: grep --quiet --line-regexp '1 passed, 0 failed, 0 skipped' "$RUNNER_TEMP/part.log"
