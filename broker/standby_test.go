package broker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
)

// makeStandby puts the last node of a cluster into the site west.
func makeStandby(t *testing.T, c *memCluster) *memNode {
	t.Helper()
	standby := c.nodes[len(c.nodes)-1]
	layout := replicated.Layout{Active: "east", Members: []replicated.Placement{{Server: standby.id, Site: "west"}}}
	must(t, c.nodes[0].node.SetLayout(t.Context(), layout))
	time.Sleep(time.Second) //test:faketime The callers run in fake time.
	return standby
}

func TestStandbyAdmitsNoClients(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		openSession(t, c.nodes[2].node)
		n := makeStandby(t, c).node
		if sessions := n.Sessions(); len(sessions) > 0 {
			t.Errorf("the standby still has the sessions %+v", sessions)
		}
		if _, err := n.OpenSession(t.Context(), SessionSpec{VHost: "/"}, nil); !errors.Is(err, ErrNotAccepting) {
			t.Errorf("OpenSession() = %v, want ErrNotAccepting", err)
		}
		if inactive, _ := errors.AsType[*InactiveError](n.Ready()); inactive == nil || inactive.ActiveSite != "east" {
			t.Errorf("Ready() = %v, want an error that names the active site", n.Ready())
		}
		must(t, n.CaughtUp())
		if brief := n.Inactive().Brief(); !strings.Contains(brief, "is a standby") {
			t.Errorf("the message for a client that has not logged in is %q", brief)
		}
	})
}

func TestClientsAreNotSentToAStandby(t *testing.T) {
	cfg := func(i int) Config {
		cfg := memConfig(i)
		cfg.AMQPAddr = cfg.Name + ":5672"
		return cfg
	}
	inClusterOf(t, 2, cfg, func(t *testing.T, c *memCluster) {
		if got := makeStandby(t, c).node.AMQPAddrs(); !slices.Equal(got, []string{"n1:5672"}) {
			t.Errorf("AMQPAddrs() = %q, want only the active node", got)
		}
	})
}

func TestFenceClosesClientsAndAdmitsNoneUntilItIsLifted(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		m := c.nodes[0]
		for want, fence := range map[string]*replicated.Fence{
			"an operator has fenced":     {},
			"the site west was promoted": {Successor: &replicated.Successor{Site: "west"}},
		} {
			_, d := openSession(t, m.node)
			m.fence.Store(fence)
			time.Sleep(2 * time.Second)
			if !strings.Contains(d.endText(), want) {
				t.Fatalf("the client was closed with %q, want a reason with %q", d.endText(), want)
			}
			before := c.logLen()
			if _, err := m.node.OpenSession(t.Context(), SessionSpec{VHost: "/"}, nil); !errors.Is(err, ErrNotAccepting) {
				t.Errorf("OpenSession() = %v, want ErrNotAccepting", err)
			}
			if brief := m.node.Inactive().Brief(); !strings.Contains(brief, "is fenced") {
				t.Errorf("the message for a client that has not logged in is %q", brief)
			}
			time.Sleep(5 * time.Second)
			if written := c.logLen() - before; written > 0 {
				t.Errorf("the fenced node has written %d entries", written)
			}
			m.fence.Store(nil)
			time.Sleep(2 * time.Second)
			must(t, m.node.Ready())
		}
	})
}

func TestClientsThatASwitchClosesAreToldTheNewSite(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *memCluster) {
		leader, old := c.nodes[0].node, c.nodes[1]
		_, d := openSession(t, old.node)
		must(t, leader.SetLayout(t.Context(), replicated.Layout{Switch: &replicated.Switch{To: "west"}}))
		must(t, c.nodes[0].Propose(t.Context(), command.AppendOriginDown(nil, old.node.pipeline.Origin())))
		time.Sleep(time.Second)
		if !strings.Contains(d.endText(), "switching to the site west") {
			t.Errorf("the client was closed with %q", d.endText())
		}
	})
}

func TestWhichNodesDecideLoginsWithoutALeader(t *testing.T) {
	for name, row := range map[string]struct {
		prepare func(t *testing.T, c *memCluster)
		want    bool
	}{
		"a standby": {func(t *testing.T, c *memCluster) { makeStandby(t, c) }, true},
		"a standby that has not replayed its log": {func(t *testing.T, c *memCluster) {
			makeStandby(t, c).setUp(false)
			putUser(t, c.nodes[0].node, "ann", "secret")
		}, false},
		"an active node": {func(t *testing.T, c *memCluster) {
			must(t, c.nodes[0].node.SetLayout(t.Context(), replicated.Layout{VotersMax: 3}))
		}, false},
		"a fenced node that has not seen the sites": {func(_ *testing.T, c *memCluster) {
			c.nodes[1].fence.Store(&replicated.Fence{})
		}, false},
	} {
		inCluster(t, 2, func(t *testing.T, c *memCluster) {
			row.prepare(t, c)
			synctest.Wait()
			c.loseLeader()
			time.Sleep(2 * cutOffAfter)
			if got := c.nodes[1].node.KnowsUsers(); got != row.want {
				t.Errorf("on %s, KnowsUsers() = %v, want %v", name, got, row.want)
			}
		})
	}
}

func TestChangedUsersAreSavedInASnapshotIfThereIsAStandby(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *memCluster) {
		expectAfter := func(wait time.Duration, when string, onActive, onStandby int32) {
			t.Helper()
			time.Sleep(wait)
			got := [...]int32{c.nodes[0].snapshotsAsked.Swap(0), c.nodes[1].snapshotsAsked.Swap(0)}
			if want := [...]int32{onActive, onStandby}; got != want {
				t.Errorf("%s, the two nodes asked for %v snapshots, want %v", when, got, want)
			}
		}
		const soon = 2 * standbySnapshotInterval
		expectAfter(soon, "without a standby", 0, 0)
		standby := makeStandby(t, c)
		expectAfter(soon, "after a change of the sites", 1, 1)
		expectAfter(soon, "without a change", 0, 0)
		putUser(t, c.nodes[0].node, "ann", "secret")
		expectAfter(soon, "soon after a new user", 0, 1)
		expectAfter(activeSnapshotInterval, "long after a new user", 1, 0)

		c.loseLeader()
		c.step.Lock()
		c.crash(standby.i)
		c.start(standby.i)
		c.nodes[standby.i].setNoStreams(true) // It applies the log, but cannot register.
		c.elect(0, 0)
		c.step.Unlock()
		putUser(t, c.nodes[0].node, "bob", "secret")
		expectAfter(soon, "while the standby is starting", 0, 0)
	})
}

func TestAlarmOfAStandbyBlocksNobody(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		standby := c.nodes[2]
		standby.resident.Store(1 << 60)
		time.Sleep(3 * time.Second)
		if allowed, _ := c.nodes[1].node.alarms.CanPublish(); allowed {
			t.Fatal("the alarm of an active node does not block publishers")
		}
		makeStandby(t, c)
		time.Sleep(3 * time.Second)
		for _, m := range c.nodes[:2] {
			if allowed, _ := m.node.alarms.CanPublish(); !allowed {
				t.Errorf("the standby blocks the publishers of %s: %s", m.id, m.node.alarms.Reason())
			}
		}
	})
}

func TestLayoutWithTooManyStandbysIsRefused(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		var layout replicated.Layout
		for i := range standbysMax {
			layout.Members = append(layout.Members, replicated.Placement{Server: fmt.Sprint("w", i), Site: "west"})
		}
		must(t, c.nodes[0].node.SetLayout(t.Context(), layout))
		layout.Version++
		layout.Members = append(layout.Members, replicated.Placement{Server: "last", Site: "west"})
		if err := c.nodes[0].node.SetLayout(t.Context(), layout); !errors.Is(err, replicated.ErrRefused) {
			t.Errorf("SetLayout() = %v, want ErrRefused", err)
		}
	})
}
