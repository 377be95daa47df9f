name: Install tools
description: Installs the .NET SDK, Node and micromamba. ./test and ./package install everything else.
runs:
  using: composite
  steps:
    - uses: actions/setup-dotnet@v5.0.0
      with:
        dotnet-version: 10.0.401
    - uses: actions/setup-node@v6.0.0
      with:
        node-version: 20.20.2
    - uses: mamba-org/setup-micromamba@v3.2.1
      with:
        micromamba-version: 2.3.2-0
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
