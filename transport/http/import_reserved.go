package http

import (
	"strings"

	"github.com/triagemq/triagemq/fsm"
)

// Only the broker may create queues and exchanges whose names begin with reservedPrefix. Exported
// definitions contain such names all the same: server-named queues, and the exchanges of RabbitMQ's
// plugins. An import skips them with a warning, as RabbitMQ does, and also skips their bindings.
const (
	reservedPrefix = "amq."
	pluginPrefix   = "amq.rabbitmq." // such as amq.rabbitmq.log and amq.rabbitmq.event
)

// resource is a queue or an exchange that definitions name.
type resource struct {
	vhost, name string
	isExchange  bool
}

func (r resource) kind() string {
	if r.isExchange {
		return "exchange"
	}
	return "queue"
}

func (in *importer) exists(r resource) (exists bool) {
	in.view(func(s *fsm.State) {
		if r.isExchange {
			_, exists = s.Exchange(r.vhost, r.name)
		} else {
			exists = s.QueueSerial(r.vhost, r.name) != 0
		}
	})
	return exists
}

// shouldSkip reports whether a resource must not be declared, because it exists or its name is
// reserved. An existing resource stays as it is, whatever the definitions say.
func (in *importer) shouldSkip(r resource, item fields) bool {
	kind := r.kind()
	if in.exists(r) {
		in.report.existing[kind+"s"]++
		in.planExisting(r, item)
		return true
	}
	if !strings.HasPrefix(r.name, reservedPrefix) {
		return false
	}
	if in.skipped == nil {
		in.skipped = map[resource]bool{}
	}
	in.skipped[r] = true
	in.report.warn("skipped the %s '%s' in vhost '%s', because names that begin with %s are reserved", kind, r.name, r.vhost, reservedPrefix)
	return true
}

// isUnavailable reports whether one end of a binding is missing because its name is reserved.
// Exports list such bindings even if they omit the queue or exchange. Other missing amq. exchanges
// are probably misspelled, so their bindings are refused.
func (in *importer) isUnavailable(r resource) bool {
	prefix := reservedPrefix
	if r.isExchange {
		prefix = pluginPrefix
	}
	return in.skipped[r] || strings.HasPrefix(r.name, prefix) && !in.exists(r)
}
