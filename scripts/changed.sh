#!/usr/bin/env bash
# Checks the crates that a change touches: format, clippy and their tests. Then clippy looks at their users.
#
#   ./scripts/test.sh changed            what differs from the upstream branch, or without one from the last commit
#   ./scripts/test.sh changed COMMIT     what differs from that commit
set -euo pipefail
cd "$(dirname "$0")/.."

base=${1:-$(git merge-base HEAD '@{upstream}' 2>/dev/null || echo HEAD)}
git rev-parse --quiet --verify "$base^{commit}" >/dev/null || { echo "changed.sh: '$base' is no commit" >&2; exit 2; }

# Prints the crates whose tests a changed file calls for, by their folders in src, and the other tests, as --test=NAME.
affected_by() {
  local folder=${1#src/}
  folder=${folder%%/*}
  case $1 in
    Cargo.toml | Cargo.lock) find src -mindepth 1 -maxdepth 1 -type d -exec basename {} \; ;;
    # Most of their tests start a node.
    src/handlers/* | src/mirror/* | src/node/* | src/shares/* | src/tiering/*) printf '%s\n' "$folder" broker ;;
    src/protocol/*) printf '%s\n' protocol --test=protocol ;;
    src/*/*) [ ! -d "src/$folder" ] || echo "$folder" ;;
    docs/keys.md | cluster-configs/*.properties | tests/kafka/configs.txt | tests/kafka/defaults.txt) echo config ;;
    docs/compatibility.md | docs/metrics.md | docs/security.md | cluster-configs/*.json) echo broker ;;
    src/lib.rs) echo node ;;
    tests/takeover/*.tar.gz) echo takeover ;;
    tests/protocol/* | fuzz/*) echo --test=protocol ;;
    tests/sim/*) echo --test=sim ;;
    tests/cluster/*) echo --test=cluster ;;
  esac
}

crates=() tests=(--test=tidy)
while read -r name; do
  if [[ $name == --test=* ]]; then tests+=("$name"); else crates+=("--package=ottla-${name//_/-}"); fi
done < <(
  { git diff --name-only --no-renames "$base"; git ls-files --others --exclude-standard; } |
    while read -r file; do affected_by "$file"; done | sort -u
)
echo "changed since $(git rev-parse --short "$base"): ${crates[*]#--package=} ${tests[*]#--test=}"

cargo fmt --all --check
if [ ${#crates[@]} -gt 0 ]; then
  # tests/features/Cargo.toml says why it is named.
  crates+=(--package=ottla-features)
  cargo clippy --locked --quiet "${crates[@]}" --lib --tests -- -D warnings
  cargo test --locked --quiet "${crates[@]}" --lib -- --test-threads=8
fi
cargo test --locked --quiet "${tests[@]}"
cargo clippy --locked --quiet --all-targets -- -D warnings
