package broker

import (
	"bytes"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// TestAcksPassPublishers among a hundred publishers, of whom a batch has room for sixteen; what else their connection sends waits for its turn.
func TestAcksPassPublishers(t *testing.T) {
	ref := command.Ref{Conn: 999, Channel: 1, Incarnation: 1}
	acks, grant, publish := bytes.Repeat((&command.Ack{Ref: ref}).Append(nil), 1000), (&command.Grant{Ref: ref}).Append(nil), publishOf("", 999, 10)
	for name, c := range map[string]struct {
		offers [][]byte
		left   int
	}{
		"acks":                  {[][]byte{acks}, 0},
		"more of them, a grant": {[][]byte{acks, acks, grant}, 0},
		"nacks":                 {[][]byte{(&command.Nack{Ref: ref}).Append(nil), (&command.NackBecause{Ref: ref}).Append(nil)}, 0},
		"a publish behind them": {[][]byte{acks, publish, grant}, len(publish) + len(grant)},
		"a publish among them":  {[][]byte{bytes.Join([][]byte{grant, publish}, nil)}, len(grant) + len(publish)},
		"a publish before them": {[][]byte{publish, acks}, len(publish) + len(acks)},
	} {
		p := openPipeline(Default())
		p.attach(deadStream{})
		publishers := make([]lane, 100)
		for i := range publishers {
			offer(t, p, &publishers[i], bytes.Repeat(publishOf("", uint32(i+1), 1000), 50))
		}
		var consumer lane
		for _, commands := range c.offers {
			offer(t, p, &consumer, commands)
		}
		if p.take(deadStream{}); consumer.waiting() != c.left {
			t.Errorf("%s: %d bytes are not in the first batch, want %d", name, consumer.waiting(), c.left)
		}
		var got []byte
		for p.waiting > 0 {
			p.batchApplied(p.next - 1)
			drainOne(t, p, &got)
		}
		if p.lanes != 0 || p.first != nil {
			t.Errorf("%s: %d lanes are left in the ring", name, p.lanes)
		}
	}
}

// TestAcksBehindALonePublisher are the end of the ring, where the next publisher lines up.
func TestAcksBehindALonePublisher(t *testing.T) {
	p := openPipeline(Default())
	p.attach(deadStream{})
	var first, consumer, second lane
	offer(t, p, &first, publishOf("", 1, 10))
	offer(t, p, &consumer, (&command.Ack{Ref: command.Ref{Conn: 2, Channel: 1, Incarnation: 1}}).Append(nil))
	offer(t, p, &second, publishOf("", 3, 10))
	if p.first != &first || first.next != &consumer || consumer.next != &second || p.tail != &second {
		t.Error("the ring is not the publisher, the consumer and the other publisher")
	}
}

// TestAcksDoNotStarveALargeCommand, which needs a batch and the window to itself.
func TestAcksDoNotStarveALargeCommand(t *testing.T) {
	p := openPipeline(Default())
	p.attach(deadStream{})
	var publisher, consumer lane
	offer(t, p, &publisher, publishOf("", 1, 4*command.BatchBytesTarget))
	for range 100 { // its credit grows by a turn with each
		offer(t, p, &consumer, (&command.Ack{Ref: command.Ref{Conn: 2, Channel: 1, Incarnation: 1}}).Append(nil))
		if _, b, _ := p.take(deadStream{}); b != nil {
			p.sent(b)
			p.batchApplied(b.seq)
		}
	}
	if publisher.waiting() > 0 || consumer.waiting() > 0 {
		t.Errorf("%d bytes of the publisher and %d of the consumer still wait", publisher.waiting(), consumer.waiting())
	}
}
