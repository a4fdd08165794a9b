package cli

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client/clienttest"
)

// importScene is a source and a target broker.
type importScene struct {
	*testing.T
	there, here    *clienttest.Broker
	source, target *amqp.Channel
}

func newImportScene(t *testing.T) *importScene {
	t.Parallel()
	there, here := clienttest.Start(t), clienttest.Start(t)
	return &importScene{t, there, here, channelTo(t, there), channelTo(t, here)}
}

func (s *importScene) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// declare creates a queue on both brokers.
func (s *importScene) declare(queue string, there, here amqp.Table) {
	s.Helper()
	_, err := s.source.QueueDeclare(queue, true, false, false, false, there)
	s.must(err)
	_, err = s.target.QueueDeclare(queue, true, false, false, false, here)
	s.must(err)
}

// fill publishes a message for each body to the source.
func (s *importScene) fill(queue string, headers amqp.Table, bodies ...string) {
	s.Helper()
	var confirms []*amqp.DeferredConfirmation
	for _, body := range bodies {
		c, err := s.source.PublishWithDeferredConfirm("", queue, true, false, amqp.Publishing{Headers: headers, Body: []byte(body)})
		s.must(err)
		confirms = append(confirms, c)
	}
	for _, c := range confirms {
		if !c.Wait() {
			s.Fatal("a publish was not confirmed")
		}
	}
}

func numbered(n int) (bodies []string) {
	for i := range n {
		bodies = append(bodies, fmt.Sprintf("job %03d", i))
	}
	return bodies
}

// redeliver marks the first n messages of a source queue as redelivered.
func (s *importScene) redeliver(queue string, n int) {
	s.Helper()
	for range n {
		_, _, err := s.source.Get(queue, false)
		s.must(err)
	}
	s.must(s.source.Nack(0, true, true))
}

// drain empties a queue and returns its messages.
func (s *importScene) drain(ch *amqp.Channel, queue string) (all []amqp.Delivery) {
	s.Helper()
	for {
		d, found, err := ch.Get(queue, true)
		if s.must(err); !found {
			return all
		}
		all = append(all, d)
	}
}

// expect empties a queue and compares its bodies.
func (s *importScene) expect(ch *amqp.Channel, queue string, want ...string) {
	s.Helper()
	var got []string
	for _, d := range s.drain(ch, queue) {
		got = append(got, string(d.Body))
	}
	if !slices.Equal(got, want) {
		s.Errorf("%s has %d messages, want %d:\n%.12q\nwant %.12q", queue, len(got), len(want), got, want)
	}
}

// run imports, and checks the exit code and that the output has each text.
func (s *importScene) run(flags string, code int, texts ...string) string {
	s.Helper()
	var out strings.Builder
	got, stderr := runAt(s.T, s.here, nil, &out, importArgs(s.there, strings.Fields(flags)...)...)
	all := strings.Join(strings.Fields(out.String()+stderr), " ")
	if got != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) }) {
		s.Fatalf("import-from %s: exit code %d, want %d and %q:\n%s%s", flags, got, code, texts, out.String(), stderr)
	}
	return all
}

// killAtEveryStep kills an import at each step in turn, and then lets a second one finish.
func (s *importScene) killAtEveryStep(bodies []string, redelivered int) {
	for step, reached := 1, true; reached && !s.Failed(); step++ {
		reached = false
		s.fill("q", nil, bodies...)
		if redelivered > 0 {
			s.redeliver("q", redelivered)
		}
		faultyImport(s.T, s.there, s.here, atStep(step, killImport, &reached))
		s.run("--messages-only", OK)
		if s.expect(s.target, "q", bodies...); s.Failed() {
			s.Logf("the import was killed at step %d", step)
		}
	}
}

func TestImportSurvivesAKillAtEveryStep(t *testing.T) {
	t.Parallel()
	same := slices.Repeat([]string{"tick"}, 8)
	for name, c := range map[string]struct {
		bodies      []string
		redelivered int
	}{"different": {numbered(8), 0}, "identical": {same, 0}, "identical and redelivered": {same, 8}} {
		t.Run(name, func(t *testing.T) {
			s := newImportScene(t)
			// With a delivery limit the first batch is one message, so there are two batches.
			s.declare("q", amqp.Table{"x-delivery-limit": 100}, nil)
			s.killAtEveryStep(c.bodies, c.redelivered)
		})
	}
}

// A commit whose answer is lost must be neither repeated nor skipped.
func TestImportSurvivesALostAnswerAtEveryStep(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", nil, nil)
	bodies := slices.Repeat([]string{"tick"}, 6)
	for step, reached := 1, true; reached && !t.Failed(); step++ {
		reached = false
		s.fill("q", nil, bodies...)
		if r := faultyImport(t, s.there, s.here, atStep(step, loseAnswer, &reached)); r.code != OK {
			t.Errorf("step %d: %+v", step, r)
		}
		s.expect(s.target, "q", bodies...)
	}
}

func isJob(f sentFrame) bool { return !f.toSource && bytes.HasPrefix(f.payload, []byte("job")) }

func TestImportKeepsItsBatchWhileTheTargetFails(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 1}, nil)
	s.fill("q", nil, numbered(10)...)
	sent, sourceConnections := 0, 0
	r := faultyImport(t, s.there, s.here, func(f sentFrame) linkAction {
		if f.toSource && f.method == 90<<16|10 { // tx.select
			sourceConnections++
		}
		if isJob(f) {
			if sent++; sent%5 == 0 {
				return breakLink
			}
		}
		return pass
	})
	if r.code != OK || sourceConnections != 1 {
		t.Errorf("the source queue was opened %d times: %+v", sourceConnections, r)
	}
	s.expect(s.target, "q", numbered(10)...)
}

func TestImportStopsBeforeTheDeliveryLimit(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 2}, nil)
	s.fill("q", nil, numbered(5)...)
	for range 5 {
		faultyImport(t, s.there, s.here, func(f sentFrame) linkAction {
			if isJob(f) {
				return killImport
			}
			return pass
		})
	}
	s.run("--messages-only --dry-run", Unhealthy, "delivery limit of 2", "would move 0 messages")
	s.run("--messages-only", Unhealthy, "delivery limit of 2", "--force")
	s.run("--messages-only --force", OK)
	if n := len(s.drain(s.target, "q")); n != 5 {
		t.Errorf("%d messages of 5", n)
	}
}

func TestImportPutsBackAMessageThatAReturnWouldDrop(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 0}, nil)
	s.fill("q", nil, "job")
	faultyImport(t, s.there, s.here, func(f sentFrame) linkAction {
		if f.toSource && f.method == methodConsume {
			_, err := s.target.QueueDelete("q", false, false, false)
			s.must(err)
		}
		return pass
	}, "--force")
	if left := s.drain(s.source, "q"); len(left) != 1 || left[0].Redelivered {
		t.Errorf("the source has %+v, want a new copy of the message", left)
	}
}

// The source of these tests accepts no more than the target, so the proxy turns one message into
// one that the target rejects.
func TestImportMovesTheMessagesAroundARejectedOne(t *testing.T) {
	s := newImportScene(t)
	s.declare("q", nil, nil)
	bodies := numbered(20)
	s.fill("q", nil, bodies[:9]...)
	s.fill("q", amqp.Table{"oversized": true}, "big")
	s.fill("q", nil, bodies[9:]...)
	r := faultyImport(t, s.there, s.here, func(f sentFrame) linkAction {
		if !f.toSource && bytes.Contains(f.payload, []byte("oversized")) {
			f.payload[8] = 2 // the body size in the content header grows by 32 MiB
		}
		return pass
	})
	if r.code != Unhealthy || !strings.Contains(r.stderr, "larger than configured max size") || !strings.Contains(r.stdout, "rejects 1 message") {
		t.Errorf("%+v", r)
	}
	s.expect(s.target, "q", bodies...)
	s.expect(s.source, "q", "big")
}

func TestJudgingAnAcknowledgement(t *testing.T) {
	taken := func(ids bool, bodies string) (all []takenMessage) {
		for _, body := range strings.Fields(bodies) {
			d := &amqp.Delivery{Redelivered: true, Body: []byte(body)}
			if ids {
				d.MessageId = body
			}
			all = append(all, newTakenMessage(d))
		}
		return all
	}
	for _, c := range []struct {
		name, batch, next string
		ids, confirmed    bool
		depth             int // it is 10 with the batch
		want              ackVerdict
	}{
		{"same depth", "x x x", "x x", false, false, 10, ackLost},
		{"depth without the batch", "x x x", "x x", false, false, 7, ackApplied},
		{"other messages", "a b c", "a d", false, false, 10, ackApplied},
		{"nothing redelivered", "a b c", "", false, false, 10, ackUndecided},
		{"publishers and different messages", "a b c", "a b", false, false, 20, ackLost},
		{"publishers and identical messages", "x x x", "x x", false, false, 20, ackUnknowable},
		{"consumers", "a b c", "b c", false, false, 9, ackUnknowable},
		{"consumers and IDs", "a b c", "b c", true, false, 9, ackLost},
		{"confirmed and refilled", "x x x", "x x", false, true, 10, ackApplied},
		{"confirmed and the source crashed", "a b c", "a b", false, true, 10, ackLost},
	} {
		ack := pendingAck{Depth: 10, Confirmed: c.confirmed}
		for _, m := range taken(c.ids, c.batch) {
			ack.Messages = append(ack.Messages, m.fingerprint)
		}
		if got := ack.judge(taken(c.ids, c.next), c.depth); got != c.want {
			t.Errorf("%s: verdict %d, want %d", c.name, got, c.want)
		}
	}
}
