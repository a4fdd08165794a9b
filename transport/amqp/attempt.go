package amqp

import (
	"bytes"
	"strconv"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
)

// needsAttemptHeaders reports whether a delivery follows a failure, or is the job's last chance.
func needsAttemptHeaders(a fsm.Attempt) bool { return a.Number > 1 || a.IsLast() }

// mayHaveCopiedAttempt reports whether the publisher may have copied the attempt headers of another
// delivery. They must be replaced, or a worker could take its first attempt for the last.
func mayHaveCopiedAttempt(e *fsm.Effect) bool {
	const name = "\x12" + content.HeaderRetriesLeft // with its length, as in a field table
	return e.Attempt.Number > 0 && bytes.Contains(e.Properties, []byte(name))
}

// withAttemptHeaders sets x-job-attempt and x-job-retries-left. Their values are strings, because
// clients that fail on other header types still accept strings.
//
// Some programs count their own retries in x-job-attempt, and would retry forever if the broker
// reset it. A string of digits is therefore reset only if x-job-retries-left shows that it was
// copied from a delivery. Otherwise the broker adds the number of failures to it, because a queue
// without a delivery limit never sends that header. Any other value is left alone.
func withAttemptHeaders(headers content.Table, a fsm.Attempt) content.Table {
	_, isCopy := headers.Get(content.HeaderRetriesLeft)
	headers = headers.Without(content.HeaderRetriesLeft)

	value, isPublished := headers.Get(content.HeaderAttempt)
	first, isNumber := content.AttemptNumber(value)
	switch {
	case isNumber && !isCopy:
		headers = headers.With(content.HeaderAttempt, strconv.FormatUint(first+uint64(a.Number)-1, 10))
	case isNumber, !isPublished && needsAttemptHeaders(a):
		headers = headers.With(content.HeaderAttempt, strconv.FormatUint(uint64(a.Number), 10))
	}
	if a.Limited && needsAttemptHeaders(a) {
		headers = headers.With(content.HeaderRetriesLeft, strconv.FormatUint(uint64(a.RetriesLeft), 10))
	}
	return headers
}
