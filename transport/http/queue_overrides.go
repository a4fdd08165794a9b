package http

import (
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves the overrides of a queue, which replace its arguments and its policy key by key.
// Because they win over a policy, changing them needs the policymaker tag. The state machine also
// checks the permissions that a declaration would need.

// postOverrides changes the overrides that the body names. A null removes one.
func (h *queueHandlers) postOverrides(r *request) (response, error) {
	q, err := h.findQueue(r)
	if err != nil {
		return response{}, err
	}
	if err := checkKeys(r.fields, []string{"value"}, "field"); err != nil {
		return response{}, err
	}
	if dryRunParam.get(r) {
		return r.previewOverrides(&q)
	}
	if err := r.saveOverrides(q.VHost, command.OverrideQueue{Name: q.Name}, r.fields); err != nil {
		return response{}, err
	}
	return noContent()
}

// overrideChanges returns the encoded field "value" of body, if the cluster supports overrides.
func (r *request) overrideChanges(body fields) ([]byte, error) {
	if _, isObject := body["value"].(map[string]any); !isObject {
		return nil, badRequest(`the settings belong in the field "value", as in {"value": {"max-length": 1000}}`)
	}
	if level, needed := r.levelNow(), command.KindOverrideQueue.Level(); level < needed {
		return nil, &broker.Refusal{Code: fsm.NotYet, Text: feature.NotYet("changing the settings of a queue", needed, level)}
	}
	return body.table("value")
}

// saveOverrides submits c with the changes in the field "value" of body.
func (r *request) saveOverrides(vhost string, c command.OverrideQueue, body fields) (err error) {
	if c.Changes, err = r.overrideChanges(body); err != nil {
		return err
	}
	return r.withSession(vhost, func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			c.Ref = ref
			return &c
		})
		return err
	})
}

// overridesQuery describes a change of overrides for the audit log. It leaves out key-rules, whose
// keys may name customers.
func overridesQuery(r *request) string {
	changes, _ := r.fields.object("value")
	var prefixes, values []string
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		text, isText := changes[key].(string)
		if _, isRules := changes[key].(map[string]any); isRules {
			text = "…"
		} else if !isText {
			encoded, _ := json.Marshal(changes[key]) // It has been decoded from JSON.
			text = string(encoded)
		}
		prefixes = append(prefixes, url.QueryEscape(excerpt(key))+"=")
		values = append(values, text)
	}
	return joinShortened(values, url.QueryEscape, "&", command.ActBytesMax, prefixes)
}

// effectiveSettings returns the settings of a queue that are in effect, with their sources.
func (r *request) effectiveSettings(q *fsm.QueueDetail) object {
	var settings []fsm.Setting
	r.view(func(s *fsm.State) { settings = s.QueueSettings(queueNameOf(q)) })
	o := object{}
	for _, s := range settings {
		o = append(o, field{s.Key, objectOf(schema.QueueSetting{Value: s.Value, Source: string(s.Source)})})
	}
	return o
}
