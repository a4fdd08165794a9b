package importer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/importer"
)

var streamType = amqp.Table{"x-queue-type": "stream"}

// expectStream checks that a stream has exactly the wanted bodies, and returns its messages.
func (s *importFixture) expectStream(ch *amqp.Channel, stream string, want ...string) (all []amqp.Delivery) {
	s.Helper()
	state, err := ch.QueueDeclarePassive(stream, true, false, false, false, nil)
	s.must(err)
	s.must(ch.Qos(state.Messages+1, 0, false))
	deliveries, err := ch.Consume(stream, "check", false, false, false, false, amqp.Table{"x-stream-offset": "first"})
	s.must(err)
	var got []string
	for range state.Messages {
		d := <-deliveries
		all, got = append(all, d), append(got, string(d.Body))
		s.must(d.Ack(false))
	}
	s.must(ch.Cancel("check", false))
	if !slices.Equal(got, want) {
		s.Fatalf("%s has %d messages, want %d:\n%.12q\nwant %.12q", stream, len(got), len(want), got, want)
	}
	return all
}

func TestImportCopiesAStream(t *testing.T) {
	s := newImportFixture(t)
	for _, name := range []string{"events", "empty"} {
		_, err := s.source.QueueDeclare(name, true, false, false, false, amqp.Table{"x-queue-type": "stream", "x-max-age": "7D"})
		s.must(err)
	}
	s.must(s.source.QueueBind("events", "#", "amq.topic", false, nil))
	_, err := s.target.QueueDeclare("bystander", true, false, false, false, nil)
	s.must(err)
	s.must(s.target.QueueBind("bystander", "#", "amq.topic", false, nil))
	bodies := numbered(30)
	s.fill("events", nil, bodies[:20]...)
	publishAt(t, s.source, "amq.topic", "user.signed_up", amqp.Publishing{Headers: amqp.Table{"CC": []any{"bystander"}}, Body: []byte(bodies[20])})

	s.run("--dry-run", exit.OK, "would move 21 messages", "a stream")
	s.run("", exit.OK, "Moved 21 messages", "21 messages from streams")
	last := s.expectStream(s.target, "events", bodies[:21]...)[20]
	const want = "map[cc:[bystander] exchange:amq.topic offset:20 routing_key:user.signed_up user_id:]"
	if got := fmt.Sprint(last.Headers[importer.HeaderImported]); got != want {
		t.Errorf("x-imported = %s, want %s", got, want)
	}
	s.expectStream(s.target, "empty")
	s.expect(s.target, "bystander")

	s.run("", exit.OK, "Moved 0 messages")
	s.fill("events", nil, bodies[21:]...)
	s.run("--dry-run", exit.OK, "would move 9 messages")
	s.run("", exit.OK, "Moved 9 messages")
	s.expectStream(s.target, "events", bodies...)
	s.expectStream(s.source, "events", bodies...)
}

func TestStreamImportSurvivesFaultsAtEveryStep(t *testing.T) {
	t.Parallel()
	for name, action := range map[string]linkAction{"kill": killImport, "lost response": loseResponse} {
		t.Run(name, func(t *testing.T) {
			s := newImportFixture(t)
			s.declare("s", streamType, streamType)
			var all []string
			for step, reached := 1, true; reached; step++ {
				reached = false
				bodies := slices.Repeat([]string{fmt.Sprint("step ", step)}, 6) // two batches
				s.fill("s", nil, bodies...)
				faultyImport(t, s.from, s.to, atStep(step, action, &reached))
				s.run("--messages-only", exit.OK)
				all = append(all, bodies...)
				s.expectStream(s.target, "s", all...)
			}
		})
	}
}

// TestStreamImportNoticesOtherStreams checks that a record is never applied to the wrong stream.
func TestStreamImportNoticesOtherStreams(t *testing.T) {
	s := newImportFixture(t)
	s.declare("s", streamType, nil)
	s.fill("s", nil, "a", "b")
	s.run("--messages-only --dry-run", exit.Unhealthy, "a queue in this cluster")
	s.run("--messages-only", exit.Failed, "a queue in this cluster")
	recreate := func(ch *amqp.Channel, bodies ...string) {
		_, err := ch.QueueDelete("s", false, false, false)
		s.must(err)
		s.declare("s", streamType, streamType)
		s.fill("s", nil, bodies...)
	}
	recreate(s.target)
	s.run("--messages-only", exit.OK)

	recreate(s.source, "c", "d", "e")
	s.run("--messages-only", exit.Failed, "another stream of this name", importer.JournalName("s"))
	s.expectStream(s.target, "s", "a", "b")
	recreate(s.target)
	s.run("--messages-only", exit.Failed, "was created again", importer.JournalName("s"))
	_, err := s.target.QueueDelete(importer.JournalName("s"), false, false, false)
	s.must(err)
	s.run("--messages-only", exit.OK)
	s.expectStream(s.target, "s", "c", "d", "e")
}

func TestStreamImportStopsAtARejectedMessage(t *testing.T) {
	s := newImportFixture(t)
	s.declare("s", streamType, streamType)
	s.fill("s", nil, "a", "b")
	s.fill("s", amqp.Table{"oversized": true}, "big")
	s.fill("s", nil, "c")
	if r := faultyImport(t, s.from, s.to, enlargeOversized); r.code != exit.Unhealthy || !strings.Contains(r.stderr, "at offset 2 of the stream s") || !strings.Contains(r.stdout, "use --force") {
		t.Errorf("import = %+v, want exit.Unhealthy, the offset of the rejected message and a hint", r)
	}
	s.expectStream(s.target, "s", "a", "b")
	if r := faultyImport(t, s.from, s.to, enlargeOversized, "--force"); r.code != exit.OK {
		t.Errorf("import --force = %+v, want exit.OK", r)
	}
	s.expectStream(s.target, "s", "a", "b", "c")
}
