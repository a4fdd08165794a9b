package client

import (
	"time"

	"github.com/triagemq/triagemq/fsm/content"
)

// capabilityRunLater means that the broker applies or refuses x-run-in and x-run-at. Other brokers
// would deliver the message at once.
const capabilityRunLater = "triagemq.run_later"

// withRunHeaders adds the headers for RunIn and RunAt. It rounds up, so that the message is never
// early.
func (m *Message) withRunHeaders(headers content.Table) content.Table {
	if m.RunIn > 0 {
		headers = withField(headers, content.HeaderRunIn, millisRoundedUp(m.RunIn))
	}
	if !m.RunAt.IsZero() {
		headers = withField(headers, content.HeaderRunAt, m.RunAt.UTC().Format(time.RFC3339Nano))
	}
	return headers
}

func (m *Message) runsLater() bool { return m.RunIn > 0 || !m.RunAt.IsZero() }
