package offline

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm"
)

func (s *testSite) declare(queue string, arguments amqp.Table) {
	must(s.channel().QueueDeclare(queue, true, false, false, false, arguments))(s.t)
}

func (s *testSite) declareDelayed(exchange string) {
	fanout := amqp.Table{"x-delayed-type": "fanout"}
	check(s.t, s.channel().ExchangeDeclare(exchange, fsm.DelayedExchangeType, true, false, false, false, fanout))
}

func (s *testSite) publish(exchange, key string, headers amqp.Table, bodies ...string) {
	ch := s.channel()
	defer ch.Close()
	check(s.t, ch.Confirm(false))
	for _, body := range bodies {
		m := amqp.Publishing{Body: []byte(body), Headers: headers}
		if !must(ch.PublishWithDeferredConfirm(exchange, key, false, false, m))(s.t).Wait() {
			s.t.Fatalf("%s was not confirmed", body)
		}
	}
}

// expectQueue empties a queue, and checks the bodies of its messages.
func (s *testSite) expectQueue(queue string, want ...string) {
	s.t.Helper()
	var got []string
	for ch := s.channel(); ; {
		d, found, err := ch.Get(queue, true)
		check(s.t, err)
		if !found {
			break
		}
		got = append(got, string(d.Body))
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("the queue %s has %q, want %q", queue, got, want)
	}
}

// TestCopyLetsTheNewSiteDropNothing has messages that the new site would confirm, and for which it
// would then drop the copy or another message.
func TestCopyLetsTheNewSiteDropNothing(t *testing.T) {
	t.Parallel()
	east := newTestSite(t).start()
	east.declare("latest", amqp.Table{"x-key-from": "header:page", "x-key-max-length": 1})
	east.declare("unique", amqp.Table{"x-message-deduplication": true})
	east.declare("reminders", nil)
	east.declareDelayed("later")
	east.declareDelayed("soon")
	check(t, east.channel().QueueBind("unique", "", "soon", false, nil))
	west := east.split().start()

	east.publish("", "latest", amqp.Table{"page": "a b"}, "a-east")
	east.publish("", "latest", amqp.Table{"page": "c"}, "c-east")
	west.publish("", "latest", amqp.Table{"page": "c"}, "c-west")
	east.publish("soon", "", amqp.Table{"x-delay": 3_600_000, "x-deduplication-header": "id"}, "first", "second")
	east.call(http.MethodPost, "queues/%2F/amq.delayed:soon/messages/hurry", "", nil)
	check(t, east.channel().QueueBind("reminders", "", "later", false, nil))
	east.publish("later", "", amqp.Table{"x-delay": 3_600_000}, "reminder")

	west.expectCopy(east, loadOldSite, 4, "a key is at its length limit", "lacks its binding to reminders")
	west.expectQueue("latest", "c-west", "a-east")
	west.expectQueue("unique", "first", "second")
	check(t, west.channel().QueueBind("reminders", "", "later", false, nil))
	west.expectCopy(east, loadOldSite, 0, "Copied 2 messages")
	west.expectQueue("latest", "c-east")
}

func TestCopyHoldsRecordsBehindTheJobsOfTheirFeed(t *testing.T) {
	t.Parallel()
	east := newTestSite(t).start()
	h := &history{t: t}
	h.enter(east)
	h.declare()
	west := east.split().start()
	east.publish("", h.name("events"), nil, "first", "second")
	h.awaitFeed()

	west.call(http.MethodPut, "policies/%2F/small", `{"pattern": "fed$", "definition": {"max-length": 1}}`, nil)
	west.expectCopy(east, loadOldSite, 4, "older jobs of a feed", "Copied 1 message.", "Possible duplicates: 1.")
	west.call(http.MethodDelete, "policies/%2F/small", "", nil)
	west.expectCopy(east, loadOldSite, 0, "Copied 3 messages.")
	h.enter(west)
	h.awaitFeed()
	west.expectQueue(h.name("fed"), "first", "second", "first", "second")
}

func TestCopyFailsForMessagesThatItCannotRead(t *testing.T) {
	t.Parallel()
	east := newTestSite(t).start()
	longName := strings.Repeat("x", 250)
	east.declareDelayed(longName)
	west := east.split().start()
	east.publish(longName, "", amqp.Table{"x-delay": 3_600_000}, "hidden")
	west.expectCopy(east, loadOldSite, 4, "1 message cannot be copied")
}

// TestCopyFromASnapshotAfterTheFork checks how much each kind of evidence proves.
func TestCopyFromASnapshotAfterTheFork(t *testing.T) {
	t.Parallel()
	east := newTestSite(t).start()
	east.declare("ordered", amqp.Table{"x-key-from": "header:key", "x-key-ordered": true})
	east.declare("events", amqp.Table{"x-queue-type": "stream"})
	east.publish("", "ordered", nil, "shared")
	east.publish("", "events", nil, "shared")
	west := east.split().start()
	east.publish("", "ordered", nil, "new")
	east.publish("", "events", nil, "new")
	east.takeSnapshot()
	// The shared record is older than the fork, even if all of this took less than a millisecond.
	west.fork.ClockMillis++
	west.expectCopy(east, loadCompacted, 0, "Copied 2 messages.")
	west.expectQueue("ordered", "shared", "new")

	// The restart of the old site began a new term, and no entry of the fork's term is left.
	loadDisputed := func(ctx context.Context, dir string, fork replicated.Fork, _ skip.List, warnings io.Writer) (*oldSite, error) {
		folder := must(inspect.ReadFolder(dir, false))(t)
		folder.Snapshots, folder.Log.First = folder.Snapshots[:1], folder.Snapshots[0].Index
		return loadOldFolder(ctx, &folder, fork, nil, warnings)
	}
	west.call(http.MethodDelete, "queues/%2F/standby-copy."+west.fork.Cluster, "", nil)
	west.expectCopy(east, loadDisputed, 0, "Copied 4 messages.", "Possible duplicates: 2.")
	west.expectQueue("ordered", "shared", "new")
}
