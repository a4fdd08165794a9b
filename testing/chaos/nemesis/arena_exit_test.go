package nemesis

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestLateExit checks which node is started again if it exits after its fault was healed. The node
// is a script that never becomes ready, and that exits once a file exists.
func TestLateExit(t *testing.T) {
	for _, c := range []struct {
		name     string
		hadFault bool
		code     int
		starts   int
	}{
		{"its storage has failed", true, exitStorageFailed, 2},
		{"it has crashed", true, 2, 1},
		{"it had no fault", false, exitStorageFailed, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			binary, trigger := filepath.Join(dir, "node"), filepath.Join(dir, "exit")
			script := fmt.Sprintf("#!/bin/sh\necho started\nuntil [ -e %q ]; do sleep 0.01; done\nexit %d\n", trigger, c.code)
			if err := os.WriteFile(binary, []byte(script), 0o700); err != nil {
				t.Fatal(err)
			}
			cluster, err := harness.Open(harness.Config{Binary: binary, Dir: dir, Nodes: 1})
			if err != nil {
				t.Fatal(err)
			}
			defer cluster.Close()
			a, n := &Arena{Cluster: cluster}, cluster.Nodes[0]
			if c.hadFault {
				if err := a.restartAfterFailure(n); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.WriteFile(trigger, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := a.awaitReady(t.Context()); err == nil || !strings.Contains(err.Error(), "is not running") {
				t.Errorf("awaitReady() = %v, want an error about the last exit", err)
			}
			if starts := strings.Count(n.LogTail(9), "started"); starts != c.starts {
				t.Errorf("the node was started %d times, want %d", starts, c.starts)
			}
		})
	}
}
