package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// TestEffectiveArguments checks how a queue's argument, a policy and an operator policy are
// combined for each key. Each row has those three in that order, followed by the expected
// arguments.
func TestEffectiveArguments(t *testing.T) {
	for _, c := range []struct{ own, user, operator, want string }{
		{"", "", "", ""},
		{"x-max-length=5", "max-length=3", "", "x-max-length=3"},
		{"x-max-length=3", "max-length=5", "", "x-max-length=3"},
		{"x-max-length=5", "max-length=4", "max-length=3", "x-max-length=3"},
		{"x-max-length=3", "max-length=4", "max-length=5", "x-max-length=3"},
		{"", "max-length=4", "max-length=5", "x-max-length=4"},
		{"", "", "max-length=5", "x-max-length=5"},
		{"x-max-length=5", "", "max-length-bytes=7", "x-max-length=5,x-max-length-bytes=7"},
		{"x-overflow=drop-head", "overflow=reject-publish", "overflow=reject-publish-dlx", "x-overflow=drop-head"},
		{"", "overflow=reject-publish", "overflow=reject-publish-dlx", "x-overflow=reject-publish-dlx"},
		{"x-dead-letter-exchange=a", "dead-letter-exchange=b,dead-letter-routing-key=c", "", "x-dead-letter-exchange=a,x-dead-letter-routing-key=c"},
		{"x-delivery-limit=-1", "delivery-limit=5", "", "x-delivery-limit=5"},
		{"x-delivery-limit=5", "delivery-limit=-1", "", "x-delivery-limit=5"},
		{"x-delivery-limit=5", "delivery-limit=4", "", "x-delivery-limit=4"},
		// 0 means no timeout.
		{"x-consumer-timeout=0", "", "consumer-timeout=5", "x-consumer-timeout=5"},
		{"x-consumer-timeout=7", "consumer-timeout=0", "consumer-timeout=5", "x-consumer-timeout=5"},
		{"x-consumer-timeout=3", "", "consumer-timeout=0", "x-consumer-timeout=3"},
		{"x-queue-type=quorum", "delivery-limit=30", "", "x-queue-type=quorum,x-delivery-limit=30"},
		{"x-consumer-timeout=5", "consumer-timeout=4", "", "x-consumer-timeout=4"},
		{"", "dead-letter-routing-key=c", "", "x-dead-letter-routing-key=c"},
	} {
		q := &queue{vhost: &vhost{}, arguments: parseTable(c.own).Append(nil)}
		for f, text := range []string{c.user, c.operator} {
			if definition := parseTable(text); definition != nil {
				q.policies[f] = &policy{definition: definition}
			}
		}
		want, _ := arguments.ParseQueue(parseTable(c.want), "q", feature.LevelMax)
		if got := q.effectiveArguments(feature.LevelMax); got != want {
			t.Errorf("effectiveArguments() for %+v =\n%+v, want\n%+v", c, got, want)
		}
	}
}

// TestPolicyTooLong checks the size limits of patterns and parameters.
func TestPolicyTooLong(t *testing.T) {
	d := newDriver(t)
	definition := content.Table{{Name: "max-length", Value: int32(1)}}.Append(nil)
	d.apply(&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "p", Pattern: strings.Repeat("a", command.PatternBytesMax), Definition: definition})
	if e := d.effects[0]; e.Code != OK {
		t.Errorf("reply to the longest allowed pattern = %v, want OK", e)
	}
	d.apply(&command.PutPolicy{Ref: command.Ref{Incarnation: 2}, VHost: "/", Name: "p", Pattern: strings.Repeat("a", command.PatternBytesMax+1), Definition: definition})
	if e := d.effects[0]; e.Code != PreconditionFailed {
		t.Errorf("reply to a pattern that is too long = %v, want PreconditionFailed", e)
	}
	d.apply(&command.PutParameter{Ref: command.Ref{Incarnation: 3}, Name: "p", Value: make([]byte, command.ParameterBytesMax+1)})
	if e := d.effects[0]; e.Code != PreconditionFailed {
		t.Errorf("reply to a parameter that is too long = %v, want PreconditionFailed", e)
	}
}

// A length limit that is set on a long queue is enforced over several entries, and the queue stays
// usable in the meantime.
func TestShrinkByPolicy(t *testing.T) {
	const many = 25_000
	d := newDriver(t)
	d.declare("q", nil)
	for i := 0; i < many; i += 500 {
		var commands []command.Command
		for n := range 500 {
			commands = append(commands, publishTo("q", 0, fmt.Sprint(i+n)))
		}
		d.apply(commands...)
	}
	d.apply(&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "p", Definition: content.Table{{Name: "max-length", Value: int32(100)}}.Append(nil)})
	if left := d.queue("q").Ready; left <= 100 || left >= many {
		t.Fatalf("ready messages after the first entry = %d, want some but not all of the excess dropped", left)
	}
	entries := 0
	for ; d.queue("q").Ready > 100; entries++ {
		if _, due := d.state.NextDeadline(); !due || entries > 10 {
			t.Fatalf("%d messages are left after %d ticks (deadline pending = %v), want the queue to shrink to 100 in about 10 ticks", d.queue("q").Ready, entries, due)
		}
		d.apply(publishTo("q", 0, fmt.Sprint("new", entries)))
		d.tick()
	}
	d.check()
	if entries < 1 {
		t.Error("the queue shrank in one entry, want the work spread over several")
	}
	d.apply(&command.Get{Ref: driverChannel, Queue: "q", NoAck: true})
	if got, want := string(d.effects[0].Body), fmt.Sprint(many-100+entries); got != want {
		t.Errorf("first message in the queue = %s, want %s", got, want)
	}
}

// From level 3 on, patterns with a very large automaton are refused, while realistic patterns are
// accepted.
func TestComplexPatterns(t *testing.T) {
	d := newDriver(t)
	refused := func(pattern string) bool {
		d.apply(&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "p", Pattern: pattern, ApplyTo: "queues", Definition: content.Table{{Name: "max-length", Value: int32(5)}}.Append(nil)})
		return d.effects[0].Code != OK
	}
	hard := []string{strings.Repeat("(a?){1000}", 100) + "b", "a.{30}b", "^(?!.*a.{30}b).*"}
	if refused(hard[1]) {
		t.Error("a complex pattern was refused before level 3")
	}
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level3))
	for _, pattern := range hard {
		if !refused(pattern) {
			t.Errorf("complex pattern %.40q was accepted, want it refused", pattern)
		}
	}
	for _, pattern := range []string{
		"", ".*", `^amq\.`, `^(?!amq\.).*`, `^(?!.*(tmp|temp)).*-(eu|us)-[0-9]{1,5}$`, "(?i)orders|invoices|payments", `^[a-z0-9]{1,250}\.[a-z0-9]{1,250}\.[a-z0-9]{1,250}$`,
		`[a-z0-9]{1,60}\.dead$`, `^\pL+$`, strings.Repeat("name|", 800) + "name", "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}",
	} {
		if refused(pattern) {
			t.Errorf("pattern %.40q was refused with %q, want it accepted", pattern, d.effects[0].Text)
		}
	}
	d.check()
}

// TestOperatorPolicyTimeout checks that an operator policy's consumer timeout applies to queues and
// consumers that ask for no timeout, including a queue from before level 3.
func TestOperatorPolicyTimeout(t *testing.T) {
	d := newDriver(t)
	d.declare("q", content.Table{{Name: argConsumerTimeout, Value: int32(0)}})
	d.apply(&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "limit", Operator: true, Pattern: ".*", ApplyTo: "queues",
		Definition: content.Table{{Name: "consumer-timeout", Value: int32(60_000)}}.Append(nil)})
	q := d.state.vhosts["/"].queues["q"]
	if got := q.args.ConsumerTimeout; got != 0 {
		t.Errorf("consumer timeout before the level is raised = %d, want 0", got)
	}
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level3))
	own := content.Table{{Name: argConsumerTimeout, Value: int32(0)}}
	d.apply(&command.Consume{Ref: driverChannel, Queue: "q", Tag: "c", Arguments: own.Append(nil)})
	if queue, consumer := q.args.ConsumerTimeout, q.consumers[0].timeoutMillis; queue != 60_000 || consumer != 60_000 {
		t.Errorf("timeouts of the queue and the consumer = %d and %d, want 60000 for both", queue, consumer)
	}
	d.check()
}
