package feed

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm"
)

func TestFeedsThatDoNotFitIntoARoundContinueWithoutAPause(t *testing.T) {
	for name, c := range map[string]struct{ feeds, records, bodyBytes int }{
		"many jobs":  {roundJobsMax/windowInitial + 1, windowInitial, 0},
		"large jobs": {2, 1, roundBytesMax},
	} {
		t.Run(name, func(t *testing.T) {
			onLeader(t, nil, func(t *testing.T, l *leader) {
				for range c.records {
					l.produce(0, "k", c.bodyBytes)
				}
				for i := range c.feeds {
					l.addFeed(fmt.Sprint(i))
				}
				l.run()
				for i := range c.feeds {
					l.expect(fmt.Sprint(i), uint64(c.records), fsm.FeedRunning)
				}
			})
		})
	}
}
