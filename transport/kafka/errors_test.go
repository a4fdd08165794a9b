package kafka

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

func TestEveryCodeHasAKafkaError(t *testing.T) {
	for code := fsm.OK + 1; code <= fsm.VHostLocked; code++ {
		if _, ok := refusalCodes[code]; !ok {
			t.Errorf("code %d has no Kafka error", code)
		}
	}
}

func TestClientsRetryAfterTemporaryErrors(t *testing.T) {
	for _, err := range []error{
		broker.ErrOutcomeUnknown, broker.ErrNotAccepting, broker.ErrSessionOver, broker.ErrMemoryShort,
		fmt.Errorf("%w: low on disk", broker.ErrBlocked), &broker.ThrottledError{},
		&broker.Refusal{Code: fsm.NotYet},
	} {
		if code, _ := topicError(err); !kerr.TypedErrorForCode(code).Retriable {
			t.Errorf("%v: the code %d for a topic is not retriable", err, code)
		}
		if code, _ := groupError(err); !kerr.TypedErrorForCode(code).Retriable {
			t.Errorf("%v: the code %d for a group is not retriable", err, code)
		}
	}
}
