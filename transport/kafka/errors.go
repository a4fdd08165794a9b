package kafka

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// failure is an error with its Kafka code.
type failure struct {
	code *kerr.Error
	text string
}

func (f *failure) Error() string { return f.text }

// fail returns an error that topicError and groupError report with the given code.
func fail(code *kerr.Error, format string, args ...any) error {
	return &failure{code: code, text: fmt.Sprintf(format, args...)}
}

// codePair holds the Kafka codes that one cause has in requests about topics and about groups.
type codePair struct{ topic, group *kerr.Error }

// unavailable makes clients refresh their metadata and try again. The request has had no effect.
var unavailable = codePair{kerr.NotLeaderForPartition, kerr.CoordinatorNotAvailable}

// refusalCodes maps the codes of the state machine. A handler for whose API Kafka has a more
// specific code checks for that case first.
var refusalCodes = map[fsm.Code]codePair{
	fsm.NotFound:           {kerr.UnknownTopicOrPartition, kerr.GroupIDNotFound},
	fsm.AccessRefused:      {kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed},
	fsm.ResourceLocked:     {kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed},
	fsm.PreconditionFailed: {kerr.InvalidRequest, kerr.InvalidRequest},
	fsm.NotAllowed:         {kerr.PolicyViolation, kerr.PolicyViolation},
	fsm.NotImplemented:     {kerr.InvalidRequest, kerr.InvalidRequest},
	fsm.ResourceError:      {kerr.PolicyViolation, kerr.PolicyViolation},
	fsm.FrameTooLarge:      {kerr.MessageTooLarge, kerr.InvalidRequest},
	fsm.Forced:             unavailable,
	fsm.NotYet:             {kerr.LeaderNotAvailable, kerr.CoordinatorNotAvailable},
	fsm.NoRoute:            {kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition},
	fsm.Conflict:           {kerr.InvalidRequest, kerr.InvalidRequest},
	fsm.QuotaExceeded:      {kerr.PolicyViolation, kerr.PolicyViolation},
	fsm.VHostLocked:        unavailable,
}

// topicError returns the Kafka code and the message for an error in a request about a topic. It
// returns 0 and nil for no error.
func topicError(err error) (code int16, message *string) {
	if err == nil {
		return 0, nil
	}
	return codesOf(err).topic.Code, messageOf(err)
}

// groupError is like topicError for a request about a group.
func groupError(err error) (code int16, message *string) {
	if err == nil {
		return 0, nil
	}
	return codesOf(err).group.Code, messageOf(err)
}

func codesOf(err error) codePair {
	if f, ok := errors.AsType[*failure](err); ok {
		return codePair{f.code, f.code}
	}
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return codePair{code, code}
	}
	_, throttled := errors.AsType[*broker.ThrottledError](err)
	refusal, refused := errors.AsType[*broker.Refusal](err)
	switch {
	case errors.Is(err, broker.ErrOutcomeUnknown):
		return codePair{kerr.RequestTimedOut, kerr.CoordinatorNotAvailable}
	case throttled, errors.Is(err, broker.ErrBlocked), errors.Is(err, broker.ErrMemoryShort):
		// Every producer retries after this code, and knows that nothing was written.
		return codePair{kerr.NotEnoughReplicas, kerr.CoordinatorNotAvailable}
	case !refused:
		return unavailable
	}
	if codes, ok := refusalCodes[refusal.Code]; ok {
		return codes
	}
	return codePair{kerr.UnknownServerError, kerr.UnknownServerError}
}

// messageBytesMax limits an error message, which may quote the request.
const messageBytesMax = 1 << 10

func messageOf(err error) *string {
	message := cut(err.Error(), messageBytesMax)
	return &message
}
