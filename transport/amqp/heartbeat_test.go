package amqp

import (
	"testing"
	"time"
)

func TestHeartbeatsShareMomentsAndAreNeverLate(t *testing.T) {
	const pause, connections = 5 * time.Second, 10_000
	begin, moments := time.Now(), map[time.Time]int{}
	for i := range time.Duration(connections) {
		written := begin.Add(i * pause / connections)
		now := written.Add(time.Second)
		at := now.Add(untilHeartbeat(now, written, pause))
		if quiet := at.Sub(written); quiet > pause || quiet < pause*99/100 || untilHeartbeat(at, written, pause) > 0 {
			t.Fatalf("a heartbeat after %v", quiet)
		}
		if moments[at]++; moments[at] > connections/100 {
			t.Fatalf("%d heartbeats at once", moments[at])
		}
	}
	if len(moments) > heartbeatMoments+1 {
		t.Errorf("heartbeats go at %d moments", len(moments))
	}
}
