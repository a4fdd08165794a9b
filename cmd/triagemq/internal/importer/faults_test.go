package importer_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// killAtEveryStep kills an import at each step in turn (see atStep), and then checks that a second
// import moves every message exactly once. The first redelivered messages are marked as redelivered
// beforehand.
func (s *importFixture) killAtEveryStep(bodies []string, redelivered int) {
	for step, reached := 1, true; reached && !s.Failed(); step++ {
		reached = false
		s.fill("q", nil, bodies...)
		if redelivered > 0 {
			s.redeliver("q", redelivered)
		}
		faultyImport(s.T, s.from, s.to, atStep(step, killImport, &reached))
		s.run("--messages-only", exit.OK)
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
			s := newImportFixture(t)
			// With a delivery limit the first batch is one message, so there are two batches.
			s.declare("q", amqp.Table{"x-delivery-limit": 100}, nil)
			s.killAtEveryStep(c.bodies, c.redelivered)
		})
	}
}

// TestImportSurvivesALostResponseAtEveryStep checks that a commit whose response is lost is neither
// repeated nor skipped.
func TestImportSurvivesALostResponseAtEveryStep(t *testing.T) {
	s := newImportFixture(t)
	s.declare("q", nil, nil)
	bodies := slices.Repeat([]string{"tick"}, 6)
	for step, reached := 1, true; reached && !t.Failed(); step++ {
		reached = false
		s.fill("q", nil, bodies...)
		if r := faultyImport(t, s.from, s.to, atStep(step, loseResponse, &reached)); r.code != exit.OK {
			t.Errorf("import with the response lost at step %d = %+v, want exit.OK", step, r)
		}
		s.expect(s.target, "q", bodies...)
	}
}

// isJob reports whether f carries the body of a message from numbered to the target.
func isJob(f sentFrame) bool { return !f.toSource && bytes.HasPrefix(f.payload, []byte("job")) }

func TestImportKeepsItsBatchWhileTheTargetFails(t *testing.T) {
	s := newImportFixture(t)
	s.declare("q", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 1}, nil)
	s.fill("q", nil, numbered(10)...)
	sent, sourceConnections := 0, 0
	r := faultyImport(t, s.from, s.to, func(f sentFrame) linkAction {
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
	if r.code != exit.OK || sourceConnections != 1 {
		t.Errorf("import = %+v after opening the source queue %d times, want exit.OK and 1 time", r, sourceConnections)
	}
	s.expect(s.target, "q", numbered(10)...)
}

func TestImportStopsBeforeTheDeliveryLimit(t *testing.T) {
	s := newImportFixture(t)
	s.declare("q", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 2}, nil)
	s.fill("q", nil, numbered(5)...)
	for range 5 {
		faultyImport(t, s.from, s.to, func(f sentFrame) linkAction {
			if isJob(f) {
				return killImport
			}
			return pass
		})
	}
	s.run("--messages-only --dry-run", exit.Unhealthy, "delivery limit of 2", "would move 0 messages")
	s.run("--messages-only", exit.Unhealthy, "delivery limit of 2", "--force")
	s.run("--messages-only --force", exit.OK)
	if n := len(s.drain(s.target, "q")); n != 5 {
		t.Errorf("the target queue has %d messages, want 5", n)
	}
}

func TestImportPutsBackAMessageThatAReturnWouldDrop(t *testing.T) {
	s := newImportFixture(t)
	s.declare("q", amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 0}, nil)
	s.fill("q", nil, "job")
	faultyImport(t, s.from, s.to, func(f sentFrame) linkAction {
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

// enlargeOversized makes a message with the header "oversized" too large on its way to the target.
// The source could not hold such a message, because both brokers have the same size limit.
func enlargeOversized(f sentFrame) linkAction {
	if !f.toSource && bytes.Contains(f.payload, []byte("oversized")) {
		f.payload[8] = 2 // the body size in the content header grows by 32 MiB
	}
	return pass
}

// TestImportMovesTheMessagesAroundARejectedOne checks that a message that the target rejects does
// not hold up the others.
func TestImportMovesTheMessagesAroundARejectedOne(t *testing.T) {
	s := newImportFixture(t)
	s.declare("q", nil, nil)
	bodies := numbered(20)
	s.fill("q", nil, bodies[:9]...)
	s.fill("q", amqp.Table{"oversized": true}, "big")
	s.fill("q", nil, bodies[9:]...)
	r := faultyImport(t, s.from, s.to, enlargeOversized)
	if r.code != exit.Unhealthy || !strings.Contains(r.stderr, "larger than configured max size") || !strings.Contains(r.stdout, "rejects 1 message") {
		t.Errorf("import = %+v, want exit.Unhealthy and 1 message rejected as too large", r)
	}
	s.expect(s.target, "q", bodies...)
	s.expect(s.source, "q", "big")
}
