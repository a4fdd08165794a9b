package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
)

// TestOperatorChangesTheLayout sends its requests in order. The site x does not respond.
func TestOperatorChangesTheLayout(t *testing.T) {
	withPipeCluster(t, "E1 w1 x1", func(t *testing.T, c *pipeCluster) {
		e1 := c.openAndLead("w1")
		g, ctx := e1.group, t.Context()
		switchTo := func(site string, drain, timeout time.Duration) func() error {
			return func() error {
				return g.BeginSwitch(ctx, replicated.SwitchRequest{To: site, Drain: drain, Timeout: timeout})
			}
		}
		rename := func(from, to string) func() error {
			return func() error { return g.RenameSite(ctx, from, to) }
		}
		setVoters := func() error { return g.SetVoters(ctx, 5) }
		for _, step := range []struct {
			name    string
			level   uint32
			do      func() error
			refusal string
			changes bool
		}{
			{"a cap at an old level", 4, setVoters, "need feature level 5", false},
			{"a cap", 5, setVoters, "", true},
			{"a negative drain time", 5, switchTo("w", -1, time.Minute), "must not be negative", false},
			{"no timeout", 5, switchTo("w", 0, 0), "must be positive", false},
			{"a switch to a silent site", 5, switchTo("x", 0, time.Minute), "do not respond: x1", false},
			{"a switch", 5, switchTo("w", 0, time.Minute), "", true},
			{"the same switch", 5, switchTo("w", 0, time.Minute), "", false},
			{"an abort", 5, func() error { return g.AbortSwitch(ctx) }, "", true},
			{"a rename at an old level", 5, rename("w", "west"), "needs feature level 6", false},
			{"an invalid name", 6, rename("w", "far west"), "letters, digits", false},
			{"the reserved name", 6, rename("w", "default"), "is reserved", false},
			{"a misspelled site", 6, rename("v", "w"), `no node is in the site "v"`, false},
			{"the same name", 6, rename("w", "w"), "", false},
			{"a rename", 6, rename("w", "west"), "", true},
		} {
			e1.machine.level.Store(step.level)
			before := e1.machine.Layout()
			checkRefusal(t, step.do(), step.refusal)
			if after := e1.machine.Layout(); (after != before) != step.changes {
				t.Errorf("%s: the layout was %+v, and is now %+v", step.name, before, after)
			}
		}
		layout := e1.machine.Layout()
		if layout.Cap() != 5 || layout.Switch != nil || layout.SiteOf("w1-id") != "west" {
			t.Errorf("the final layout is %+v", layout)
		}
	})
}

func TestSwitchMovesTheLeadership(t *testing.T) {
	withPipeCluster(t, "E1 w1", func(t *testing.T, c *pipeCluster) {
		c.layout.Switch = &replicated.Switch{To: "w", TimeoutMillis: time.Hour.Milliseconds()}
		c.prepare("e1").open()
		w1 := c.prepare("w1").open()
		eventually(t, "the end of the switch", func() bool { return w1.machine.Layout().ActiveSite() == "w" })
	})
}

// TestLayoutIsRecordedOnlyFromItsFeatureLevel has a node that names a site. Nodes of older versions
// could not apply a layout.
func TestLayoutIsRecordedOnlyFromItsFeatureLevel(t *testing.T) {
	for level, want := range map[uint32]bool{replicated.LayoutLevel - 1: false, replicated.LayoutLevel: true} {
		withPipeCluster(t, "E1", func(t *testing.T, c *pipeCluster) {
			c.layout = replicated.Layout{}
			x := c.prepare("e1")
			x.level = level
			x.open()
			c.leader()
			<-time.After(time.Second)
			if recorded := x.machine.Layout().Version > 0; recorded != want {
				t.Errorf("at level %d, a layout was recorded: %t", level, recorded)
			}
		})
	}
}

// TestFailedChangeOfTheLayoutSaysWhereToRetry checks the errors on which runAdmin branches.
func TestFailedChangeOfTheLayoutSaysWhereToRetry(t *testing.T) {
	withPipeCluster(t, "E1", func(t *testing.T, c *pipeCluster) {
		ls := c.openAndLead().group.readyLeader()
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if err := ls.setLayout(canceled, c.layout); !errors.Is(err, replicated.ErrNotNow) {
			t.Errorf("on the leader, setLayout() = %v, want ErrNotNow", err)
		}
		ls.end("the test has ended it")
		if err := ls.setLayout(canceled, c.layout); !errors.Is(err, ErrNotLeader) {
			t.Errorf("on a former leader, setLayout() = %v, want ErrNotLeader", err)
		}
	})
}

func TestOnlyANewStandbyRefusesAnOldLeader(t *testing.T) {
	withPipeCluster(t, "E1 w1", func(t *testing.T, c *pipeCluster) {
		joiner := c.prepare("w2")
		joiner.entries = nil
		checkRefusal(t, joiner.open().group.checkMayJoin("e1-id"), "can join only when")
		checkRefusal(t, c.prepare("w1").open().group.checkMayJoin("e1-id"), "")
	})
}

func TestOnlyAStandbyWithoutAVoteIsPassive(t *testing.T) {
	withPipeCluster(t, "E1 e2 W1 w2", func(t *testing.T, c *pipeCluster) {
		g := c.prepare("e1").open().group
		for id, want := range map[raft.ServerID]bool{"e1-id": false, "e2-id": false, "w1-id": false, "w2-id": true} {
			if got := g.isPassiveStandby(id); got != want {
				t.Errorf("isPassiveStandby(%s) = %t", id, got)
			}
		}
	})
}

// TestStandbyNeverTakesOverByItself has a standby, a spare that is down and one that starts later.
func TestStandbyNeverTakesOverByItself(t *testing.T) {
	withPipeCluster(t, "E1 w1 e2 e3", func(t *testing.T, c *pipeCluster) {
		g := c.openAndLead("w1").group
		for name, want := range map[string]string{"w1": "is a standby", "e2": "will become a voter"} {
			err := g.TransferLeadershipTo(t.Context(), name)
			if !errors.Is(err, replicated.ErrServerNotVoter) || !strings.Contains(err.Error(), want) {
				t.Errorf("TransferLeadershipTo(%s) = %v, want that it %s", name, err, want)
			}
		}
		if err := g.MayLeave(t.Context()); !errors.Is(err, replicated.ErrLastVoter) {
			t.Errorf("MayLeave() = %v, want ErrLastVoter", err)
		}
		c.prepare("e3").open()
		eventually(t, "contact with the spare", func() bool { return g.readyLeader().isAlive("e3-id") })
		if step := g.readyLeader().successorPromotion(); step.Server != "e3-id" {
			t.Errorf("the successor is %q, want the running spare", step.Server)
		}
	})
}
