package http

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/transport/httpport"
)

// TestRequestWaitsForItsPool checks that a request gets a slot that becomes free within
// AdmissionTimeout, and is refused only after that time.
func TestRequestWaitsForItsPool(t *testing.T) {
	const timeout = httpport.AdmissionTimeout
	for name, c := range map[string]struct {
		fullFor, wantWait time.Duration
		wantStatus        int
		wantText          string
	}{
		"a slot becomes free": {timeout - time.Millisecond, timeout - time.Millisecond, 200, "n2"},
		"the pool stays full": {timeout + time.Millisecond, timeout, 503, "too many requests of this kind"},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				s := New(Default(), &passwordBroker{remembered: map[string]bool{"ann": true}})
				slots := s.pools[lookupPool].slots
				for range cap(slots) {
					slots <- struct{}{}
				}
				defer time.AfterFunc(c.fullFor, func() { <-slots }).Stop()
				start := time.Now()
				status, body := getStatus(s, "/api/cluster", "192.0.2.1:9", "ann", "right")
				if took := time.Since(start); status != c.wantStatus || !strings.Contains(body, c.wantText) || took != c.wantWait {
					t.Errorf("got %d %s after %v, want %d and %q after %v", status, body, took, c.wantStatus, c.wantText, c.wantWait)
				}
			})
		})
	}
}
