package http

import (
	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// As in RabbitMQ, the API shows tracing as a field of a virtual host. The state machine stores it
// as a runtime parameter, which lists of parameters omit.

func (r *request) tracingEnabled(vhost string) (on bool) {
	r.view(func(s *fsm.State) { on = s.Tracing(vhost) })
	return on
}

// parseTracing parses the "tracing" field. If given is false, the field is missing and the setting
// must stay unchanged.
func (r *request) parseTracing(body fields) (on, given bool, err error) {
	if body["tracing"] == nil {
		return false, false, nil
	}
	if on, err = body.bool("tracing", false); err != nil {
		return false, false, err
	}
	var reason string
	r.view(func(s *fsm.State) { reason = fsm.TracingEarly(s.FeatureLevel()) })
	if on && reason != "" {
		return false, false, &broker.Refusal{Code: fsm.NotYet, Text: reason}
	}
	return on, true, nil
}

func (r *request) saveTracing(vhost string, on bool) error {
	if on == r.tracingEnabled(vhost) {
		return nil
	}
	return r.saveParameter(vhost, fsm.TraceComponent, fsm.TraceParameter, fields{"value": on})
}
