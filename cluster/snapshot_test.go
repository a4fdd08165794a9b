package cluster

import (
	"errors"
	"testing"

	"github.com/triagemq/triagemq/testing/logged"
)

// TestAStopIsNoFailedSnapshot: what is warned of is tried again.
func TestAStopIsNoFailedSnapshot(t *testing.T) {
	t.Parallel()
	for name, warnings := range map[string]int{"the disk fails": 1, "the node stops": 0} {
		var told logged.Lines
		n := newCluster(t, 1, func(cfg *Config) { cfg.Logger = told.Logger("n1") }).start().leader()
		n.applied(n.send(n.stream(), 1, 1)...)
		g, saving := n.group, make(chan struct{}, 1)
		n.machine.mu.Lock()
		n.machine.saving = func() error {
			select {
			case saving <- struct{}{}:
			default:
			}
			if warnings == 0 {
				<-g.ctx.Done()
			}
			return errors.New(name)
		}
		n.machine.mu.Unlock()
		g.AskSnapshot()
		<-saving
		eventually(t, "the warning", func() bool { return told.Count("cannot take a snapshot") >= warnings })
		if n.stop(); min(told.Count("cannot take a snapshot"), 1) != warnings {
			t.Errorf("%s, and a snapshot is said to be tried again", name)
		}
	}
}
