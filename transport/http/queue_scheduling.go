package http

import (
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// keyRulesName is the setting that only the response for a single queue contains. In a list, one
// policy's thousand rules could be repeated for 50,000 queues.
const keyRulesName = "key-rules"

// schedulingFields returns the fields that describe a queue's keys and limits.
func schedulingFields(q *fsm.QueueDetail) object {
	var settings any
	if q.Scheduling.Settings != nil {
		settings = fieldsJSON(q.Scheduling.Settings)
	}
	return object{{"scheduling", settings}, {"key_rules", q.Scheduling.RuleCount()}, {"unused_settings", orEmpty(q.Scheduling.Unused)}}
}

// addKeyRules adds the rules to the settings in a queue's object.
func addKeyRules(o object, q *fsm.QueueDetail) {
	for i, f := range o {
		settings, ok := f.value.(object)
		switch {
		case ok && f.name == "scheduling" && q.Scheduling.RuleCount() > 0:
			o[i].value = append(slices.Clip(settings), field{keyRulesName, fieldsJSON(q.Scheduling.Rules())})
		case ok && f.name == "effective_policy_definition" && q.Policy.HasKeyRules():
			o[i].value = append(slices.Clip(settings), field{keyRulesName, fieldsJSON(q.Policy.KeyRules())})
		}
	}
}

// queueParser returns the declarationParser for the queues of a virtual host. It refuses streams,
// keys and limits while the cluster's feature level is too low.
func (r *request) queueParser(vhost string) declarationParser {
	return func(name string, body fields) (func(ref command.Ref) command.Command, error) {
		build, err := parseQueueDeclaration(name, body)
		if err != nil {
			return nil, err
		}
		declaration := build(command.Ref{}).(*command.DeclareQueue)
		if fsm.DeclaredQueueType(declaration.Arguments) == queueTypeStream {
			return build, r.refuseEarlyStream()
		}
		return build, r.refuseEarly(func(s *fsm.State) string { return s.SchedulingEarly(vhost, name, declaration.Arguments) })
	}
}

// refuseEarly returns an error if check gives a reason why the feature level is too low.
func (r *request) refuseEarly(check func(s *fsm.State) string) error {
	var reason string
	if r.view(func(s *fsm.State) { reason = check(s) }); reason != "" {
		return &broker.Refusal{Code: fsm.NotYet, Text: reason}
	}
	return nil
}
