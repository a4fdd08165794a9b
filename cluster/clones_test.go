package cluster

import (
	"reflect"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// openJoined starts a node that gossips with e1. Its addresses are those of the host.
func (c *pipeCluster) openJoined(name, host string) *pipeNode {
	x := c.prepare(name)
	x.cfg.PeerAddr, x.cfg.GossipAddr, x.cfg.Join = pipeAddr(host, 1), pipeAddr(host, 2), []string{pipeAddr("e1", 2)}
	return x.open()
}

func TestCloneIsReportedWhileBothProcessesRun(t *testing.T) {
	withPipeCluster(t, "E1 E2 E3", func(t *testing.T, c *pipeCluster) {
		e1, _, original := c.openJoined("e1", "e1"), c.openJoined("e2", "e2"), c.openJoined("e3", "e3")
		check := func(when string, want ...replicated.Clone) {
			t.Helper()
			<-time.After(10 * time.Second)
			if got := e1.group.Trouble().Clones; !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: Clones = %v, want %v", when, got, want)
			}
		}
		check("at first")
		both := replicated.Clone{Name: "e3", Peers: []string{pipeAddr("e3", 1), pipeAddr("x3", 1)}}
		c.openJoined("e3", "x3")
		check("with a clone", both)
		<-time.After(sightingLifetime)
		check("later", both)
		original.stop()
		check("when the node has in effect moved")
		original.reopen()
		check("when the original has returned", both)
	})
}

func TestOneProcessAtTwoAddressesIsNoClone(t *testing.T) {
	withPipeCluster(t, "E1 E2 E3", func(t *testing.T, c *pipeCluster) {
		e1, e2 := c.openJoined("e1", "e1"), c.openJoined("e2", "e2")
		alias := pipeAddr("x2", 1)
		c.network.mu.Lock()
		c.network.listeners[alias] = c.network.listeners[e2.cfg.PeerAddr]
		c.network.mu.Unlock()
		// The last address now belongs to another member.
		if got := e1.group.distinctProcesses("e2-id", []string{alias, e2.cfg.PeerAddr, e1.cfg.PeerAddr}); got != nil {
			t.Errorf("distinctProcesses() = %v, want nil", got)
		}
	})
}
