package http

import (
	"context"
	"errors"
	"fmt"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// A message that is published or edited over HTTP passes the checks that transport/amqp applies to
// the content header of a publish. The reasons are the same, with the AMQP reply code in front, as
// RabbitMQ's management API reports them.

const (
	// frameBytesMax is the frame_max that the AMQP listener offers.
	frameBytesMax = 128 << 10

	// propertiesBytesMax is the space in a content header frame after the framing (8 bytes) and the
	// class, weight and body size (12 bytes). Consumers close their connection on a larger frame.
	propertiesBytesMax = frameBytesMax - 8 - 12

	tagImpersonator = "impersonator" // may set any user_id
	directReplyTo   = "amq.rabbitmq.reply-to"
)

func preconditionFailed(format string, args ...any) error {
	return badRequest("406 PRECONDITION_FAILED - " + fmt.Sprintf(format, args...))
}

// encodeProperties checks the properties of a message that the user sends, and encodes them.
func (r *request) encodeProperties(p *content.Properties, bodyBytes int) ([]byte, error) {
	if r.isForeignUserID(p) {
		return nil, preconditionFailed("user_id property set to '%s' but authenticated user was '%s'", p.UserID, r.identity.User)
	}
	return encodePropertiesOfAnyUser(p, bodyBytes)
}

// encodePropertiesOfAnyUser is like encodeProperties, but does not check user_id.
func encodePropertiesOfAnyUser(p *content.Properties, bodyBytes int) ([]byte, error) {
	if len(p.Headers) > content.EntriesMax {
		return nil, errTooManyEntries()
	}
	if err := p.Validate(); err != nil {
		return nil, badRequest(err.Error())
	}
	encoded := p.Append(nil)
	if err := checkPropertiesSize(len(encoded)); err != nil {
		return nil, err
	}
	// 1 KiB covers the command's other fields.
	if bodyBytes > command.BytesMax-frameBytesMax-(1<<10) {
		return nil, badRequest("the message is too large for the replicated log")
	}
	if p.Has&content.HasExpiration != 0 {
		if _, fault := content.ExpirationMillis([]byte(p.Expiration)); fault != "" {
			return nil, preconditionFailed("invalid expiration '%s': %s", p.Expiration, fault)
		}
	}
	if p.Has&content.HasReplyTo != 0 && p.ReplyTo == directReplyTo {
		return nil, preconditionFailed("fast reply consumer does not exist")
	}
	return encoded, checkHeaders(p.Headers, encoded)
}

// isForeignUserID reports whether the properties have a user_id that the user may not set.
func (r *request) isForeignUserID(p *content.Properties) bool {
	return p.Has&content.HasUserID != 0 && p.UserID != r.identity.User && !r.hasTag(tagImpersonator)
}

func checkPropertiesSize(sizeBytes int) error {
	if sizeBytes > propertiesBytesMax {
		return badRequest(fmt.Sprintf("the properties and headers take %d bytes, but only %d fit in an AMQP frame", sizeBytes, propertiesBytesMax))
	}
	return nil
}

// checkHeaders checks the headers that the broker interprets.
func checkHeaders(headers content.Table, properties []byte) error {
	for _, name := range [...]string{"CC", "BCC"} {
		v, exists := headers.Get(name)
		if _, isArray := v.(content.Array); exists && !isArray {
			return preconditionFailed("invalid message: {unacceptable_type_in_header,%q,%s}", name, content.TypeName(v))
		}
	}
	if found, _ := content.Scan(properties); found.Sequence {
		if _, reason := fsm.SequenceOf(found.Headers); reason != "" {
			return preconditionFailed("%s", reason)
		}
	}
	return nil
}

// awaitPublish waits while a memory or disk alarm blocks publishers.
func (s *session) awaitPublish(ctx context.Context) error {
	err := s.broker.AwaitPublish(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return unavailable("nothing was published because a memory or disk alarm blocks publishers; see /api/health/checks/alarms")
	}
	return err
}
