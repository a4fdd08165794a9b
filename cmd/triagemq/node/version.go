package node

import (
	"regexp"
	"runtime/debug"
	"strings"
)

// module is what a build names this source by.
const module = "github.com/triagemq/triagemq"

// next is the release that this source leads up to; .ci/release moves it on.
const next = "0.4.0"

// Version is the product's version, as server-properties, gossip and `triagemq version` show it: that of the tag it was built from, and of any other commit next with the commit, as in 0.3.0-dev+a0edd7712345.
var Version = versionOf(debug.ReadBuildInfo())

// untagged matches the versions that the go command makes up for commits without a tag.
var untagged = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12}(\+dirty)?)$`)

// versionOf finds the version in what the go command writes into a program: this module's own, or, in programs that import it, that of a dependency. A build without git has none.
func versionOf(info *debug.BuildInfo, ok bool) string {
	if !ok {
		return next + "-dev"
	}
	v := info.Main.Version
	for _, dep := range info.Deps {
		if dep.Path == module {
			v = dep.Version
		}
	}
	if m := untagged.FindStringSubmatch(v); m != nil {
		return next + "-dev+" + strings.ReplaceAll(m[1], "+", ".")
	}
	if !strings.HasPrefix(v, "v") {
		return next + "-dev"
	}
	return v[1:]
}
