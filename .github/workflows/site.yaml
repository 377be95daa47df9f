name: Site

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5.0.0
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3.2.1
        with:
          micromamba-version: 2.3.2-0
          init-shell: none
      - run: eng/site/build
      - uses: actions/upload-pages-artifact@v4.0.0
        with:
          path: artifacts/site

  # Needs "GitHub Actions" as the source of Pages in the settings of the repository.
  publish:
    if: github.event_name == 'push' && github.event.repository.has_pages
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    concurrency: pages
    environment: github-pages
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/deploy-pages@v4.0.5
