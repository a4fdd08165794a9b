package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/arguments"
)

// Code is the reason why a command was refused. Package transport/amqp maps it to a reply code and
// scope, and transport/http maps it to a status. Tests check that both maps are complete.
type Code uint8

// The numeric values of the codes appear in golden test output. They are not part of the log format
// and never influence the state.
const (
	OK                 Code = iota
	NotFound                // no such queue, exchange or virtual host
	AccessRefused           // reserved name, missing permission, exclusive consumer
	ResourceLocked          // exclusive queue of another connection
	PreconditionFailed      // invalid or inequivalent argument, unknown tag, in use, not empty
	NotAllowed              // virtual host not available, consumer tag reused
	NotImplemented          // unsupported feature
	ResourceError           // a limit was reached
	FrameTooLarge           // transaction or command larger than 32 MiB
	Forced                  // closed by an operator or by the broker
	NotYet                  // needs a higher feature level
	NoRoute                 // unroutable mandatory message; only TryTx reports this code
	Conflict                // the object is not as a request expects it; only requests report this code
	QuotaExceeded           // the virtual host would store more than its quota allows
)

// refusal is the error of a command that was refused. A nil *refusal means success.
type refusal struct {
	code    Code
	text    string
	session bool // raise a connection exception instead of a channel exception
	reject  bool // the command was a basic.reject

	topic TopicError // set by the requests for topics
}

func refuse(code Code, format string, args ...any) *refusal {
	return &refusal{code: code, text: fmt.Sprintf(format, args...)}
}

func refuseSession(code Code, format string, args ...any) *refusal {
	return &refusal{code: code, text: fmt.Sprintf(format, args...), session: true}
}

// refuseFault refuses a command with a fault from package arguments. It returns nil for "".
func refuseFault(fault string) *refusal {
	if fault == "" {
		return nil
	}
	return &refusal{code: PreconditionFailed, text: fault}
}

func invalidArgument(name, label, reason string) *refusal {
	return refuseFault(arguments.Invalid(name, label, reason))
}

func inequivalent(name, label, received, current string) *refusal {
	return refuseFault(arguments.Inequivalent(name, label, received, current))
}

func queueLabel(name string, v *vhost) string {
	return fmt.Sprintf("queue '%s' in vhost '%s'", name, v.name)
}

func exchangeLabel(name string, v *vhost) string {
	return fmt.Sprintf("exchange '%s' in vhost '%s'", name, v.name)
}

func noQueue(name string, v *vhost) *refusal {
	return refuse(NotFound, "no %s", queueLabel(name, v))
}

func noExchange(name string, v *vhost) *refusal {
	return refuse(NotFound, "no %s", exchangeLabel(name, v))
}

// noRoute refuses an unroutable mandatory message. A nil x is the default exchange.
func noRoute(x *exchange, key []byte, v *vhost) *refusal {
	if x == nil {
		return refuse(NoRoute, "no %s", queueLabel(string(key), v))
	}
	return refuse(NoRoute, "no queue for routing key '%s' of %s", key, exchangeLabel(x.name, v))
}

func reservedName(kind, name, prefix string) *refusal {
	return refuse(AccessRefused, "%s name '%s' contains reserved prefix '%s'", kind, name, prefix)
}

func onDefaultExchange() *refusal {
	return refuse(AccessRefused, "operation not permitted on the default exchange")
}
