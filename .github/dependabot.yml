# An upgrade must also update the version in docs/design/dependencies.md. The client modules and the
# conformance suites are not listed, because they require older versions on purpose.
version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /tools]
    schedule:
      interval: monthly
    commit-message:
      prefix: deps
    # We rely on undocumented behavior of these modules, so TestVersions pins them.
    ignore:
      - dependency-name: github.com/hashicorp/go-metrics
      - dependency-name: github.com/hashicorp/memberlist
      - dependency-name: github.com/hashicorp/raft
      - dependency-name: github.com/hashicorp/raft-boltdb/v2
      - dependency-name: go.etcd.io/bbolt
      # raft-wal is pinned too, but we want to hear of the release that drops etcd 3.3.

  - package-ecosystem: npm
    directory: /tools/biome
    schedule:
      interval: monthly
    commit-message:
      prefix: tools

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/setup]
    schedule:
      interval: monthly
    commit-message:
      prefix: ci
