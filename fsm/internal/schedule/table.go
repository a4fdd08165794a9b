// Package schedule keeps the schedules, which publish a message at regular times.
//
// Start with [Table], which owns the schedules and applies their commands. The package decides
// whether a run is due and may publish, and records its outcome. Publishing belongs to the message
// path, which it reaches through [Host].
package schedule

import (
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// Host is what schedules need from the rest of the state.
type Host interface {
	kernel.Topology
	// IsLocked reports whether a virtual host is locked.
	IsLocked(vhost string) bool
	// CCKeys returns the routing keys in the CC and BCC headers of encoded properties.
	CCKeys(properties []byte) []string
	// NextRunID returns a message ID that no other run of any cluster has.
	NextRunID() string
	// PublishRun publishes the message of a run. The owner has the permission to publish it.
	PublishRun(owner *auth.Rights, m Message) (outcome Outcome, reason string)
}

// Message is what one run of a schedule publishes.
type Message struct {
	Schedule             string // the name of the schedule
	Exchange, RoutingKey string
	Properties, Body     []byte
}

// Table holds the schedules of all virtual hosts.
type Table struct {
	env   *kernel.Env
	host  Host
	users *auth.Directory

	schedules kernel.List[*schedule]
	sizeBytes int // of all messages (derived)
}

// NewTable returns a table without schedules.
func NewTable(env *kernel.Env, host Host, users *auth.Directory) Table {
	return Table{env: env, host: host, users: users}
}
