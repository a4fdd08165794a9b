package broker

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// makeStandby records that a node is in another site, and waits until the nodes have polled each
// other.
func (c *memCluster) makeStandby(t *testing.T, standby *memNode, answerDelay time.Duration) {
	synctest.Wait()
	standby.answerDelay = answerDelay
	layout := replicated.Layout{Members: []replicated.Placement{{Server: standby.id, Site: "west"}}}
	must(t, c.nodes[0].node.SetLayout(t.Context(), layout))
	time.Sleep(distantPollInterval + callTimeout) //test:faketime The callers run in fake time.
}

// TestRequestsDoNotWaitForAStandby runs in fake time, in which only a wait takes any time.
func TestRequestsDoNotWaitForAStandby(t *testing.T) {
	const roundTrip = 80 * time.Millisecond
	for name, answerDelay := range map[string]time.Duration{"frozen": time.Hour, "distant": roundTrip} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, c *memCluster) {
				n, standby := c.nodes[0].node, c.nodes[2]
				c.makeStandby(t, standby, answerDelay)
				all := []string{c.nodes[0].id, c.nodes[1].id, standby.id}
				requests := map[string]func(){
					"Details":   func() { n.Details(t.Context()) },
					"Tallies":   func() { n.Tallies(t.Context(), all) },
					"Receivers": func() { n.Receivers(t.Context(), all, 1) },
					"KeyUses":   func() { n.KeyUses(t.Context(), all) },
				}
				if answerDelay != roundTrip {
					requests["ClusterStatus"] = func() { n.ClusterStatus(t.Context()) }
				}
				for request, run := range requests {
					began := time.Now()
					run()
					if waited := time.Since(began); waited > 0 {
						t.Errorf("%s waited %v", request, waited)
					}
				}
				if running := n.Details(t.Context())[2].Running; running != (answerDelay == roundTrip) {
					t.Errorf("Running = %v for the standby", running)
				}
				// The status is the same before, during and after a poll in the background.
				for end := time.Now().Add(distantPollTimeout + distantPollInterval); time.Now().Before(end); {
					began := time.Now()
					state := n.ClusterStatus(t.Context()).Nodes[2].State
					if isReachable := state != "unreachable"; isReachable != (answerDelay == roundTrip) {
						t.Fatalf("the standby is reported as %s", state)
					}
					if waited := time.Since(began); waited > roundTrip {
						t.Fatalf("ClusterStatus waited %v", waited)
					}
					time.Sleep(roundTrip / 2)
				}
			})
		})
	}
}

func TestRepairAsksTheOwnSiteFirst(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		c.makeStandby(t, c.nodes[1], 0)
		got := (&repairer{link: &c.nodes[0].node.attachment}).peers()
		if want := []string{c.nodes[2].id, c.nodes[1].id}; !slices.Equal(got, want) {
			t.Errorf("peers() = %v, want %v", got, want)
		}
	})
}

func TestDetailsOfAFormerStandbyAreCurrent(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, c *memCluster) {
		n, former := c.nodes[0].node, c.nodes[1]
		c.makeStandby(t, former, 0)
		must(t, n.SetLayout(t.Context(), replicated.Layout{Version: n.Layout().Version}))
		former.setUp(false)
		if n.Details(t.Context())[1].Running {
			t.Error("a node of the own site is reported as running after it has gone down")
		}
	})
}

func TestSlowNodeAndNewStandbyAreReportedAsRunning(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		synctest.Wait()
		c.nodes[1].answerDelay = (distantCallTimeout + callTimeout) / 2
		layout := replicated.Layout{Members: []replicated.Placement{{Server: c.nodes[2].id, Site: "west"}}}
		must(t, n.SetLayout(t.Context(), layout))
		for _, d := range n.Details(t.Context()) {
			if !d.Running {
				t.Errorf("the %s %s is not reported as running", d.Role, d.Name)
			}
		}
	})
}
