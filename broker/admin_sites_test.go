package broker

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// switchCounter accepts every switch, and counts them.
type switchCounter struct {
	replicated.Membership
	begun int
}

func (s *switchCounter) BeginSwitch(context.Context, replicated.SwitchRequest) error {
	s.begun++
	return nil
}

func TestSwitchToASiteWithAnAlarmNeedsForce(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		active, standby := c.nodes[1], makeStandby(t, c)
		for _, row := range []struct {
			name           string
			alarmed        *memNode
			force, refused bool
		}{
			{"an alarm in the active site", active, false, false},
			{"an alarm in the new site", standby, false, true},
			{"a forced switch", standby, true, false},
		} {
			active.resident.Store(0)
			row.alarmed.resident.Store(1 << 60)
			time.Sleep(3 * time.Second)
			log := &switchCounter{}
			c.nodes[0].Membership = log
			err := c.nodes[0].node.BeginSwitch(t.Context(), replicated.SwitchRequest{To: "west", Force: row.force})
			isRefused := errors.Is(err, replicated.ErrRefused) && strings.Contains(err.Error(), "n3 has a memory alarm")
			if isRefused != row.refused {
				t.Errorf("%s: BeginSwitch() = %v, want a refusal for the alarm: %v", row.name, err, row.refused)
			}
			if hasBegun := log.begun > 0; hasBegun == row.refused {
				t.Errorf("%s: the switch has begun: %v", row.name, hasBegun)
			}
		}
	})
}
