package history

import (
	"slices"
	"time"
)

// FenceTime is how long a superseded site may still serve after it can reach its successor again.
// Nodes try to reach each other every second, and give up an attempt after two.
const FenceTime = 10 * time.Second

// These are the sites of a run with Header.Standbys.
const (
	East = "east" // active at first
	West = "west"
)

// SiteOf returns the site of a node, or "" if there is no such node.
func (h *Header) SiteOf(node string) string {
	switch {
	case slices.Contains(h.Standbys, node):
		return West
	case slices.Contains(h.Nodes, node):
		return East
	}
	return ""
}

// ActiveNodes returns the nodes that serve clients between faults, unless a disaster has happened.
func (h *Header) ActiveNodes() []string {
	return slices.DeleteFunc(slices.Clone(h.Nodes), func(node string) bool { return h.SiteOf(node) == West })
}
