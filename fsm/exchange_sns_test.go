package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

var createTopic = &command.CreateObject{Ref: driverSession, Exchange: true, Name: "t", Type: SNSExchangeType}

func subscribeTo(queue string, arguments ...string) *command.Subscribe {
	return &command.Subscribe{Ref: driverSession, Topic: "t", Queue: queue, Arguments: stringTable(arguments...)}
}

// newTopicDriver returns a driver with the SNS topic t, its subscriber q and the queue other.
func newTopicDriver(t *testing.T) *driver {
	d := newReplicatedDriver(t, feature.Level4)
	d.declare("q", nil)
	d.declare("other", nil)
	d.expectCode(createTopic, OK, "")
	d.expectCode(subscribeTo("q", SubscriptionFilter, `{"a":[1]}`), OK, "")
	return d
}

// expectCode applies a command, and checks the code and a part of the text of its answer.
func (d *driver) expectCode(c command.Command, code Code, text string) {
	d.t.Helper()
	d.apply(c)
	i := slices.IndexFunc(d.effects, func(e Effect) bool { return e.Kind == Replied || e.Code != OK })
	if i < 0 {
		d.t.Fatalf("%T has no answer", c)
	}
	if e := d.effects[i]; e.Code != code || !strings.Contains(e.Text, text) {
		d.t.Fatalf("%T has the code %d and the text %q, want %d and %q", c, e.Code, e.Text, code, text)
	}
}

func TestSNSTopicRefusesWhatItCannotHonor(t *testing.T) {
	bind := func(queue, key string, arguments ...any) *command.Bind {
		return &command.Bind{Ref: driverChannel, Source: "t", Destination: queue, Key: key, Arguments: table(arguments...).Append(nil)}
	}
	publish := publishTo("", 0, "")
	publish.Exchange = []byte("t")
	for _, c := range []struct {
		command command.Command
		code    Code
		text    string
	}{
		{publish, AccessRefused, "only through the SNS API"},
		{&command.Bind{Ref: driverChannel, Source: "amq.fanout", Destination: "t", ToExchange: true}, AccessRefused, "only through the SNS API"},
		{&command.Bind{Ref: driverChannel, Source: "t", Destination: "amq.fanout", ToExchange: true}, PreconditionFailed, "only queues"},
		{bind("q", "", SubscriptionFilter, `{"a":[1]}`, SubscriptionTopicARN, "arn"), PreconditionFailed, "already subscribed"},
		{bind("q", ""), PreconditionFailed, "already subscribed"},
		{bind("q", "", SubscriptionFilter, `{"a":[1]}`), OK, ""},
		{bind("other", "orders.*"), PreconditionFailed, "empty key"},
		{bind("other", "", "FilterPolicies", "{}"), PreconditionFailed, "invalid arg 'FilterPolicies'"},
		{bind("other", "", SubscriptionRaw, true), PreconditionFailed, "the string 'true' or 'false'"},
		{bind("other", "", SubscriptionFilter, table("a", "b")), PreconditionFailed, "a string of JSON"},
		{subscribeTo("other", SubscriptionFilter, strings.Repeat(" ", subscriptionBytesMax-30)), PreconditionFailed, "bytes together"},
		{&command.Subscribe{Ref: driverSession, Topic: "amq.fanout", Queue: "q"}, NotFound, "not an SNS topic"},
		{&command.DeclareExchange{Ref: driverChannel, Name: "u", Type: SNSExchangeType}, PreconditionFailed, "must be durable"},
		{&command.DeclareExchange{Ref: driverChannel, Name: "u", Type: DelayedExchangeType, Durable: true, Arguments: stringTable(argDelayedType, SNSExchangeType)}, PreconditionFailed, "delayed"},
	} {
		newTopicDriver(t).expectCode(c.command, c.code, c.text)
	}
	newReplicatedDriver(t, feature.Level3).expectCode(&command.DeclareExchange{Ref: driverChannel, Name: "u", Type: SNSExchangeType, Durable: true}, PreconditionFailed, "unknown exchange type")
}

// Definitions must still import after an application has subscribed again with other ARNs.
func TestBindingThatDiffersOnlyInARNsIsTheSameSubscription(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.expectCode(createTopic, OK, "")
	bind := func(arguments ...string) *command.Bind {
		return &command.Bind{Ref: driverChannel, Source: "t", Destination: "q", Arguments: stringTable(arguments...)}
	}
	d.expectCode(bind(SubscriptionRaw, "true", SubscriptionTopicARN, "old"), OK, "")
	d.expectCode(bind(SubscriptionRaw, "true", SubscriptionTopicARN, "new", SubscriptionQueueARN, "new"), OK, "")
	if subs := d.state.Subscriptions("/", "t"); len(subs) != 1 {
		t.Errorf("the topic has %d subscriptions, want 1", len(subs))
	}
	d.expectCode(bind(SubscriptionRaw, "false", SubscriptionTopicARN, "old"), PreconditionFailed, "already subscribed")
}

func TestARNsDistinguishBindingsOfOtherExchanges(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	for _, arn := range []string{"a", "b"} {
		d.apply(&command.Bind{Ref: driverChannel, Source: "amq.headers", Destination: "q", Arguments: stringTable(SubscriptionQueueARN, arn)})
	}
	job := publishWithHeaders("", table(SubscriptionQueueARN, "b"))
	job.Exchange = []byte("amq.headers")
	d.apply(job)
	d.wantBodies("q", "job")
}

func TestSNSTopicAsAlternateExchangeRoutesNothing(t *testing.T) {
	d := newTopicDriver(t)
	publish := publishTo("", 0, "unfiltered")
	publish.Exchange, publish.Mandatory = []byte("x"), true
	d.apply(&command.DeclareExchange{Ref: driverChannel, Name: "x", Type: "direct", Arguments: stringTable(argAlternate, "t")}, publish)
	if d.count(Returned) != 1 || d.bodies("q") != "" {
		t.Errorf("%d messages were returned, and the subscriber has %q", d.count(Returned), d.bodies("q"))
	}
}

func TestReplacingSubscriptionInvalidatesEarlierReads(t *testing.T) {
	d := newTopicDriver(t)
	topic, _, _ := d.state.SNSTopic(inRoot(""), "t")
	change := subscribeTo("q", SubscriptionRaw, "true")
	d.expectCode(change, Conflict, "has changed")
	change.Replaces = d.state.Subscriptions("/", "t")[0].Serial
	d.expectCode(change, OK, "")
	d.expectCode(change, Conflict, "has changed")
	d.expectCode(&command.Send{Ref: driverSession, Topic: true, Name: "t", Version: topic.Version}, Conflict, "have changed")
	if subs := d.state.Subscriptions("/", "t"); len(subs) != 1 || fmt.Sprint(StringsOf(subs[0].Arguments)) != "map[RawMessageDelivery:true]" {
		t.Errorf("the subscriptions are %+v", subs)
	}
	change.Remove = true
	d.expectCode(change, OK, "")
	if subs := d.state.Subscriptions("/", "t"); len(subs) != 0 {
		t.Errorf("after the removal the subscriptions are %+v", subs)
	}
}

// A restore from a backup is a snapshot followed by Refound.
func TestSubscriptionsSurviveABackup(t *testing.T) {
	d := newTopicDriver(t)
	restored := refound(t, snapshotBytes(t, d.state), d.state.applied+1)
	subs := restored.Subscriptions("/", "t")
	if len(subs) != 1 || subs[0].Queue != "q" || StringsOf(subs[0].Arguments)[SubscriptionFilter] != `{"a":[1]}` {
		t.Errorf("after the restore the subscriptions are %+v", subs)
	}
}

func TestSubscriptionLimits(t *testing.T) {
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
	d.apply(createTopic)
	for i := range subscriptionsMax + 1 {
		name := fmt.Sprint("q", i)
		d.declare(name, nil)
		switch {
		case i < filtersMax:
			d.expectCode(subscribeTo(name, SubscriptionFilter, "{}"), OK, "")
		case i < subscriptionsMax:
			d.expectCode(subscribeTo(name), OK, "")
		default:
			d.expectCode(subscribeTo(name), PreconditionFailed, "limit of 2000 subscriptions")
		}
	}
	for i, code := range []Code{PreconditionFailed, OK} { // the 201st filter, and a replaced one
		sub := d.state.Subscriptions("/", "t")[filtersMax-i]
		change := subscribeTo(sub.Queue, SubscriptionFilter, "{ }")
		change.Replaces = sub.Serial
		d.expectCode(change, code, "")
	}
}

// subscribeMany is a worst case of longestEntries.
func (l *entryTimer) subscribeMany() {
	l.queues(subscriptionsMax, nil)
	l.apply(createTopic)
	l.prepare(subscriptionsMax-1, func(i int) command.Command { return subscribeTo(fmt.Sprint("q", i), SubscriptionRaw, "true") })
	l.fill(func(i int) command.Command {
		c := subscribeTo(fmt.Sprint("q", subscriptionsMax-1))
		c.Remove = i%2 == 1
		return c
	})
}

// snsCommand draws a command on SNS topics or move tasks.
func (g *entryGenerator) snsCommand(ref command.Ref, queue string) command.Command {
	task := oneOf(g, []string{"m", "n"})
	switch g.n("sns command", 1, 6) {
	case 1:
		return &command.CreateObject{Ref: ref, Exchange: true, Name: "t", Type: SNSExchangeType}
	case 2:
		return &command.StartMoveTask{Ref: ref, Name: task, Queue: oneOf(g, []string{queue, DeadQueue}), To: oneOf(g, []string{"", queue})}
	case 3:
		return &command.CancelMoveTask{Ref: ref, Name: task}
	}
	c := subscribeTo(queue, SubscriptionRaw, oneOf(g, []string{"true", "false"}))
	c.Ref, c.Remove = ref, g.chance("unsubscribe", 20)
	if subs := g.state.Subscriptions("/", "t"); len(subs) > 0 && g.flag("replace") {
		sub := oneOf(g, subs)
		c.Queue, c.Replaces = sub.Queue, sub.Serial
	}
	return c
}
