name: Release

on:
  push:
    tags: ['v*']
  # A rehearsal: it tests and builds the packages, and publishes nothing.
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yaml
    with:
      repetitions: true

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # The image and the oldest supported libc are those of Debian 12. The test of the packages boots a container.
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install what the checkout and .NET need
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git libicu72 procps xz-utils
      - uses: actions/checkout@v5.0.0
        with:
          persist-credentials: false
      - uses: ./.github/actions/tools
      - run: ./package
      - run: eng/package/test
      - run: eng/package/rehearse "$TAG"
        env:
          TAG: ${{ github.event_name == 'push' && github.ref_name || '' }}
      - uses: actions/upload-artifact@v6.0.0
        with:
          name: release
          path: artifacts/release
          if-no-files-found: error

  publish:
    if: github.event_name == 'push'
    needs: [test, package]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/checkout@v5.0.0
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3.2.1
        with:
          micromamba-version: 2.3.2-0
          init-shell: none
      - uses: actions/download-artifact@v7.0.0
        with:
          name: release
          path: artifacts/release
      - name: Publish the image and the chart
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          eng/package/publish "${GITHUB_REF_NAME#v}" "ghcr.io/$GH_REPO"
      - name: Publish the packages
        run: gh release create "$GITHUB_REF_NAME" artifacts/release/* --verify-tag --generate-notes
