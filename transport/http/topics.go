package http

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves the partitions and the Kafka settings of a stream.

var topicKeys = []string{"partitions", "config"}

// topicChange is a request to create or change a topic.
type topicChange struct {
	vhost, name string
	partitions  uint32        // 0 keeps their number
	config      content.Table // a nil value restores the default
	replace     bool          // The settings that config lacks return to their defaults.
}

func getTopic(r *request) (response, error) {
	name := r.pathArgs["stream"]
	who, topic := r.principal(r.vhost()), schema.Topic{Name: name, VHost: r.vhost()}
	var view fsm.TopicView
	var refused fsm.TopicError
	r.view(func(s *fsm.State) {
		view, refused = s.Topic(who, name)
		topic.Partitions = partitionsOf(s, who, &view)
	})
	if refused != 0 {
		if _, err := r.readableStream(); err != nil {
			return response{}, err
		}
		return response{}, badRequest(fmt.Sprintf("stream '%s' is not a topic, because Kafka does not allow its name", name))
	}
	for _, e := range view.Config() {
		topic.Settings = append(topic.Settings, schema.Setting{Name: e.Name, Value: e.Value, Own: e.HasOwn})
	}
	return r.respondObject(objectOf(topic))
}

func putTopic(r *request) (response, error) {
	if err := checkKeys(r.fields, topicKeys, "field"); err != nil {
		return response{}, err
	}
	c, err := parseTopicChange(r.vhost(), r.pathArgs["stream"], r.fields)
	if err != nil {
		return response{}, err
	}
	if reportParam.get(r) && !dryRunParam.get(r) {
		return response{}, badRequest("report needs dry_run")
	}
	existing := r.partitionCount(c.vhost, c.name)
	if err := r.saveTopic(c, existing, dryRunParam.get(r)); err != nil {
		return response{}, err
	}
	if reportParam.get(r) {
		return r.previewTopic(c)
	}
	return respondPut(existing > 0 || dryRunParam.get(r))
}

func parseTopicChange(vhost, name string, body fields) (c topicChange, err error) {
	if !fsm.IsTopicName(name) {
		return c, badRequest(fmt.Sprintf("the name of a topic must have 1 to %d ASCII letters, digits, dots, "+
			"underscores or hyphens", fsm.TopicNameBytesMax))
	}
	c = topicChange{vhost: vhost, name: name}
	if body["partitions"] != nil {
		n, valid := wholeNumber(body["partitions"], fsm.PartitionsMax)
		if !valid || n == 0 {
			return c, badRequest(fmt.Sprintf(`"partitions" must be a number from 1 to %d`, fsm.PartitionsMax))
		}
		c.partitions = uint32(n)
	}
	config, err := body.object("config")
	if err != nil {
		return c, err
	}
	for _, key := range slices.Sorted(maps.Keys(config)) {
		setting := content.Field{Name: shorten(key, command.ShortStringBytesMax)}
		switch value := config[key].(type) {
		case nil:
		case string, bool, json.Number:
			setting.Value = fmt.Sprint(value)
		default:
			return c, badRequest(fmt.Sprintf("the setting %q must be a string, a number, a boolean or null", excerpt(key)))
		}
		c.config = append(c.config, setting)
	}
	if fault := arguments.CheckTopicConfig(c.config); fault != "" {
		return c, badRequest(fault)
	}
	return c, nil
}

// partitionCount returns the number of a stream's partitions, or 0 if there is no such stream.
func (r *request) partitionCount(vhost, name string) (n uint32) {
	r.view(func(s *fsm.State) {
		if q, _ := s.Queue(vhost, name); q.Stream != nil {
			n = uint32(1 + len(q.Stream.Further))
		}
	})
	return n
}

// saveTopic creates a topic, or changes one that has the given number of partitions.
func (r *request) saveTopic(c topicChange, existing uint32, validateOnly bool) error {
	if err := r.refuseEarlyCommand(new(command.CreateTopic)); err != nil {
		return err
	}
	config := c.config.Append(nil)
	return r.withSession(c.vhost, func(ctx context.Context, ses *session) error {
		run := func(build func(ref command.Ref) command.Command) error {
			_, err := ses.do(ctx, build)
			return err
		}
		if existing == 0 {
			return run(func(ref command.Ref) command.Command {
				return &command.CreateTopic{
					Ref: ref, ValidateOnly: validateOnly, Name: c.name, Partitions: max(c.partitions, 1), Config: config,
				}
			})
		}
		// The settings have been checked, so a mistake in them adds no partitions.
		if c.partitions != 0 && c.partitions != existing {
			err := run(func(ref command.Ref) command.Command {
				return &command.AddPartitions{Ref: ref, ValidateOnly: validateOnly, Name: c.name, Total: c.partitions}
			})
			if err != nil {
				return err
			}
		}
		return run(func(ref command.Ref) command.Command {
			return &command.ConfigureTopic{
				Ref: ref, ValidateOnly: validateOnly, Replace: c.replace, Name: c.name, Config: config,
			}
		})
	})
}

// refuseEarlyCommand returns an error if the feature level is too low for a kind of command.
func (r *request) refuseEarlyCommand(c command.Command) error {
	return r.refuseEarly(func(s *fsm.State) string { return command.Early(c.Append(nil), s.FeatureLevel()) })
}

// topicChangeQuery describes a valid request to change a topic for the audit log. It returns "" for
// an invalid one.
func topicChangeQuery(r *request) string {
	c, err := parseTopicChange(r.vhost(), r.pathArgs["stream"], r.fields)
	if err != nil {
		return ""
	}
	query := url.Values{}
	if c.partitions != 0 {
		query.Set("partitions", fmt.Sprint(c.partitions))
	}
	for _, setting := range c.config {
		value, _ := setting.Value.(string)
		query.Set(setting.Name, excerpt(value))
	}
	if dryRunParam.get(r) {
		query.Set(dryRunParam.name, "true")
	}
	return shorten(query.Encode(), command.ActBytesMax)
}
