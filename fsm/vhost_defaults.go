package fsm

import (
	"fmt"
	"math"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// vhostDefaults holds the retry settings that the queues of a virtual host have unless an argument,
// a policy or an operator policy sets the same key. Unlike a policy, the defaults apply key by key
// and displace nothing. System queues ignore them. They exist from feature level 4 on.
type vhostDefaults struct {
	digestState
	vhost   *vhost
	encoded []byte // encoded definition, with at least one key

	// values holds the parsed definition. Its ownKeys field says which keys are set (derived).
	values queueArguments
}

// These are the keys of a virtual host's defaults. All but the last are also policy keys.
const (
	keyRetryType     = "delayed-retry-type"
	keyRetryMin      = "delayed-retry-min"
	keyRetryMax      = "delayed-retry-max"
	keyDeliveryLimit = "delivery-limit"
	keyKeepRejected  = "keep-rejected"
)

// retryKeys is a bit set of the queue settings for which a virtual host can have a default.
type retryKeys uint8

const (
	hasRetryType retryKeys = 1 << iota
	hasRetryMin
	hasRetryMax
	hasDeliveryLimit
)

// retryKeysIn returns the retry settings that a table of queue arguments contains.
func retryKeysIn(arguments content.Table) (keys retryKeys) {
	for _, field := range arguments {
		switch field.Name {
		case argDelayedRetry:
			keys |= hasRetryType
		case argDelayedRetryMin:
			keys |= hasRetryMin
		case argDelayedRetryMax:
			keys |= hasRetryMax
		case argDeliveryLimit:
			keys |= hasDeliveryLimit
		}
	}
	return keys
}

func (s *State) putVHostDefaults(c *command.PutVHostDefaults) *refusal {
	v := s.vhosts[c.VHost]
	if v == nil {
		return noVHost(c.VHost)
	}
	d, r := newVHostDefaults(v, c.Definition, s.level)
	if r != nil {
		return r
	}
	s.setDefaults(v, d)
	s.work += workObject * len(v.queues)
	return nil
}

// newVHostDefaults validates and parses a definition. It returns nil for an empty one.
func newVHostDefaults(v *vhost, encoded []byte, level uint32) (*vhostDefaults, *refusal) {
	definition := tableOf(encoded)
	if len(definition) == 0 {
		return nil, nil
	}
	for _, field := range definition {
		if fault := defaultFault(field); fault != "" {
			return nil, refuse(PreconditionFailed, "%s", fault)
		}
	}
	a, _ := parseQueueArguments(mergeDefinitions(nil, definition, "x-", level), "", level)
	keep, _ := definition.Get(keyKeepRejected)
	a.keepRejected = keep == true
	switch {
	case a.ownKeys&(hasRetryMin|hasRetryMax) != 0 && a.ownKeys&hasRetryType == 0:
		return nil, refuse(PreconditionFailed, "a retry delay has no effect without %s; set it to 'failed'", keyRetryType)
	case a.delayedRetry != retryAtOnce && a.delayedRetryMin == 0:
		return nil, refuse(PreconditionFailed, "%s has no effect unless %s is greater than 0", keyRetryType, keyRetryMin)
	case a.delayedRetryMax > 0 && a.delayedRetryMax < a.delayedRetryMin:
		return nil, refuse(PreconditionFailed, "%s must not be less than %s", keyRetryMax, keyRetryMin)
	}
	return &vhostDefaults{vhost: v, encoded: encoded, values: a}, nil
}

// defaultFault returns the error text for an invalid field of a definition, or "".
func defaultFault(field content.Field) string {
	var valid bool
	var expected string
	switch field.Name {
	case keyRetryType:
		valid, expected = oneOfStrings(delayedRetryNames[:]...)(field.Value), "one of "+strings.Join(delayedRetryNames[:], ", ")
	case keyRetryMin, keyRetryMax:
		valid, expected = between(0, expiryMillisMax)(field.Value), "a whole number of milliseconds, from 0 to ten years"
	case keyDeliveryLimit:
		valid, expected = between(-1, math.MaxInt64)(field.Value), "a whole number of retries, or -1 for no limit"
	case keyKeepRejected:
		_, valid = field.Value.(bool)
		expected = "true or false"
	default:
		return fmt.Sprintf("unknown key '%s'; the keys are %s, %s, %s, %s and %s", field.Name, keyRetryType, keyRetryMin, keyRetryMax, keyDeliveryLimit, keyKeepRejected)
	}
	if valid {
		return ""
	}
	return field.Name + " must be " + expected
}

// setDefaults replaces the defaults of a virtual host, or removes them if d is nil. The settings
// are only read when a delivery ends, so no queue has to be dispatched or its arguments parsed.
func (s *State) setDefaults(v *vhost, d *vhostDefaults) {
	if v.defaults != nil {
		s.markRemoved(v.defaults)
	}
	if v.defaults = d; d != nil {
		s.markDirty(d)
	}
	//fsm:unordered the queues do not affect one another
	for _, q := range v.queues {
		q.args.applyDefaults(q.defaults())
	}
}

// defaults returns the defaults that apply to a queue, or nil. A delivery limit on triagemq.dead
// would make it lose the messages that it exists to keep.
func (q *queue) defaults() *vhostDefaults {
	if q.isSystem() {
		return nil
	}
	return q.vhost.defaults
}

// applyDefaults sets the retry settings that the queue does not have itself. Each gets its value
// from d, which may be nil, or else its built-in value.
func (a *queueArguments) applyDefaults(d *vhostDefaults) {
	from := &queueArguments{}
	if d != nil && !a.stream.on {
		from = &d.values
	}
	a.keepRejected = from.keepRejected
	if a.ownKeys&hasRetryType == 0 {
		a.delayedRetry = from.delayedRetry
	}
	if a.ownKeys&hasRetryMin == 0 {
		a.delayedRetryMin = from.delayedRetryMin
	}
	if a.ownKeys&hasRetryMax == 0 {
		a.delayedRetryMax = from.delayedRetryMax
		if a.delayedRetryMax < a.delayedRetryMin { // It would override the queue's own minimum.
			a.delayedRetryMax = 0
		}
	}
	switch {
	case a.ownKeys&hasDeliveryLimit != 0:
	case from.ownKeys&hasDeliveryLimit != 0:
		a.deliveryLimit = from.deliveryLimit
	case a.quorum:
		a.deliveryLimit = deliveryLimitQuorum
	default:
		a.deliveryLimit = -1
	}
}

// sortedDefaults returns the defaults of all virtual hosts, sorted by the virtual host's serial.
func (s *State) sortedDefaults() (list []*vhostDefaults) {
	for _, v := range bySerial(s.vhosts) {
		if v.defaults != nil {
			list = append(list, v.defaults)
		}
	}
	return list
}

func (d *vhostDefaults) encode(dst []byte) []byte {
	return putText(putText(append(dst, objectVHostDefaults), d.vhost.name), d.encoded)
}

// vhostDefaults reads the defaults of a virtual host, and applies them to its queues.
func (r *restorer) vhostDefaults() {
	r.kind(objectVHostDefaults)
	v, encoded := r.vhostNamed(), r.table()
	if r.err != nil || v.defaults != nil {
		r.fail(errSnapshotReference)
		return
	}
	d, _ := newVHostDefaults(v, encoded, r.s.level)
	if d == nil {
		r.fail(errSnapshotValue)
		return
	}
	r.s.setDefaults(v, d)
}
