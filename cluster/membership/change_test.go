package membership

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/testing/faketime"
)

// TestChangeNeedsAWorkingQuorum applies a step. waits is set if the roll call waits for a server.
func TestChangeNeedsAWorkingQuorum(t *testing.T) {
	t.Parallel()
	demote, promote := demotion(voter("e2", 0)), promotion(voter("e4", 0))
	const twoDown = "E1* E2 E3 E4! E5!"
	for name, test := range map[string]struct {
		servers, slow        string
		justElected, deposed bool
		step                 Step
		after                string // "" if the configuration must not change
		err                  error
		waits                bool
	}{
		"a promotion":                 {servers: "E1* E2 E3 e4", step: promote, after: "E1* E2 E3 E4"},
		"a quorum without a slow one": {servers: "E1* E2 E3 E4", slow: "e4", step: demote, after: "E1* e2 E3 E4"},
		"too many are down":           {servers: twoDown, step: demote, err: replicated.ErrWouldLoseQuorum},
		"a new leader waits first":    {servers: twoDown, justElected: true, step: demote, err: replicated.ErrWouldLoseQuorum, waits: true},
		"a former leader cannot tell": {servers: twoDown, deposed: true, step: demote, err: replicated.ErrNotNow, waits: true},
		"a needed voter is slow":      {servers: "E1* E2 E3", slow: "e3", step: demote, err: replicated.ErrNotNow, waits: true},
		"the new voter is slow":       {servers: "E1* E2 E3 e4", slow: "e4", step: promote, err: replicated.ErrNotNow, waits: true},
		"a server that has left":      {servers: "E1* E2 E3", step: promote},
		"a new non-voter": {
			servers: "E1* E2! E3!", step: Step{Do: DoAdd, Server: "e4", Address: "e4:1"}, after: "E1* E2 E3 e4",
		},
	} {
		for _, reportsIndex := range []bool{true, false} {
			faketime.Test(t, func(t *testing.T) {
				l := newFakeLeader(t, 5, test.servers)
				l.slow, l.deposed = test.slow, test.deposed
				if test.justElected {
					l.since = time.Now()
				}
				changer := Changer{Leader: l}
				if reportsIndex {
					changer.Stored = l.stored
				}
				ctx, cancel := context.WithTimeout(t.Context(), 2*rollCallTimeout)
				defer cancel()
				began := time.Now()
				if err := changer.Apply(ctx, test.step); !errors.Is(err, test.err) {
					t.Errorf("%s: Apply() = %v, want %v", name, err, test.err)
				}
				if took := time.Since(began); (took >= GoneAfter) != test.waits {
					t.Errorf("%s: Apply() took %v", name, took)
				}
				l.checkHistory(t, name, test.after)
			})
		}
	}
}
