package group

import (
	"bytes"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
)

// accepts reports whether a join offers a protocol that all members support. The protocols that the
// joining member had before do not count, if there is such a member.
func (g *Group) accepts(c *command.JoinGroup, joining *Member) bool {
	if g.State == Empty {
		return true
	}
	if c.ProtocolType != g.ProtocolType {
		return false
	}
	return slices.ContainsFunc(c.Protocols, func(p command.NamedBytes) bool { return g.allSupport(p.Name, joining) })
}

func (g *Group) allSupport(protocol string, except *Member) bool {
	for _, m := range g.Members {
		if m != except && m.protocolIndex(protocol) < 0 {
			return false
		}
	}
	return true
}

// commonProtocols returns the protocols that all members support, in the leader's order.
func (g *Group) commonProtocols() (names []string) {
	for _, p := range g.Member(g.Leader).Protocols {
		if g.allSupport(p.Name, nil) {
			names = append(names, p.Name)
		}
	}
	return names
}

// selectProtocol lets each member vote for the common protocol that it prefers. The leader's
// preference breaks a tie.
func (g *Group) selectProtocol() string {
	candidates := g.commonProtocols()
	votes := make([]int, len(candidates))
	for _, m := range g.Members {
		for _, p := range m.Protocols {
			if i := slices.Index(candidates, p.Name); i >= 0 {
				votes[i]++
				break
			}
		}
	}
	return candidates[slices.Index(votes, slices.Max(votes))]
}

func (m *Member) protocolIndex(name string) int {
	return slices.IndexFunc(m.Protocols, func(p command.NamedBytes) bool { return p.Name == name })
}

// Metadata returns the member's metadata for a protocol, or nil if it does not support it.
func (m *Member) Metadata(protocol string) []byte {
	if i := m.protocolIndex(protocol); i >= 0 {
		return m.Protocols[i].Data
	}
	return nil
}

func equalProtocol(a, b command.NamedBytes) bool {
	return a.Name == b.Name && bytes.Equal(a.Data, b.Data)
}
