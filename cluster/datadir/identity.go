package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Identity is the content of identity.json, which identifies the node that owns a data directory.
type Identity struct {
	// Name is the value of --node-id.
	Name string `json:"name"`
	// Server is the raft server ID. It is the name with a random suffix, so a node that loses its
	// data directory comes back as a different voter.
	Server string `json:"server"`
	// Cluster is the cluster ID, or empty if it is not yet known.
	Cluster string `json:"cluster"`
	// Drawn is set if this node generated the cluster ID. Only that node may bootstrap the cluster.
	Drawn bool `json:"drawn"`
	// Alone is set if the node bootstrapped the cluster as its only server.
	Alone bool `json:"alone,omitempty"`
	// Opened is set once the stores for the log and the vote have been created. If they are missing
	// after that, the node has lost entries that it acknowledged and votes that it cast.
	Opened bool `json:"opened"`
	// Voted is set once the node has been a voter. If it is not a member after that, it was
	// removed.
	Voted bool `json:"voted,omitempty"`
	// Booted is set once the file "boot", which holds the incarnation number of the node's process,
	// has been created. Directories from the first release lack this field until they are opened
	// again.
	Booted bool `json:"booted"`
	// Rejoins is set if the node's earlier data was corrupt and has been quarantined. Such a node
	// only joins a cluster, and never bootstraps one.
	Rejoins bool `json:"rejoins,omitempty"`
	// Site and Join are set if the node has left a superseded cluster for its successor, of which
	// its flags know nothing. Site takes the place of --site. Join adds gossip addresses,
	// which are separated by commas.
	Site string `json:"site,omitempty"`
	Join string `json:"join,omitempty"`
	// Departed is set once the node is no longer a member. Open then fails, because the node would
	// wait forever for a cluster to contact it.
	Departed Departure `json:"departed,omitempty"`
}

// NewIdentity returns the identity of a node that has not yet joined a cluster.
func NewIdentity(name string) Identity {
	return Identity{Name: name, Server: name + "-" + randomHex(4)}
}

// NewClusterID generates a random cluster ID.
func NewClusterID() string { return randomHex(16) }

func randomHex(bytes int) string {
	b := make([]byte, bytes)
	rand.Read(b) // never fails (crypto/rand)
	return hex.EncodeToString(b)
}

// ReadIdentity reads the identity from a data directory, without locking it.
func ReadIdentity(dir string) (id Identity, err error) {
	path := filepath.Join(dir, "identity.json")
	raw, err := os.ReadFile(path)
	if err != nil {
		return id, err
	}
	if err := json.Unmarshal(raw, &id); err != nil || id.Server == "" {
		return id, fmt.Errorf("%s is corrupt: %v", path, err)
	}
	return id, nil
}

const maxNameLength = 40

// ValidName reports whether name is a valid node name. A name has 1 to 40 characters, which are
// ASCII letters, digits, '.', '_' or '-'.
func ValidName(name string) bool {
	if len(name) == 0 || len(name) > maxNameLength {
		return false
	}
	for _, r := range name {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '.', r == '_', r == '-':
		default:
			return false
		}
	}
	return true
}

// NameOf extracts the node name from a server ID, for use when gossip has not yet provided the
// name.
func NameOf(server string) string {
	if i := strings.LastIndexByte(server, '-'); i > 0 {
		return server[:i]
	}
	return server
}

// Departure records how a node stopped being a member of its cluster.
type Departure string

// These are the values of Departure.
const (
	DepartedLeft    Departure = "left"    // at its own request
	DepartedRemoved Departure = "removed" // by an operator, or as a dead server
)

// ErrDeparted is wrapped by Open's error if the directory's node is no longer a member of its
// cluster.
var ErrDeparted = fmt.Errorf("this node is no longer a member of its cluster")
