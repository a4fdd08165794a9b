name: Set up the tools
description: Installs Go, Node.js and micromamba in a Debian container, for .ci/servers and make.

runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, but the steps run as root.
    - name: Let git use the checkout
      shell: bash
      run: chown -R root:root "$GITHUB_WORKSPACE"
    # go-version-file would install the oldest patch release that go.mod allows. That release lacks
    # the later security fixes, and is too old for tools/release.mod.
    - name: Read the minor version of Go from go.mod
      id: go
      shell: bash
      run: sed -nE 's/^go ([0-9]+\.[0-9]+).*/version=\1/p' go.mod >>"$GITHUB_OUTPUT"
    - uses: actions/setup-go@v6
      with:
        go-version: ${{ steps.go.outputs.version }}
        check-latest: true
        # All jobs would share one cache entry, which the shortest job would fill.
        cache: ${{ github.job == 'ci' }}
        cache-dependency-path: '**/*.sum'
    - uses: actions/setup-node@v6
      with:
        node-version: 20
    - uses: mamba-org/setup-micromamba@v3
      with:
        micromamba-version: 2.9.0-0
        init-shell: none
        generate-run-shell: false
