package gossip

import "github.com/hashicorp/memberlist"

// Sighting is a peer address at which a server was reported while it was alive at another one.
// Gossip cannot tell whether the server has moved or is running twice.
type Sighting struct{ Server, Peer string }

// recordSighting drops the sighting if there are too many. memberlist reports a conflict again at
// each exchange of the full state.
func (m *Members) recordSighting(n *memberlist.Node) {
	meta, err := decodeMeta(n.Name, n.Meta)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil && len(m.sightings) < maxMembers {
		m.sightings = append(m.sightings, Sighting{n.Name, meta.Peer})
	}
}

// TakeSightings returns the sightings since the last call.
func (m *Members) TakeSightings() []Sighting {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.sightings
	m.sightings = nil
	return taken
}
