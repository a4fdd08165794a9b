package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// StandbyStatus is the response of /api/standby.
type StandbyStatus struct {
	Cluster    string                  `json:"cluster"`
	Serving    bool                    `json:"serving"`
	ActiveSite string                  `json:"active_site"`
	Switch     *replicated.Switch      `json:"switch"`
	LastSwitch replicated.SwitchResult `json:"last_switch"` // zero before the first switch
	Forks      []replicated.Fork       `json:"forks"`
	Fence      *replicated.Fence       `json:"fence"`
}

// StandbyStatus returns the node's view of the sites.
func (n *Node) StandbyStatus(ctx context.Context) (StandbyStatus, error) {
	var st StandbyStatus
	body, err := n.get(ctx, "/api/standby")
	if err != nil {
		return st, err
	}
	err = json.Unmarshal(body, &st)
	return st, err
}

// AwaitSwitch waits until the node reports that a switch has ended since an earlier status, and
// returns how it ended.
func (n *Node) AwaitSwitch(ctx context.Context, before StandbyStatus) (result replicated.SwitchResult, err error) {
	err = Poll(ctx, func() error {
		st, err := n.StandbyStatus(ctx)
		if err != nil {
			return err
		}
		result = st.LastSwitch
		if result.AtMillis <= before.LastSwitch.AtMillis { // A node that restarts reports older ones.
			return fmt.Errorf("the switch has not ended on %s: %+v", n.Name, st.Switch)
		}
		return nil
	})
	return result, err
}

// Switch makes a site the active one, and waits until it has all votes.
func (c *Cluster) Switch(ctx context.Context, to string, drain time.Duration) error {
	n := c.Site(OtherSite(to))[0]
	before, err := n.StandbyStatus(ctx)
	if err != nil {
		return err
	}
	err = Poll(ctx, func() error { return n.BeginSwitch(ctx, to, drain, time.Minute) })
	if err != nil {
		return err
	}
	result, err := n.AwaitSwitch(ctx, before)
	if err != nil {
		return err
	}
	if result.Error != "" {
		return errors.New("the switch was undone: " + result.Error)
	}
	return c.AwaitSites(ctx, to)
}

// Promote promotes the site of a standby, and waits until all nodes of that site serve clients. It
// repeats the request while it is refused, which it is until the standbys miss their leader.
func (c *Cluster) Promote(ctx context.Context, standby *Node) error {
	err := Poll(ctx, func() error { return standby.Promote(ctx, false) })
	if err != nil {
		return err
	}
	return c.AwaitReady(ctx, c.Site(standby.Site)...)
}

// AwaitAlive waits until the node answers on /healthz, which a standby or a fenced node does too.
func (n *Node) AwaitAlive(ctx context.Context) error {
	return Poll(ctx, func() error {
		if !n.Running() {
			return permanentError{fmt.Errorf("%s is not running; its log ends:\n%s", n.Name, n.LogTail(20))}
		}
		_, err := n.get(ctx, "/healthz")
		return err
	})
}

// BeginSwitch starts a planned switch to a site, even if that site has only one node. It does not
// wait until the switch has ended.
func (n *Node) BeginSwitch(ctx context.Context, to string, drain, timeout time.Duration) error {
	return n.Post(ctx, "/api/standby/switch", map[string]any{
		"to": to, "drain_ms": drain.Milliseconds(), "timeout_ms": timeout.Milliseconds(), "force": true,
	})
}

// AbortSwitch undoes the switch that is in progress.
func (n *Node) AbortSwitch(ctx context.Context) error {
	return n.Send(ctx, http.MethodDelete, "/api/standby/switch", struct{}{})
}

// Promote asks a standby to promote its site. It does not wait until the site serves clients.
func (n *Node) Promote(ctx context.Context, force bool) error {
	return n.Post(ctx, "/api/standby/promotion", map[string]bool{"force": force})
}

// Fence raises a fence on the node's cluster.
func (n *Node) Fence(ctx context.Context) error {
	return n.Send(ctx, http.MethodPut, "/api/standby/fence", struct{}{})
}

// LiftFence lifts the fence that Fence has raised.
func (n *Node) LiftFence(ctx context.Context) error {
	return n.Send(ctx, http.MethodDelete, "/api/standby/fence", struct{}{})
}

// Rejoin asks a node of a superseded cluster to make its site the standby of the promoted one.
func (n *Node) Rejoin(ctx context.Context) error {
	return n.Post(ctx, "/api/standby/rejoin", struct{}{})
}

// AbandonAndRejoin is like Rejoin, but gives up the messages that only the node's site has.
func (n *Node) AbandonAndRejoin(ctx context.Context) error {
	return n.Post(ctx, "/api/standby/rejoin", map[string]bool{"abandon_messages": true})
}
