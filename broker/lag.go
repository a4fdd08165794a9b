package broker

import (
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// Lags returns the lag of every other member by server ID. It is empty unless this node leads.
func (n *Node) Lags() map[string]replicated.Lag {
	if !n.isAttached() {
		return nil
	}
	return n.log.Lags()
}

// LeaderContact returns when this node last had contact with a leader, which is now if it leads.
// It returns the zero time if it has had none since it started.
func (n *Node) LeaderContact() time.Time {
	if !n.isAttached() {
		return time.Time{}
	}
	return n.log.LeaderContact()
}
