package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// Permissions have the same patterns, but that an empty one matches the empty name alone.
func TestPermissionPatterns(t *testing.T) {
	p, r := newPattern(`^(?!secret\.).*`)
	if r != nil || !p.matches("q") || p.matches("secret.q") {
		t.Errorf("lookahead in a permission: %v", r)
	}
	if p, _ := newPattern(""); p.matches("q") || !p.matches("") {
		t.Error("the empty pattern matches a name")
	}
}

// Of a queue's own argument, a policy's and an operator policy's value of each key.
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
		{"x-consumer-timeout=0", "", "consumer-timeout=5", "x-consumer-timeout=5"}, // 0 is off
		{"x-consumer-timeout=7", "consumer-timeout=0", "consumer-timeout=5", "x-consumer-timeout=5"},
		{"x-consumer-timeout=3", "", "consumer-timeout=0", "x-consumer-timeout=3"},
		{"x-queue-type=quorum", "delivery-limit=30", "", "x-queue-type=quorum,x-delivery-limit=30"},
		{"x-consumer-timeout=5", "consumer-timeout=4", "", "x-consumer-timeout=4"},
		{"", "dead-letter-routing-key=c", "", "x-dead-letter-routing-key=c"},
	} {
		q := &queue{arguments: parseTable(c.own).Append(nil)}
		for f, text := range []string{c.user, c.operator} {
			if definition := parseTable(text); definition != nil {
				q.policies[f] = &policy{definition: definition}
			}
		}
		want, _ := parseQueueArguments(parseTable(c.want), "q", feature.LevelMax)
		if got := q.effective(feature.LevelMax); got != want {
			t.Errorf("%+v gives\n%+v, wanted\n%+v", c, got, want)
		}
	}
}

// Whatever a policy may say is an argument too, of the same meaning, or is known to have no effect.
func TestPolicyKeysAreArguments(t *testing.T) {
	ignored := "max-in-memory-length max-in-memory-bytes queue-master-locator queue-leader-locator initial-cluster-size " +
		"target-group-size max-age stream-max-segment-size-bytes ha-mode ha-params ha-sync-mode ha-sync-batch-size ha-promote-on-shutdown " +
		"ha-promote-on-failure alternate-exchange"
	for _, key := range policyKeys {
		known := false
		for _, name := range comparedQueueArguments {
			known = known || name == "x-"+key.name
		}
		if known == strings.Contains(" "+ignored+" ", " "+key.name+" ") {
			t.Errorf("is %s an argument or not?", key.name)
		}
	}
}

// TestPolicyTextsAreBounded: a refusal quotes what was sent, of which there may be much.
func TestPolicyTooLong(t *testing.T) {
	d := newDriver(t)
	definition := content.Table{{Name: "max-length", Value: int32(1)}}.Append(nil)
	d.apply(&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "p", Pattern: strings.Repeat("a", command.PatternBytesMax), Definition: definition})
	if e := d.effects[0]; e.Code != OK {
		t.Errorf("the longest pattern: %v", e)
	}
	d.apply(&command.PutPolicy{Ref: command.Ref{Incarnation: 2}, VHost: "/", Name: "p", Pattern: strings.Repeat("a", command.PatternBytesMax+1), Definition: definition})
	if e := d.effects[0]; e.Code != PreconditionFailed {
		t.Errorf("a longer pattern: %v", e)
	}
	d.apply(&command.PutParameter{Ref: command.Ref{Incarnation: 3}, Name: "p", Value: make([]byte, command.ParameterBytesMax+1)})
	if e := d.effects[0]; e.Code != PreconditionFailed {
		t.Errorf("a longer parameter: %v", e)
	}
}

// A limit set on a queue of many messages is enforced over several entries, and the queue takes and gives messages meanwhile.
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
		t.Fatalf("%d messages are left in the first entry", left)
	}
	entries := 0
	for ; d.queue("q").Ready > 100; entries++ {
		if _, due := d.state.NextDeadline(); !due || entries > 10 {
			t.Fatalf("%d messages are left after %d ticks, due: %v", d.queue("q").Ready, entries, due)
		}
		d.apply(publishTo("q", 0, fmt.Sprint("new", entries)))
		d.tick()
	}
	d.check()
	if entries < 1 {
		t.Error("all was done in one entry")
	}
	d.apply(&command.Get{Ref: driverChannel, Queue: "q", NoAck: true})
	if got, want := string(d.effects[0].Body), fmt.Sprint(many-100+entries); got != want {
		t.Errorf("the front is %s, wanted %s", got, want)
	}
}

// Patterns that people write are simple; what repeats repetitions is refused, from Level3 on.
func TestComplexPatterns(t *testing.T) {
	d := newDriver(t)
	refused := func(pattern string) bool {
		d.apply(&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "p", Pattern: pattern, ApplyTo: "queues", Definition: content.Table{{Name: "max-length", Value: int32(5)}}.Append(nil)})
		return d.effects[0].Code != OK
	}
	hard := []string{strings.Repeat("(a?){1000}", 100) + "b", "a.{30}b", "^(?!.*a.{30}b).*"}
	if refused(hard[1]) {
		t.Error("refused though the earlier version takes it")
	}
	d.items(command.AppendFeatureLevel(nil, feature.Level3))
	for _, pattern := range hard {
		if !refused(pattern) {
			t.Errorf("%.40q is taken", pattern)
		}
	}
	for _, pattern := range []string{
		"", ".*", `^amq\.`, `^(?!amq\.).*`, `^(?!.*(tmp|temp)).*-(eu|us)-[0-9]{1,5}$`, "(?i)orders|invoices|payments", `^[a-z0-9]{1,250}\.[a-z0-9]{1,250}\.[a-z0-9]{1,250}$`,
		`[a-z0-9]{1,60}\.dead$`, `^\pL+$`, strings.Repeat("name|", 800) + "name", "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}",
	} {
		if refused(pattern) {
			t.Errorf("%.40q: %s", pattern, d.effects[0].Text)
		}
	}
	d.check()
}
