package broker

import (
	"sync/atomic"

	"github.com/triagemq/triagemq/broker/replicated"
)

// attachment is a node's link to its log, and through the log to the other nodes. The node's
// components are created before the log exists, so they share the attachment, which Run completes.
type attachment struct {
	attached chan struct{} // closed once the following fields are set
	log      replicated.Log
	self     string // this node's server ID

	layout  atomic.Pointer[replicated.Layout] // the state's layout
	distant distantMembers
}

func (a *attachment) attach(log replicated.Log) {
	a.log, a.self = log, log.Self()
	close(a.attached)
}

// isAttached reports whether Run has set the log. The log can call the node before that.
func (a *attachment) isAttached() bool {
	select {
	case <-a.attached:
		return true
	default:
		return false
	}
}

func (a *attachment) voters() []string {
	var out []string
	for _, m := range a.log.Members() {
		if m.Voter {
			out = append(out, m.Node)
		}
	}
	return out
}
