package pipeline

import (
	"bytes"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// shareStream is a nopStream whose share a test sets.
type shareStream struct {
	nopStream
	share int
}

func (s *shareStream) Share() int { return s.share }

// withShare returns a pipeline that has heard a share from the leader, and has the largest window.
func withShare(share int) (*Pipeline, *shareStream) {
	p, stream := openPipeline(defaultConfig()), &shareStream{share: share}
	p.windowLimit = p.windowBytesMax
	p.attach(stream)
	p.nextItem(stream)
	return p, stream
}

// newBacklogs returns lanes that each hold count copies of a command.
func newBacklogs(p *Pipeline, lanes int, one []byte, count int) []Lane {
	backlogs := make([]Lane, lanes)
	for i := range backlogs {
		p.Push(&backlogs[i], bytes.Repeat(one, count))
	}
	return backlogs
}

// roundTrip sends and applies everything that the pipeline allows now, and returns those commands.
func roundTrip(t *testing.T, p *Pipeline) []byte {
	sent := sendAll(t, p)
	p.BatchApplied(p.nextSeq - 1)
	return sent
}

func checkNoShareIsUsed(t interface{ Errorf(string, ...any) }, p *Pipeline) {
	if len(p.busy) != 0 {
		t.Errorf("%d lanes are busy, want 0", len(p.busy))
	}
	if p.ring != (laneList{}) {
		t.Errorf("the ring is %+v, want it empty", p.ring)
	}
	if p.pools != [2]pool{} {
		t.Errorf("the pools are %+v, want them empty", p.pools)
	}
}

// TestEachBusyConnectionGetsOneShare checks that a connection's rate does not depend on how many
// others use its node.
func TestEachBusyConnectionGetsOneShare(t *testing.T) {
	one := encodePublish("", 1, 1000)
	for _, lanes := range []int{1, 5} {
		p, stream := withShare(0)
		backlogs := newBacklogs(p, lanes, one, 1000)
		left := 1000
		for _, publishes := range []int{100, 200, 70} {
			stream.share = publishes * weight(one)
			roundTrip(t, p)
			left -= publishes
			for i := range backlogs {
				if got := backlogs[i].pendingBytes() / len(one); got != left {
					t.Fatalf("with a share of %d publishes, connection %d of %d has %d left, want %d",
						publishes, i, lanes, got, left)
				}
			}
		}
	}
}

func TestLightConnectionDoesNotWaitForBusyOnes(t *testing.T) {
	for _, share := range []int{0, 256 << 10} {
		for _, bodyBytes := range []int{10, 1000, 64 << 10, 1 << 20} {
			p, _ := withShare(share)
			newBacklogs(p, 4, encodePublish("", 1, bodyBytes), 2+(1<<20)/(bodyBytes+publishWeight))
			sendAll(t, p)
			var light Lane
			publish := encodePublish("light", 2, 1000)
			offer(t, p, &light, publish)
			if got := sendAll(t, p); !bytes.Equal(got, publish) {
				t.Errorf("with a share of %d and a backlog of %d-byte messages, %d bytes were sent, want the %d of the light publish",
					share, bodyBytes, len(got), len(publish))
			}
		}
	}
}

// TestSmallMessagesCountMoreThanTheirSize checks that a share does not hold thousands of them.
func TestSmallMessagesCountMoreThanTheirSize(t *testing.T) {
	const share = 256 << 10
	ref := command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
	for name, one := range map[string][]byte{
		"AMQP":  encodePublish("", 1, 0),
		"SQS":   (&command.Send{Ref: ref}).Append(nil),
		"Kafka": (&command.AppendBatches{Ref: ref}).Append(nil),
	} {
		p, _ := withShare(share)
		newBacklogs(p, 1, one, 1000)
		if got, want := len(sendAll(t, p))/len(one), share/(len(one)+publishWeight); got != want {
			t.Errorf("%s: %d empty messages were sent at once, want %d", name, got, want)
		}
	}
}

// TestSmallestSharesAreFair checks that connections with small messages cannot take the whole
// window from a connection whose messages exceed a share.
func TestSmallestSharesAreFair(t *testing.T) {
	const lanes, rounds = 32, 20
	p, _ := withShare(0)
	small, one := encodePublish("", 1, 100), encodePublish("", 2, 14_000)
	others := newBacklogs(p, lanes-1, small, 500)
	large := newBacklogs(p, 1, one, 100)
	for range rounds {
		roundTrip(t, p)
	}
	if sent := 100 - large[0].pendingBytes()/len(one); sent != rounds {
		t.Errorf("the connection with large messages sent %d, want one in each of the %d round trips", sent, rounds)
	}
	want := rounds * (sharesMin / lanes / weight(small))
	if sent := 500 - others[0].pendingBytes()/len(small); sent != want {
		t.Errorf("a connection with small messages sent %d, want %d", sent, want)
	}
}

// TestCrowdTakesTurns checks that very many connections cannot fill the leader's queue with one
// message each.
func TestCrowdTakesTurns(t *testing.T) {
	const lanes, turns = 1000, 4
	one := encodePublish("", 1, 999)
	p, _ := withShare((weight(one) + turns - 1) / turns)
	crowd := newBacklogs(p, lanes, one, 10)
	roundTrip(t, p) // The first connections came when the share was still divided among few.
	before := make([]int, lanes)
	for i := range crowd {
		before[i] = crowd[i].pendingBytes()
	}
	for range turns {
		if sent := len(roundTrip(t, p)) / len(one); sent != lanes/turns {
			t.Fatalf("%d messages were sent at once, want %d", sent, lanes/turns)
		}
	}
	for i := range crowd {
		if sent := (before[i] - crowd[i].pendingBytes()) / len(one); sent != 1 {
			t.Fatalf("connection %d sent %d messages in %d round trips, want 1", i, sent, turns)
		}
	}
}

// TestClosedConnectionReturnsItsShare closes a connection at each place in which its lane can be.
func TestClosedConnectionReturnsItsShare(t *testing.T) {
	large := encodePublish("", 1, 200<<10)
	for name, c := range map[string]struct {
		lane   int // the first has left the pool, and the others wait in it
		isSent bool
	}{
		"in the ring":            {lane: 0},
		"in the window":          {lane: 0, isSent: true},
		"first in the pool":      {lane: 1},
		"in the pool's middle":   {lane: 2},
		"at the end of the pool": {lane: 3},
	} {
		t.Run(name, func(t *testing.T) {
			p, _ := withShare(0)
			lanes := newBacklogs(p, 4, large, 2)
			sent, want := 0, 6
			if c.isSent {
				sent, want = len(sendAll(t, p))/len(large), 7
			}
			p.CloseLane(&lanes[c.lane])
			for range want {
				sent += len(roundTrip(t, p)) / len(large)
			}
			if sent != want || !p.IsIdle() {
				t.Errorf("%d messages were sent and %d bytes are pending, want %d and 0", sent, p.pendingBytes, want)
			}
			checkNoShareIsUsed(t, p)
		})
	}
}

// TestClosingAConnectionWakesTheSenderForTheNext checks the case in which no batch is in the
// window, so that nothing else would wake the sender.
func TestClosingAConnectionWakesTheSenderForTheNext(t *testing.T) {
	p, _ := withShare(0)
	lanes := newBacklogs(p, 2, encodePublish("", 1, 200<<10), 1)
	<-p.senderWake
	p.senderParked = true
	p.CloseLane(&lanes[0])
	if len(p.senderWake) == 0 {
		t.Error("the sender was not woken")
	}
}

// TestEndOfBootReturnsAllShares matters for the operator's lane, which the next boot uses again.
func TestEndOfBootReturnsAllShares(t *testing.T) {
	p, _ := withShare(0)
	small := newBacklogs(p, 2, encodePublish("", 1, 10), 1000)
	newBacklogs(p, 2, encodePublish("", 1, 200<<10), 2)
	sendAll(t, p)
	p.EndBoot()
	checkNoShareIsUsed(t, p)
	if got := small[0].windowWeight; got != 0 {
		t.Errorf("a lane has a weight of %d in the window, want 0", got)
	}
}

func TestIsHoldingBack(t *testing.T) {
	for name, c := range map[string]struct {
		share, lanes, publishes, bodyBytes int
		want                               bool
	}{
		"within a share":    {share: 1 << 20, lanes: 2, publishes: 100, bodyBytes: 1000},
		"beyond a share":    {share: 1 << 20, lanes: 1, publishes: 1000, bodyBytes: 1000, want: true},
		"in the pool":       {lanes: 2, publishes: 1, bodyBytes: 200 << 10, want: true},
		"beyond the window": {share: 1 << 30, lanes: 1, publishes: 100, bodyBytes: 100 << 10, want: true},
	} {
		p, _ := withShare(c.share)
		newBacklogs(p, c.lanes, encodePublish("", 1, c.bodyBytes), c.publishes)
		if !c.want && p.IsHoldingBack() {
			t.Errorf("%s: commands that are about to be sent count as held back", name)
		}
		sendAll(t, p)
		p.Push(&Lane{}, encodeAck(2, 1))
		if got := p.IsHoldingBack(); got != c.want {
			t.Errorf("%s: IsHoldingBack() = %v, want %v", name, got, c.want)
		}
	}
}

// A very large command waits in the ring while other connections keep the window from emptying.
func TestWaitingLargeCommandDoesNotBlockThePool(t *testing.T) {
	p, _ := withShare(0)
	newBacklogs(p, 1, encodePublish("", 1, 10), 1)
	sendAll(t, p)
	newBacklogs(p, 2, encodePublish("", 2, 16<<20), 1)
	medium := encodePublish("", 3, sharesMin)
	newBacklogs(p, 1, medium, 1)
	if got := sendAll(t, p); !bytes.Equal(got, medium) {
		t.Errorf("%d bytes were sent, want the %d of the smaller command", len(got), len(medium))
	}
}
