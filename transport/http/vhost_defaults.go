package http

import (
	"fmt"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves /api/vhost-defaults, the retry settings that the queues of a virtual host have
// by default. They are a resource of their own, so that a tool that updates the virtual host does
// not remove them. In definitions they are a section of their own, which RabbitMQ ignores. It would
// reject a file that had them as a parameter or a policy.

func defaultsObject(vhost string, encoded []byte) object {
	return objectOf(schema.RetryDefaults{VHost: vhost, Value: tableJSON(encoded)})
}

// defaultsObjects returns the defaults of those of the given virtual hosts that have any.
func (r *request) defaultsObjects(vhosts []string) (items []object) {
	for _, vhost := range vhosts {
		if encoded := r.defaultsOf(vhost); encoded != nil {
			items = append(items, defaultsObject(vhost, encoded))
		}
	}
	return items
}

func (r *request) defaultsOf(vhost string) (encoded []byte) {
	r.view(func(s *fsm.State) { encoded = s.VHostDefaults(vhost) })
	return encoded
}

func (h *vhostHandlers) listDefaults(r *request) (response, error) {
	return r.respondList(r.defaultsObjects(r.visibleVHosts()))
}

func (h *vhostHandlers) getDefaults(r *request) (response, error) {
	return r.respondObject(defaultsObject(r.vhost(), r.defaultsOf(r.vhost())))
}

func (h *vhostHandlers) putDefaults(r *request) (response, error) {
	c, err := parseDefaults(r.vhost(), r.fields)
	if err != nil {
		return response{}, err
	}
	return r.changeDefaults(c)
}

func (h *vhostHandlers) deleteDefaults(r *request) (response, error) {
	return r.changeDefaults(&command.PutVHostDefaults{VHost: r.vhost()})
}

func (r *request) changeDefaults(c *command.PutVHostDefaults) (response, error) {
	if dryRunParam.get(r) {
		return r.previewSettings(c)
	}
	if err := r.submitDefaults(c); err != nil {
		return response{}, err
	}
	return noContent()
}

// parseDefaults returns the command that replaces the defaults of a virtual host with the "value"
// field of body.
func parseDefaults(vhost string, body fields) (*command.PutVHostDefaults, error) {
	const expected = `the settings belong in the field "value", as in {"value": {"keep-rejected": true}}`
	for _, key := range slices.Sorted(maps.Keys(body)) {
		if key != "value" && key != "vhost" {
			return nil, badRequest(fmt.Sprintf("unknown field %q: %s", excerpt(key), expected))
		}
	}
	if _, isObject := body["value"].(map[string]any); !isObject {
		return nil, badRequest(expected)
	}
	definition, err := body.table("value")
	return &command.PutVHostDefaults{VHost: vhost, Definition: definition}, err
}

func (r *request) submitDefaults(c *command.PutVHostDefaults) error {
	var level uint32
	r.view(func(s *fsm.State) { level = s.FeatureLevel() })
	if needed := command.KindPutVHostDefaults.Level(); level < needed {
		return &broker.Refusal{Code: fsm.NotYet, Text: feature.NotYet("changing the retry defaults of a virtual host", needed, level)}
	}
	return r.operate([]string{c.VHost}, func(ref command.Ref) command.Command {
		c.Ref = ref
		return c
	})
}

// retrySettings returns a queue's effective retry settings, each with its value and its source.
// None of them applies to SQS clients, so they are marked if the queue has such clients.
func (r *request) retrySettings(vhost, queue string, hasSQS bool) object {
	var settings []fsm.Setting
	r.view(func(s *fsm.State) { settings = s.RetrySettings(fsm.ObjectName{VHost: vhost, Name: queue}) })
	o := object{}
	for _, s := range settings {
		o = append(o, field{s.Key, objectOf(schema.QueueSetting{Value: s.Value, Source: string(s.Source), AMQPOnly: hasSQS})})
	}
	return o
}
