package client

import (
	"errors"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/fsm/content"
)

const headerSnoozed = "x-job-snoozed"

// Snooze returns an error that asks the broker to redeliver the message after pause, without
// counting a failure. Return it from a handler whose job cannot run yet, for example because of a
// rate limit. The pause is capped at about 49 days. Other messages are delivered in the meantime,
// unless they have the same ordered key.
//
// On a stream, and with a broker that cannot snooze, such as TriageMQ before 0.6.0, it has the
// effect of [RetryAfter].
func Snooze(pause time.Duration) error {
	return &dispositionError{cause: errors.New("snoozed by the handler"), snooze: true, pause: max(pause, 0)}
}

// takeAttemptHeaders moves the headers that describe the attempt into fields. It leaves an
// x-job-attempt that the publisher has set. If that is not a number, Attempt keeps its value.
func (d *Delivery) takeAttemptHeaders() {
	left, _ := d.Headers[content.HeaderRetriesLeft].(string)
	d.LastAttempt = left == "0"
	delete(d.Headers, content.HeaderRetriesLeft)

	number, isNumber := content.AttemptNumber(d.Headers[content.HeaderAttempt])
	switch {
	case isNumber:
		d.Attempt = max(int(number), 1)
	case d.Headers[content.HeaderAttempt] == nil:
		d.Attempt = 1
	}
	isFromBroker := isNumber && (d.Failures > 0 || d.LastAttempt)
	if isFromBroker {
		delete(d.Headers, content.HeaderAttempt)
	}
}

// attemptInQueue is Attempt without the publisher's starting number, to which neither the back-off
// nor the delivery limit applies. If there is such a number, requeues that were not failures count
// too, because the client cannot tell them apart.
func (d *Delivery) attemptInQueue() int { return min(d.Attempt, d.Failures+1) }

// snooze requeues a message. It sends a report first, so that the nack does not count as a failure.
func (cc *consumeChannel) snooze(d *Delivery, v *dispositionError) {
	properties := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: headerSnoozed, Value: true}}}
	cc.publishWithProperties(reportExchange, strconv.FormatUint(d.tag, 10), properties.Append(nil), "")
	cc.sendSettlement(cc.newNack(d.tag, true, v.pause, v))
}
