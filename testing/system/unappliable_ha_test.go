//go:build ha

package system

import (
	"cmp"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/mutants"
	"github.com/triagemq/triagemq/testing/harness"
)

// poisonEntryBug makes every node panic at the entry that declares the queue "stumble", and at one
// that dead-letters a message with the body "poison".
var poisonEntryBug = mutants.Mutant{Name: "stumbles", Bug: []mutants.Edit{{
	File: "fsm/queue.go",
	Old:  "plan declareQueuePlan) {\n\tq := plan.queue\n",
	New:  "plan declareQueuePlan) {\n\tif c.Name == \"stumble\" {\n\t\tpanic(\"a bug\")\n\t}\n\tq := plan.queue\n",
}, {
	File: "fsm/queue_deadletter.go",
	Old:  "\tsent, ok := s.sendDeadLetter(gen.queue, e, info, cause, gen.messages.Postponed() > 0)\n",
	New: "\tif string(s.store.Content(info.Message).Body) == \"poison\" {\n\t\tpanic(\"a bug\")\n\t}\n" +
		"\tsent, ok := s.sendDeadLetter(gen.queue, e, info, cause, gen.messages.Postponed() > 0)\n",
}}}

// TestHAUnappliableEntry commits an entry that no node can apply, and recovers in each of the two
// ways that the nodes' error message suggests. Messages that were confirmed before must survive.
func TestHAUnappliableEntry(t *testing.T) {
	buggy := must(poisonEntryBug.Build(t.Context(), t.TempDir()))(t)
	t.Run("a newer version", func(t *testing.T) {
		c, _ := crashOnEntry(t, buggy)
		for _, n := range c.Nodes {
			n.Use(harness.Binary(t))
		}
		checkRestart(t, c)
		if status, text := request(t, c.Nodes[0], "GET", "/api/queues/%2F/stumble", ""); status != 200 {
			t.Errorf("GET of the queue = %d %s, want status 200 because the fixed version applies the entry", status, text)
		}
	})
	t.Run("skipped on all nodes", func(t *testing.T) {
		c, index := crashOnEntry(t, buggy)
		t.Setenv("TRIAGEMQ_SKIP_ENTRY", index)
		checkRestart(t, c)
		if status, text := request(t, c.Nodes[0], "GET", "/api/queues/%2F/stumble", ""); status != 404 {
			t.Errorf("GET of the queue = %d %s, want status 404 because the entry was skipped", status, text)
		}
	})
}

// crashOnEntry returns a cluster whose nodes have exited at an entry, and that entry's index. It
// restarts the nodes as systemd would, until each one has exited there twice.
func crashOnEntry(t *testing.T, binary string) (c *harness.Cluster, index string) {
	c = harness.StartBinary(t, binary, 3)
	check(t, harness.Declare(c.Nodes[0], "jobs", nil))
	publishNumbered(t, c.Nodes[0], "jobs", 0, 100)
	if err := harness.Declare(c.Nodes[1], "stumble", nil); err == nil {
		t.Fatal("declaring the queue succeeded, so the binary does not contain the injected bug")
	}
	check(t, harness.Poll(within(t, 90*time.Second), func() error {
		var waiting error
		for _, n := range c.Nodes {
			named := unappliableEntryLog.FindAllStringSubmatch(n.LogTail(10_000), -1)
			if len(named) < 2 {
				waiting = fmt.Errorf("%s has logged the unappliable entry %d times, want at least 2", n.Name, len(named))
			}
			for _, entry := range named {
				if index = cmp.Or(index, entry[1]); entry[1] != index {
					t.Fatalf("%s exited at entry %s, but other nodes exited at entry %s", n.Name, entry[1], index)
				}
			}
			if !n.Running() {
				check(t, n.Start())
			}
		}
		return waiting
	}))
	for _, n := range c.Nodes {
		n.Kill()
	}
	triagemq(t, 0, "stumble", "inspect", "log", c.Nodes[0].DataDir, "--from", index, "--to", index)
	return c, index
}

// unappliableEntryLog matches the message with which a node exits.
var unappliableEntryLog = regexp.MustCompile(`Entry (\d+) of the log cannot be applied at command 0 \(queue\.declare\)`)

// checkRestart starts all nodes, and checks that no message was lost and that the cluster works.
func checkRestart(t *testing.T, c *harness.Cluster) {
	for _, n := range c.Nodes {
		check(t, n.Start())
	}
	check(t, c.AwaitReady(within(t, 60*time.Second)))
	publishNumbered(t, c.Nodes[2], "jobs", 100, 200)
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))
	if got := must(harness.QueueLength(c.Nodes[1], "jobs"))(t); got != 200 {
		t.Errorf("queue length = %d, want 200", got)
	}
}
