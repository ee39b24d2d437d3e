# Builds and tests the packages on Linux and on a Mac. For a tag it also signs and publishes them.
# CONTRIBUTING.md lists the variables and secrets that this needs.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: { python-version-file: .python-version }
      - if: github.ref_type == 'tag'
        run: ./scripts/package.sh --tag "$GITHUB_REF_NAME"

  test:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 120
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
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: ./.ci/run

  # Each processor builds and tests its own, without emulation.
  linux:
    needs: version
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, target: x86_64-unknown-linux-musl }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-musl }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: { python-version-file: .python-version }
      - uses: azure/setup-helm@v4
      - run: |
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          sudo apt-get update
          sudo apt-get install --yes rpm mmdebstrap umoci skopeo debootstrap debian-archive-keyring systemd-container bubblewrap
      - run: ./scripts/package.sh --target ${{ matrix.target }} deb rpm tar image wheel npm --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      # The binary of the last release is built here, so that root finds it.
      - run: |
          tests/upgrade/released.sh
          sudo --preserve-env=PATH env PACKAGES=target/packages tests/packages/run.sh
      - uses: actions/upload-artifact@v4
        with: { name: "${{ matrix.target }}", path: target/packages/ottla* }

  macos:
    needs: version
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: { python-version-file: .python-version }
      # The linker signs the binary for arm64 as macOS requires. It is not notarised.
      - run: ./scripts/package.sh tar wheel npm --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - run: >-
          PACKAGES=target/packages PYTHONPATH=tests/clients python3 tests/packages/main.py
          wheel_runs_dev_in_a_fresh_environment npm_package_runs_dev_in_an_empty_folder
      - uses: actions/upload-artifact@v4
        with: { name: macos, path: target/packages/ottla* }

  # It can run again if it has failed halfway.
  publish:
    if: github.ref_type == 'tag'
    needs: [test, linux, macos]
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      contents: write
      packages: write
      id-token: write
    env:
      IMAGE: ${{ vars.IMAGE }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
      - uses: azure/setup-helm@v4
      - uses: sigstore/cosign-installer@v3
      # The package `ottla` for npm is among the files of each job, with the same contents.
      - uses: actions/download-artifact@v4
        with: { pattern: "*-musl", path: parts }
      - uses: actions/download-artifact@v4
        with: { name: macos, path: parts/macos }
      - name: Sign the checksums of all files
        run: |
          echo "VERSION=${GITHUB_REF_NAME#v}" >>"$GITHUB_ENV"
          mkdir -p target/packages wheels
          for part in parts/*; do cp "$part"/* target/packages; done
          cp target/packages/*.whl wheels
          ./scripts/package.sh chart formula source --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" --image "${IMAGE:?set the variable IMAGE}"
          cosign sign-blob --yes --bundle target/packages/SHA256SUMS.sigstore.json target/packages/SHA256SUMS
      - name: Publish and sign the image and the chart
        env:
          USER_NAME: ${{ secrets.REGISTRY_USER || github.actor }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: |
          docker login --username "$USER_NAME" --password-stdin "${IMAGE%%/*}" <<<"$PASSWORD"
          for cpu in amd64 arm64; do
            skopeo copy "docker-archive:target/packages/ottla-$VERSION-$cpu.image.tar" "docker://$IMAGE:$VERSION-$cpu"
          done
          docker buildx imagetools create --tag "$IMAGE:$VERSION" --tag "$IMAGE:latest" "$IMAGE:$VERSION-"{amd64,arm64}
          cosign sign --yes --recursive "$IMAGE@$(skopeo inspect --format '{{.Digest}}' "docker://$IMAGE:$VERSION")"
          helm push "target/packages/ottla-chart-$VERSION.tgz" "oci://${IMAGE%/*}/charts" 2>&1 | tee pushed
          cosign sign --yes "${IMAGE%/*}/charts/ottla@$(awk '/^Digest:/ { print $2 }' pushed)"
      - name: Publish the files
        run: |
          awk '/^## / { section++; next } section == 1' CHANGELOG.md >notes.md
          gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --title "Ottla $VERSION" --notes-file notes.md
          gh release upload "$GITHUB_REF_NAME" --clobber target/packages/*
      - uses: pypa/gh-action-pypi-publish@release/v1
        with: { packages-dir: wheels, skip-existing: true }
      # Trusted publishing needs npm 11.5.1 or later.
      - uses: actions/setup-node@v4
        with: { node-version: 26, check-latest: true }
      # The platforms first: the package that people name depends on them.
      - name: Publish for npm
        run: |
          for package in ./target/packages/ottla-npm-{linux,darwin}-*.tgz "./target/packages/ottla-npm-$VERSION.tgz"; do
            name=$(tar -xOf "$package" package/package.json | jq -r .name)
            [ -n "$(npm view "$name@$VERSION" version)" ] || npm publish --access public "$package"
          done
      # cargo binstall finds the archives by the crate's repository.
      - name: Publish the crates
        env:
          CARGO_REGISTRY_TOKEN: ${{ secrets.CARGO_REGISTRY_TOKEN }}
        run: |
          sed -i -e 's|^publish = false|publish = true|' -e "/^default-run/a repository = \"$GITHUB_SERVER_URL/$GITHUB_REPOSITORY\"" Cargo.toml
          missing=()
          for crate in $(cargo metadata --no-deps --format-version 1 | jq -r '.packages[] | select(.publish == null).name'); do
            (cd / && cargo info "$crate@$VERSION") || missing+=("--package=$crate")
          done
          [ ${#missing[@]} -eq 0 ] || cargo publish --locked --allow-dirty --no-verify "${missing[@]}"
      - name: Publish the formula
        if: vars.HOMEBREW_TAP
        env:
          GH_TOKEN: ${{ secrets.HOMEBREW_TAP_TOKEN }}
          FILE: repos/${{ vars.HOMEBREW_TAP }}/contents/Formula/ottla.rb
        run: |
          before=$(gh api "$FILE" --jq .sha) || before=
          gh api --method PUT "$FILE" -f "message=Ottla $VERSION" -f "content=$(base64 -w0 target/packages/ottla.rb)" ${before:+-f "sha=$before"}
