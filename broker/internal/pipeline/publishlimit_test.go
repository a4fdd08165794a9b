package pipeline

import (
	"bytes"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

// TestLowPublishLimitIsSharedFairly checks that connections with small messages cannot take the
// whole publish limit from a connection with large messages.
func TestLowPublishLimitIsSharedFairly(t *testing.T) {
	const lanes, rounds = 32, 20
	p := openPipeline(defaultConfig())
	p.attach(nopStream{})
	small := make([]Lane, lanes-1)
	for i := range small {
		p.Push(&small[i], bytes.Repeat(encodePublish("", 1, 100), 500))
	}
	var large Lane
	one := encodePublish("", 2, 14_000)
	p.Push(&large, bytes.Repeat(one, 100))
	for range rounds {
		p.publishLimit = publishLimit{} // its minimum, as on a saturated broker
		sendAll(t, p)
		p.BatchApplied(p.nextSeq - 1)
	}
	// Its quantum of bytes allows one message per turn, where the others send two.
	sent, want := 100-large.pendingBytes()/len(one), rounds*publishesMin/lanes/2
	if sent < want {
		t.Errorf("the connection with large messages sent %d of %d publishes, want at least %d",
			sent, rounds*publishesMin, want)
	}
	if got := small[0].deficit; got > 2*quantumBytes {
		t.Errorf("a connection with small messages has saved up %d bytes, want at most two quanta", got)
	}
}

// TestPublishLimitFollowsTheQueueingAndNotTheDisk checks that the limit on publishes in flight
// shrinks when round trips indicate queueing, but not when the disk is merely slow.
func TestPublishLimitFollowsTheQueueingAndNotTheDisk(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		p := openPipeline(defaultConfig())
		p.attach(nopStream{})
		one := encodePublish("", 1, 10)
		// roundTrips runs count round trips that each last took. It keeps offered publishes
		// pending, and returns how many the last round trip carried.
		roundTrips := func(count int, took time.Duration, offered int) (publishes int) {
			for range count {
				if missing := offered - p.pendingBytes/len(one); missing > 0 {
					p.Push(&Lane{}, bytes.Repeat(one, missing))
				}
				publishes = len(sendAll(t, p)) / len(one)
				<-time.After(took)
				p.BatchApplied(p.nextSeq - 1)
			}
			return publishes
		}
		const commit, plenty = 20 * time.Millisecond, 1000
		roundTrips(100, commit, 1)
		if got := roundTrips(1, 2*commit, plenty); got != publishesMin {
			t.Errorf("after light load, %d publishes were sent at once, want %d", got, publishesMin)
		}
		if got := roundTrips(30, 2*commit, plenty); got != plenty {
			t.Errorf("on a slow disk without queueing delay, %d publishes were sent at once, want all %d", got, plenty)
		}
		if got := roundTrips(8, 5*commit, plenty); got != publishesMin {
			t.Errorf("with queueing delay, %d publishes were sent at once, want %d", got, publishesMin)
		}
		if got := roundTrips(int(3*minRTTPeriod/(5*commit)), 5*commit, plenty); got != plenty {
			t.Errorf("long after the disk slowed down, %d publishes were sent at once, want all %d", got, plenty)
		}
	})
}
