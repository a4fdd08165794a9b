package cluster

import (
	"math"
	"testing"
	"time"
)

// modelLog is a log whose clients each send one share per entry.
type modelLog struct {
	control shareControl
	now     time.Time
	commit  time.Duration // of an empty entry
	perKiB  time.Duration
}

// run commits entries for the given time, and returns how long the last one took.
func (m *modelLog) run(length time.Duration, clients int) (took time.Duration) {
	for end := m.now.Add(length); m.now.Before(end); {
		// A quiet client's entry precedes each large one.
		m.commitEntry(1<<10, 0)
		took = m.commitEntry(clients*int(m.control.bytes), m.commit)
	}
	return took
}

func (m *modelLog) commitEntry(bytes int, waited time.Duration) time.Duration {
	took := m.commit + m.perKiB*time.Duration(bytes>>10)
	m.now = m.now.Add(took)
	m.control.recordEntry(m.now, entryStats{bytes: bytes, waited: waited, took: took})
	return took
}

// TestShareFollowsTheQueueingAndNotTheDisk checks that busy clients add about queueingMax to an
// entry, however many they are and however slow an empty entry is.
func TestShareFollowsTheQueueingAndNotTheDisk(t *testing.T) {
	m := modelLog{control: newShareControl(), now: time.Unix(1, 0), perKiB: 20 * time.Microsecond}
	for _, step := range []struct {
		commit  time.Duration
		clients int
	}{
		{time.Millisecond, 1}, {time.Millisecond, 1000}, {time.Millisecond, 4},
		{5 * time.Millisecond, 4}, {50 * time.Millisecond, 4}, {time.Millisecond, 4},
	} {
		m.commit = step.commit
		added := m.run(3*fastestPeriod+10*time.Second, step.clients) - step.commit
		if added < queueingMax/2 || added > 2*queueingMax+step.commit/2 {
			t.Errorf("with commits of %v, %d clients add %v to an entry, want about %v",
				step.commit, step.clients, added, queueingMax)
		}
	}
}

// TestOnlyBusyConsumersLowerTheShare runs a saturated log whose entries take as long as their size
// requires. The rate of the publishers is proportional to the share at which it settles.
func TestOnlyBusyConsumersLowerTheShare(t *testing.T) {
	const publishes = 1000
	control, now := newShareControl(), time.Unix(1, 0)
	settle := func(awaitedAcks int) float64 {
		control.recordEntry(now, entryStats{bytes: 1 << 10, took: time.Millisecond})
		for range 200 {
			took := time.Millisecond + time.Duration(control.bytes)*40
			control.recordEntry(now, entryStats{bytes: int(control.bytes), took: took, publishes: publishes, awaitedAcks: awaitedAcks})
		}
		return control.bytes
	}
	alone := settle(0)
	for _, step := range []struct {
		name        string
		awaitedAcks int
		want        float64
	}{
		{"a slow consumer", 10, 1},
		{"consumers with almost a quarter of the rate", 240, 1},
		{"consumers with a little more", 260, 6.0 / 11},
		{"consumers that almost keep up", 900, 6.0 / 11},
		{"consumers that have caught up", 0, 1},
	} {
		if got := settle(step.awaitedAcks) / alone; math.Abs(got-step.want) > 0.001 {
			t.Errorf("with %s, the share is %.3f times that without consumers, want %.3f", step.name, got, step.want)
		}
	}
}

func TestBusyConsumersLowerTheShareLessOnASlowDisk(t *testing.T) {
	for fastest, want := range map[time.Duration]time.Duration{
		100 * time.Microsecond: 5 * time.Millisecond,
		time.Millisecond:       5 * time.Millisecond,
		2 * time.Millisecond:   8 * time.Millisecond,
		3 * time.Millisecond:   10 * time.Millisecond,
		time.Second:            10 * time.Millisecond,
	} {
		control := newShareControl()
		control.recordEntry(time.Unix(1, 0), entryStats{publishes: 1, awaitedAcks: 1, took: fastest})
		if got := control.queueingAllowed(); got != want {
			t.Errorf("with commits of %v, queueingAllowed() = %v, want %v", fastest, got, want)
		}
	}
}

// An ack that waits for a large entry often gets the next entry to itself.
func TestOneEntryOfAcksDoesNotOutweighThePublishes(t *testing.T) {
	control := newShareControl()
	control.recordEntry(time.Unix(1, 0), entryStats{publishes: 100, took: time.Millisecond})
	control.recordEntry(time.Unix(1, 0), entryStats{awaitedAcks: 10, took: time.Millisecond})
	if got := control.queueingAllowed(); got != queueingMax {
		t.Errorf("queueingAllowed() = %v, want %v", got, queueingMax)
	}
}

func TestShareAfterEntries(t *testing.T) {
	prompt := func(bytes int) entryStats { return entryStats{bytes: bytes, took: time.Millisecond} }
	late := entryStats{bytes: 1 << 10, waited: time.Hour, took: time.Millisecond}
	for name, c := range map[string]struct {
		share float64
		entry entryStats
		count int
		want  float64
	}{
		"small entries restore the initial share":      {shareMin, prompt(100), 1000, shareInitial},
		"a small entry lowers a larger share slightly": {1 << 20, prompt(100), 1, (1 << 20) * shareDecay},
		"many small entries lower it all the way":      {1 << 20, prompt(100), 1000, shareInitial},
		"larger entries allow a larger share":          {shareInitial, prompt(64 << 10), 1000, 2 << 20},
		"growth is gradual":                            {shareInitial, prompt(1 << 20), 1, shareInitial * shareGrowthMax},
		"growth ends":                                  {shareInitial, prompt(1 << 20), 1000, shareMax},
		"a stall halves the share":                     {shareInitial, late, 1, shareInitial / 2},
		"shrinking ends":                               {shareInitial, late, 1000, shareMin},
	} {
		control := shareControl{bytes: c.share}
		for range c.count {
			control.recordEntry(time.Unix(1, 0), c.entry)
		}
		if control.bytes < c.want || control.bytes > c.want*1.001 {
			t.Errorf("%s: the share is %.0f, want %.0f", name, control.bytes, c.want)
		}
	}
}

func TestOnlyANoticeableChangeOfTheShareIsAnnounced(t *testing.T) {
	p := newTestProposer(t)
	in, err := p.attachStream("n2")
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		share       float64
		isAnnounced bool
	}{{1000, true}, {1050, false}, {950, false}, {1100, true}, {1000, true}} {
		p.announceShare(step.share)
		isAnnounced := len(in.progress) > 0
		if isAnnounced {
			<-in.progress
		}
		if isAnnounced != step.isAnnounced {
			t.Errorf("a share of %.0f was announced: %v, want %v", step.share, isAnnounced, step.isAnnounced)
		}
	}
}

func TestEveryNodeHearsTheShare(t *testing.T) {
	t.Parallel()
	c := startWithFixedLeader(t, nil)
	local, remote := c.leader().openStream(), c.follower().openStream()
	const share = 12345
	eventually(t, "both streams to have the share", func() bool {
		c.leader().group.readyLeader().announceShare(share)
		return local.Share() == share && remote.Share() == share
	})
}

func TestShareOfAnOlderLeader(t *testing.T) {
	s := &Stream{}
	if err := s.handleFrame(frameEnqueued, make([]byte, 8)); err != nil {
		t.Fatal(err)
	}
	if got := s.Share(); got != shareInitial {
		t.Errorf("Share() = %d, want %d", got, shareInitial)
	}
}

// TestLargeCommandsLeaveAShareForOthers alternates between a slow entry with one large command, and
// a small entry that has waited for it.
func TestLargeCommandsLeaveAShareForOthers(t *testing.T) {
	const slow, fast = 100 * time.Millisecond, time.Millisecond
	for _, share := range []float64{shareMin, shareMax} {
		control, now := shareControl{bytes: share}, time.Unix(1, 0)
		for range 100 {
			now = now.Add(slow)
			control.recordEntry(now, entryStats{bytes: 1 << 20, took: slow, hasLargeCommand: true})
			now = now.Add(fast)
			control.recordEntry(now, entryStats{bytes: 1 << 10, waited: slow, took: fast})
		}
		if control.bytes < shareInitial/2 || control.bytes > 2*shareInitial {
			t.Errorf("a share of %.0f became %.0f, want about %d", share, control.bytes, shareInitial)
		}
	}
}
