package broker

import (
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/internal/scrub"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestNextToScrub(t *testing.T) {
	round := []datafile.File{{Number: 1, Bytes: 64 << 20}, {Number: 2, Bytes: 1 << 20}, {Number: 3, Bytes: 7 << 20}, {Number: 4, Bytes: 1 << 20}}
	if due, rest := nextToScrub(round, round[1:]); !slices.Equal(due, round[1:3]) || !slices.Equal(rest, round[3:]) {
		t.Errorf("nextToScrub() with file 1 deleted = %v, %v; want files 2 and 3 due and file 4 left", due, rest)
	}
}

func TestScrubberPausesBeforeItRepeatsAFailedRepair(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		n, peer, _ := restartWithCorruptMessage(t, func(err error) { t.Error(err) })
		peer.Close() // It no longer has the message.
		asked := 0
		n.attach(logWithOnePeer{peer: peer, onCall: func() { asked++ }})
		for _, step := range []struct {
			after time.Duration
			asks  bool
		}{{0, true}, {scrub.Interval, false}, {scrub.PauseMin, true}} {
			time.Sleep(step.after)
			asked = 0
			n.scrubber.step(t.Context())
			if (asked > 0) != step.asks {
				t.Errorf("after %v, the scrubber asked its peer %d times", step.after, asked)
			}
		}
	})
}
