package httpport

import (
	"context"
	"testing"
	"time"
)

func TestMemoryIsTakenFromUnverifiedUploads(t *testing.T) {
	const maxBytes, announcedBytes = 4 << 20, 7 << 20
	old := time.Now().Add(-2 * slowAfter)
	stalled := &upload{since: old, sizeBytes: announcedBytes}
	recent := &upload{since: time.Now().Add(time.Hour), sizeBytes: announcedBytes}
	trusted := &upload{since: old, sizeBytes: announcedBytes, trusted: true}
	for _, c := range []struct {
		name            string
		holder, request *upload // nil if verified
		sizeBytes       int
		calm            bool // no upload has failed
		overdrawn       bool // a verified request holds the overdraft
		wantEvicted     int
	}{
		{name: "verified request", holder: stalled, sizeBytes: 800_000, wantEvicted: 1},
		{name: "verified request that needs the overdraft", holder: stalled, sizeBytes: maxBytes, wantEvicted: 1},
		{name: "smaller upload", holder: stalled, request: &upload{sizeBytes: 200_000}, wantEvicted: 1},
		{name: "known connection", holder: stalled, request: trusted, wantEvicted: 1},
		{name: "upload of the same size", holder: stalled, request: &upload{sizeBytes: announcedBytes}},
		{name: "recent upload", holder: recent, request: &upload{}},
		{name: "upload on a known connection", holder: trusted, request: &upload{}},
		{name: "verified holders"},
		{name: "request beside a verified overdraft", holder: stalled, overdrawn: true, wantEvicted: 1},
		{name: "request that needs a verified overdraft", holder: stalled, overdrawn: true, sizeBytes: maxBytes},
		{name: "burst of valid requests", holder: stalled, calm: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMemoryBudget(maxBytes)
			open := func(u *upload) *Account {
				a := m.open(nil)
				a.setUpload(u)
				return a
			}
			if failed := open(stalled); !c.calm {
				failed.Add(maxBytes / 4)
				failed.Close()
			}
			var holders []*Account
			if c.overdrawn {
				holders = append(holders, open(nil))
				holders[0].TryAcquire(maxBytes)
			}
			for a := open(c.holder); a.TryAcquire(maxBytes / 4); a = open(c.holder) {
				holders = append(holders, a)
			}

			canceled, cancel := context.WithCancel(t.Context())
			cancel()
			request := open(c.request)
			taken := request.Acquire(canceled, max(c.sizeBytes, 200_000)) == nil
			if want := c.wantEvicted > 0; taken != want {
				t.Errorf("the request got memory: %v, want %v", taken, want)
			}
			evicted := 0
			for _, a := range holders {
				if !a.TryAcquire(0) {
					evicted++
				}
			}
			if evicted != c.wantEvicted {
				t.Errorf("%d uploads were evicted, want %d", evicted, c.wantEvicted)
			}

			for _, a := range append(holders, request) {
				a.Close()
			}
			if m.usedBytes != 0 {
				t.Errorf("%d bytes are in use after all requests, want 0", m.usedBytes)
			}
			if m.overdraft != nil {
				t.Error("the overdraft is in use after all requests")
			}
		})
	}
}
