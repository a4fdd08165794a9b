package client

import (
	"errors"
	"fmt"
	"time"
)

// Keys gives each message of a queue a key, such as a tenant or an account. The keys share the
// workers fairly, and can have an order and limits of their own. Messages without a key share the
// empty key. Set either Header or RoutingKey, unless a policy sets key-from.
type Keys struct {
	// Header names the header that holds the key. Its value must be a string or an integer.
	Header string

	// RoutingKey uses Message.Key as the key.
	RoutingKey bool

	// Ordered delivers the messages of a key one at a time, in order of arrival. A message that
	// waits for a retry holds back the later messages of its key.
	Ordered bool

	// Concurrency is the maximum number of unacknowledged messages of one key, across all
	// consumers. Zero means no limit.
	Concurrency int

	// Rate limits the deliveries of each key, across all consumers.
	Rate Rate

	// LengthMax is the maximum number of ready messages of one key. The broker refuses further
	// messages with that key, so with a limit of 1 the first message wins. Zero means no limit.
	LengthMax int

	// Replace makes the broker drop the key's oldest ready message instead of refusing a new one.
	// With a LengthMax of 1, each message replaces the one that is waiting. Replace cannot be used
	// with Queue.LengthMax, because a queue has only one overflow behavior.
	Replace bool

	// Rules holds exceptions for up to 1,000 individual keys.
	Rules map[string]KeyRule
}

// KeyRule holds the settings of one key. A zero value in a field selects the setting of [Keys].
type KeyRule struct {
	// Weight is the key's share of the workers, from 1 to 1,000. It overrides Message.KeyWeight.
	Weight int

	// Concurrency replaces Keys.Concurrency.
	Concurrency int

	// Rate replaces Keys.Rate.
	Rate Rate

	// Paused stops the delivery of the key's messages.
	Paused bool
}

// Rate limits deliveries, including redeliveries, to Count per period. The zero value means no
// limit.
type Rate struct {
	Count int

	// Per is the period, in whole milliseconds. The default is one second.
	Per time.Duration

	// Burst is the number of deliveries that may happen at once after an idle time. The default
	// is 1, which spaces the deliveries evenly.
	Burst int
}

const (
	headerKeyWeight = "x-key-weight"
	keyWeightMax    = 1000
)

// schedules reports whether the queue has keys or delivery limits.
func (q *Queue) schedules() bool { return q.Keys != nil || q.Concurrency != 0 || q.Rate != Rate{} }

// errNoScheduling refuses a declaration that the broker would accept and then ignore.
func errNoScheduling() error {
	return &Refusal{Code: preconditionFailed, Reason: "this broker does not support Queue.Keys, Queue.Concurrency and Queue.Rate", kind: ErrRefused}
}

// checkScheduling rejects settings that have no equivalent in queue arguments. The broker checks
// the ranges of the others.
func (q *Queue) checkScheduling() error {
	errs := []error{q.Rate.check()}
	k := q.Keys
	if k == nil {
		return errs[0]
	}
	switch {
	case k.Header != "" && k.RoutingKey:
		errs = append(errs, errors.New("set only one of Keys.Header and Keys.RoutingKey"))
	case k.Replace && k.LengthMax == 0:
		errs = append(errs, errors.New("set Keys.LengthMax together with Keys.Replace, for example to 1"))
	case k.Replace && q.LengthMax > 0:
		errs = append(errs, errors.New("set only one of Keys.Replace and Queue.LengthMax, because one drops old messages and the other refuses new ones"))
	}
	errs = append(errs, k.Rate.check())
	for key, rule := range k.Rules {
		if err := rule.Rate.check(); err != nil {
			errs = append(errs, fmt.Errorf("rule for key %q: %w", key, err))
		}
	}
	return errors.Join(errs...)
}

func (r Rate) check() error {
	if r != (Rate{}) && (r.Count < 1 || r.Burst < 0 || r.Per < 0 || r.Per%time.Millisecond != 0) {
		return fmt.Errorf("invalid rate %+v; a valid one is Rate{Count: 100, Per: time.Minute}", r)
	}
	return nil
}

func (q *Queue) schedulingArguments(h Headers) {
	h.setIf("x-concurrency", q.Concurrency, q.Concurrency != 0)
	q.Rate.arguments(h, "x-")
	k := q.Keys
	if k == nil {
		return
	}
	h.setIf("x-key-from", "header:"+k.Header, k.Header != "")
	h.setIf("x-key-from", "routing-key", k.RoutingKey)
	h.setIf("x-key-ordered", true, k.Ordered)
	h.setIf("x-key-concurrency", k.Concurrency, k.Concurrency != 0)
	k.Rate.arguments(h, "x-key-")
	h.setIf("x-key-max-length", k.LengthMax, k.LengthMax != 0)
	h.setIf("x-overflow", "reject-publish", k.LengthMax != 0)
	h.setIf("x-overflow", "drop-head", k.Replace)
	rules := Headers{}
	for key, rule := range k.Rules {
		rules.setIf(key, rule.table(), rule != KeyRule{})
	}
	h.setIf("x-key-rules", rules, len(rules) > 0)
}

func (r KeyRule) table() Headers {
	h := Headers{}
	h.setIf("weight", r.Weight, r.Weight != 0)
	h.setIf("concurrency", r.Concurrency, r.Concurrency != 0)
	h.setIf("concurrency", 0, r.Paused)
	r.Rate.arguments(h, "")
	return h
}

func (r Rate) arguments(h Headers, prefix string) {
	h.setIf(prefix+"rate", fmt.Sprintf("%d/%s", r.Count, r.period()), r.Count != 0)
	h.setIf(prefix+"burst", r.Burst, r.Burst != 0)
}

// period formats Per with one unit, as in "90s". The broker shows this text to operators.
func (r Rate) period() string {
	switch per := r.Per; {
	case per == 0:
		return "1s"
	case per%time.Hour == 0:
		return fmt.Sprintf("%dh", per/time.Hour)
	case per%time.Minute == 0:
		return fmt.Sprintf("%dm", per/time.Minute)
	case per%time.Second == 0:
		return fmt.Sprintf("%ds", per/time.Second)
	}
	return fmt.Sprintf("%dms", r.Per.Milliseconds())
}
