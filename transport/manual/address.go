package manual

import (
	"path"
	"strings"
)

const changelogName = "CHANGELOG.md"

// An address is the part of a URL that follows /docs/. It equals the path below docs in the
// repository, except for the index and the two pages that are outside that directory.
var specialAddresses = map[string]string{
	IndexName:     "",
	"README.md":   "introduction.md",
	changelogName: "changelog.md",
}

// searchAddress is the address of the search results.
const searchAddress = "search"

// addressOf returns the address of a page or a file.
func addressOf(name string) string {
	address, special := specialAddresses[name]
	if special {
		return address
	}
	return strings.TrimPrefix(name, "docs/")
}

// nameAt is the inverse of addressOf.
func nameAt(address string) string {
	for name, special := range specialAddresses {
		if address == special {
			return name
		}
	}
	return "docs/" + address
}

// ShortName returns the shortest reference to a page that Manual.Markdown accepts.
func ShortName(name string) string {
	if name == IndexName {
		return "README"
	}
	return strings.TrimSuffix(strings.TrimSuffix(addressOf(name), ".md"), "/README")
}

// pathToRoot returns the relative URL of /docs/ as seen from an address. All links are relative, so
// that they also work behind a reverse proxy that adds a prefix.
func pathToRoot(address string) string {
	depth := strings.Count(address, "/")
	if depth == 0 {
		return "./"
	}
	return strings.Repeat("../", depth)
}

// linkTarget returns the name and the anchor to which a link on a page leads. It returns false for
// a link to another site or within the page.
func linkTarget(pageName, destination string) (name, anchor string, isLocal bool) {
	if strings.Contains(destination, ":") || strings.HasPrefix(destination, "#") {
		return "", "", false
	}
	relative, anchor, _ := strings.Cut(destination, "#")
	return path.Join(path.Dir(pageName), relative), anchor, true
}

// withAnchor appends an anchor, if there is one, to a URL or a name.
func withAnchor(base, anchor string) string {
	if anchor == "" {
		return base
	}
	return base + "#" + anchor
}
