package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// lossLog is a LossWatcher that keeps the losses. Their slices are only good for their lengths.
type lossLog []Loss

func (log *lossLog) Lost(l Loss) { *log = append(*log, l) }

// String returns the cause, the target and the count of each loss.
func (log *lossLog) String() string {
	var texts []string
	for _, l := range *log {
		text := fmt.Sprintf("%s:%s:%d", l.Cause, l.Target, l.Messages)
		if l.IsBacklogged {
			text += ":backlog"
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, " ")
}

func (d *driver) watchLosses() *lossLog {
	log := &lossLog{}
	d.state.options.Losses = log
	return log
}

// lossWays are the ways in that admissionWays lacks.
var lossWays = []admissionWay{
	{name: "mandatory", send: func(c *admissionCell) {
		p := c.message("x", "")
		p.Mandatory = true
		c.apply(p)
	}},
	{name: "default exchange", send: func(c *admissionCell) { c.apply(c.message("", "d0")) }},
	{name: "transaction that needs a route", send: func(c *admissionCell) {
		p := c.message("x", "")
		p.Mandatory = true
		c.apply(&command.TryTx{Ref: driverChannel, Commands: txOf(p)})
	}},
	{
		name: "feed that skips",
		prepare: func(c *admissionCell) {
			c.declare("t", streamTable())
			c.publishMany("t", 1)
		},
		send: func(c *admissionCell) {
			c.apply(annsFeed(feedToExchange, func(f *command.PutFeed) { f.SkipUnroutable = true }))
			c.apply(c.feedStep(c.message("", "").Properties))
		},
	},
	{name: "SNS publish to the subscribers", send: func(c *admissionCell) {
		entries := c.sendEntries("d0")
		if _, exists := c.state.Queue("/", "d0"); !exists {
			entries[0].Copies = nil
		}
		c.apply(&command.Send{Ref: driverSession, Topic: true, Name: "x", Entries: entries})
	}},
}

func TestEveryWayInReportsItsLosses(t *testing.T) {
	conditions := append(slices.Clone(admissionConditions[:6]),
		admissionCondition{name: "no queue", impose: func(c *admissionCell) {
			c.apply(&command.DeleteQueue{Ref: driverChannel, Name: "d0"})
		}},
		admissionCondition{name: "no exchange", impose: func(c *admissionCell) {
			c.apply(&command.DeleteExchange{Ref: driverChannel, Name: "x"})
		}},
	)
	const messages, bytes, unbound = "quota:max-messages:1", "quota:max-bytes:1", "no_binding:x:1"
	const backlog, full, noQueue = "queue_full:d0:1:backlog", "queue_full:d0:1", "no_queue::1"
	viaExchange := []string{"", backlog, full, full, messages, bytes, unbound, "no_exchange::1"}
	toQueue := []string{"", backlog, full, full, messages, bytes, noQueue, ""}
	ways := slices.Concat(admissionWays, lossWays)
	for name, want := range map[string][]string{ // by condition, of which the first is a control
		"publish": viaExchange, "publish without confirms": viaExchange, "mandatory": viaExchange,
		"transaction": viaExchange, "transaction that needs a route": viaExchange,
		"schedule": viaExchange[:7], "SNS publish to the subscribers": viaExchange,
		"default exchange": toQueue, "SQS send": toQueue,
		"Kafka batch":     {"", "", "", "", messages, bytes, "no_topic::1"},
		"feed":            {"", "", "", "", "", "", ""}, // It waits.
		"feed that skips": {"", "", "", "", "", "", unbound},
		"due message":     {"", "", "", "", "", "", "no_binding:source:1"},
	} {
		way := ways[slices.IndexFunc(ways, func(w admissionWay) bool { return w.name == name })]
		place := placeQueue
		if name == "Kafka batch" {
			place = placeStream
		}
		for i, condition := range conditions[:len(want)] {
			impose := condition.impose
			condition.impose = nil // The cell counts the messages of its queue.
			c := newAdmissionCell(t, way, []placeKind{place}, condition)
			if impose != nil {
				impose(c)
			}
			log := c.watchLosses()
			way.send(c)
			if got := log.String(); got != want[i] {
				t.Errorf("%s under %s: the losses are %q, want %q", name, condition.name, got, want[i])
			}
			if i == 0 && c.reached() != 1 {
				t.Errorf("%s: the control did not arrive", name)
			}
		}
	}
}

func TestHeadersAreReadForOneFullQueueOnly(t *testing.T) {
	d := newLevel5Driver(t)
	for _, q := range []string{"a", "b"} {
		d.declare(q, byKey("x-key-max-length", int32(1), "x-overflow", "reject-publish"))
		d.apply(&command.Bind{Ref: driverChannel, Source: "amq.fanout", Destination: q})
	}
	log, p := d.watchLosses(), keyedPublish("", "k1")
	p.Exchange = []byte("amq.fanout")
	d.apply(p, p)
	if len(*log) != 2 {
		t.Fatalf("the losses are %q, want two", log)
	}
	for i, l := range *log {
		if isFirst := i == 0; (l.Properties != nil) != isFirst || (l.Reason != "") != isFirst {
			t.Errorf("loss %d has %d bytes of properties and the reason %q", i, len(l.Properties), l.Reason)
		}
	}
}

func TestWhatNeverFitsDoesNotBlameTheBacklog(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", table("x-max-length-bytes", int32(4), "x-overflow", "reject-publish"))
	log, half := d.watchLosses(), publishTo("q", 0, "12")
	d.apply(publishTo("q", 0, "1"), publishTo("q", 0, "12345"))
	d.apply(&command.TryTx{Ref: driverChannel, Commands: txOf(publishTo("q", 0, "123"), half)})
	d.apply(&command.TryTx{Ref: driverChannel, Commands: txOf(half, half)})
	if got, want := log.String(), "queue_full:q:1 queue_full:q:2 queue_full:q:2:backlog"; got != want {
		t.Errorf("the losses are %q, want %q", got, want)
	}
}

func TestLossesOfKafkaBatches(t *testing.T) {
	d := newLevel5Driver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	d.declare("t", streamTable())
	d.setQuota(command.QuotaMessages, 0)
	log, unverified := d.watchLosses(), batchOf(0, 1000)
	unverified.ValidateOnly = true
	misplaced := unverified
	misplaced.Partition = 7
	d.apply(appendOf(batchOf(0, 1000), unverified, batchOf(7, 3), misplaced))
	const want = "quota:max-messages:1000 quota:max-messages:39 invalid_batch:t:3 invalid_batch:t:39"
	if got := log.String(); got != want {
		t.Fatalf("the losses are %q, want %q", got, want)
	}
	if got := (*log)[2].Reason; !strings.Contains(got, "no partition 7") {
		t.Errorf("the reason is %q, want the missing partition", got)
	}
}

func TestCopyNeedNotProbeForAQuota(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	for quota, want := range map[int64]int{0: 1, 3: 3, 9: 5} {
		d.setQuota(command.QuotaMessages, quota)
		if got := d.state.RoomFor(ObjectName{VHost: "/", Name: "q"}, make([]store.Content, 5)); got != want {
			t.Errorf("with a quota of %d, there is room for %d messages, want %d", quota, got, want)
		}
	}
}

func TestManyNamesAreNotCopied(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("a", nil)
	d.declare("b", nil)
	for limit, want := range map[int]int{1: 0, 2: 2} {
		if got := d.state.QueueNamesUpTo("/", limit); len(got) != want {
			t.Errorf("with a limit of %d, the names are %q, want %d", limit, got, want)
		}
	}
}

func TestGeneratedNames(t *testing.T) {
	for name, want := range map[string]bool{
		"amq.gen-abc": true, "3f2504e0-4f89-11d3-9a0c-0305e82c3301": true, "emails": false, "": false,
		"3f2504e0-4f89-11d3-9a0c-0305e82c3301.reply.celery.pidbox": true, "spring.gen-Ab_c": true,
		"rpc.reply-3F2504E0-4f89-11d3-9a0c-0305e82c3301": true, "reply_" + strings.Repeat("a0", 16): true,
		"reply_" + strings.Repeat("a", 31): false, strings.Repeat("x", 32): false, "my.amq.jobs": false,
		"3f2504e0-4f89-11d3-9a0c-0305e82c330g": false, "3f2504e0a4f89-11d3-9a0c-0305e82c3301": false,
	} {
		if got := isGeneratedName([]byte(name)); got != want {
			t.Errorf("isGeneratedName(%q) = %v, want %v", name, got, want)
		}
	}
}

func TestRefusedTransactionLosesAllItsMessages(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.declare("full", table("x-max-length", int32(0), "x-overflow", "reject-publish"))
	good, noQueue, noExchange := publishTo("q", 0, "1"), publishTo("missing", 0, "1"), publishTo("q", 0, "1")
	noQueue.Mandatory, noExchange.Exchange = true, []byte("missing")
	for want, bad := range map[string]*command.Publish{
		"queue_full:full:3": publishTo("full", 0, "1"), "no_queue::3": noQueue, "no_exchange::1 no_exchange::2": noExchange,
	} {
		log := d.watchLosses()
		d.apply(&command.TryTx{Ref: driverChannel, Commands: txOf(good, bad, good)})
		if got := log.String(); got != want {
			t.Errorf("the losses are %q, want %q", got, want)
		}
	}
}
