package client

import (
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/fsm/content"
)

// capabilityJobKeys means that the broker applies or refuses idempotency keys, unique keys and the
// quiet period of a job. Other brokers would enqueue every duplicate.
const capabilityJobKeys = "triagemq.job_keys"

func (m *Message) needsJobKeys() bool {
	return m.IdempotencyKey != "" || m.UniqueKey != "" || m.DebounceFor != 0
}

// checkJobKeys finds the mistakes for which the broker would close the channel.
func (m *Message) checkJobKeys() error {
	switch {
	case len(m.IdempotencyKey) > nameBytesMax || len(m.UniqueKey) > nameBytesMax:
		return fmt.Errorf("client: IdempotencyKey and UniqueKey must be at most %d bytes long", nameBytesMax)
	case m.DebounceFor < 0 || m.DebounceMax < 0:
		return errors.New("client: DebounceFor and DebounceMax must not be negative")
	case m.DebounceFor > 0 && m.DebounceID == "":
		return errors.New("client: DebounceFor requires DebounceID")
	case m.DebounceMax > 0 && m.DebounceFor == 0:
		return errors.New("client: DebounceMax requires DebounceFor")
	case m.UniqueKey != "" && m.DebounceID != "":
		return errors.New("client: set only one of UniqueKey and DebounceID, because one keeps the first job and the other the last")
	}
	return nil
}

// withJobKeyHeaders adds the headers for the idempotency key, the unique key and the quiet period.
func (m *Message) withJobKeyHeaders(headers content.Table) content.Table {
	if m.IdempotencyKey != "" {
		headers = withField(headers, content.HeaderIdempotencyKey, m.IdempotencyKey)
	}
	if m.UniqueKey != "" {
		headers = withField(headers, content.HeaderUniqueKey, m.UniqueKey)
	}
	if m.DebounceFor > 0 {
		headers = withField(headers, content.HeaderDebounceFor, millisRoundedUp(m.DebounceFor))
	}
	if m.DebounceMax > 0 {
		headers = withField(headers, content.HeaderDebounceMax, millisRoundedUp(m.DebounceMax))
	}
	return headers
}

// millisRoundedUp converts a positive duration to milliseconds.
func millisRoundedUp(d time.Duration) int64 { return (d - 1).Milliseconds() + 1 }
