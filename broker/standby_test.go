package broker

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// makeStandby puts the last node of a cluster into the site west.
func makeStandby(t *testing.T, c *memCluster) *memNode {
	t.Helper()
	standby := c.nodes[len(c.nodes)-1]
	layout := replicated.Layout{Active: "east", Members: []replicated.Placement{{Server: standby.id, Site: "west"}}}
	must(t, c.nodes[0].node.SetLayout(t.Context(), layout))
	time.Sleep(time.Second)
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
