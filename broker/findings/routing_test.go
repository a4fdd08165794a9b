package findings

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
)

func TestOnlyRecentDeadLettersAreReported(t *testing.T) {
	for name, c := range map[string]struct {
		lastMillis int64
		want       []string
	}{
		"recent":       {millisAt(-time.Hour), []string{"dead_letters", "2 messages"}},
		"old":          {millisAt(-time.Hour - time.Second), nil},
		"unknown time": {0, nil},
	} {
		t.Run(name, func(t *testing.T) {
			r := &round{now: testTime}
			examineDeadLetters(r, browse.Group{Count: 2, LastMillis: c.lastMillis})
			expectOne(t, r.finish(), c.want...)
		})
	}
}
