//go:build ha

package system

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAUpgradeSQS checks that the SQS port names the feature level that it needs, and works as
// soon as the cluster has reached it.
func TestHAUpgradeSQS(t *testing.T) {
	withEarlierBetween(t, feature.Level3, feature.Level3, upgradeSQS)
}

func upgradeSQS(t *testing.T, old earlierVersion) {
	// The earlier version does not know the flag, so a script adds it for the current one.
	withSQS := filepath.Join(t.TempDir(), "triagemq")
	check(t, os.WriteFile(withSQS, fmt.Appendf(nil, "#!/bin/sh\nexec '%s' \"$@\" --sqs-addr 127.0.0.1:0\n", harness.Binary(t)), 0o700))
	u := newIdleUpgrade(t, old)
	u.holdLevel(old.level)
	for _, n := range u.c.Nodes {
		u.restart(n, withSQS)
	}
	addr := regexp.MustCompile(` sqs=(\S+)`).FindSubmatch(must(os.ReadFile(u.c.Nodes[0].LogFile()))(t))
	if addr == nil {
		t.Fatal("the log does not name the SQS address")
	}
	client := harness.NewSQSClient(string(addr[1]))
	defer client.Close()
	create := func() error { return client.Call(t.Context(), "CreateQueue", map[string]any{"QueueName": "jobs"}, nil) }
	if err := create(); err == nil || !strings.Contains(err.Error(), "need feature level 4, but the cluster is at level 3") {
		t.Fatalf("CreateQueue returned %v, want an error about the feature level", err)
	}
	u.holdLevel(0)
	u.awaitLevel(currentLevel)
	check(t, create())
}
