package http

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// previewTopic reports which messages a valid change of a topic would remove.
func (r *request) previewTopic(c topicChange) (response, error) {
	preview := schema.TopicPreview{DryRun: true}
	r.view(func(s *fsm.State) {
		if q, _ := s.Queue(c.vhost, c.name); q.Stream != nil {
			next := streamSettingsWith(s, &q, c.config)
			preview.Warning = topicLossWarning(q.Name, q.Stream, next.Retention, next.Topic.Compact)
		}
	})
	return ok(objectOf(preview))
}

// streamSettingsWith returns the settings that would be in effect for a stream after the given
// changes of its Kafka settings. A nil value restores a default.
func streamSettingsWith(s *fsm.State, q *fsm.QueueView, changes content.Table) arguments.Stream {
	decode := func(encoded []byte) content.Table {
		t, _, _ := content.DecodeTable(encoded) // A stored table is valid, or absent.
		return t
	}
	config := decode(q.Stream.Config)
	for _, change := range changes {
		config = config.Without(change.Name)
		if change.Value != nil {
			config = append(config, change)
		}
	}
	user, _ := s.Policy(q.VHost, q.Policy.Policy, false)
	operator, _ := s.Policy(q.VHost, q.Policy.OperatorPolicy, true)
	own, definition := arguments.Override(decode(q.Arguments), decode(user.Definition), decode(q.Overrides))
	return arguments.MergeStream(own, config, definition, decode(operator.Definition), s.FeatureLevel()).Stream
}

// topicLossWarning says which messages a stream would lose with another retention and cleanup
// policy, or returns "". A shorter age counts even if no message is that old yet, because the age
// that returns when compaction ends is easy to overlook.
func topicLossWarning(name string, v *fsm.StreamView, next stream.Retention, compact bool) string {
	if v.Messages() == 0 {
		return ""
	}
	var warnings []string
	if compact && !v.Topic.Compact {
		warnings = append(warnings, fmt.Sprintf("This will turn on compaction for stream %s, which holds %s. "+
			"Compaction permanently removes all but the newest record of each key.",
			name, phrase.Count(int(v.Messages()), "message")))
	}
	if current := v.Retention.AgeMillis; next.AgeMillis > 0 && (current == 0 || next.AgeMillis < current) {
		warnings = append(warnings, fmt.Sprintf("This will remove the messages of stream %s once they are older than %s.",
			name, spellMillis(next.AgeMillis)))
	}
	warnings = append(warnings, retentionWarning(name, v, stream.Retention{Bytes: next.Bytes}, time.Now().UnixMilli()))
	return strings.Join(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), " ")
}

// warnOfTopicLoss is like warnOfMessageLoss for the checked entries of the section "topics".
func (in *importer) warnOfTopicLoss(r *request) {
	for _, entry := range in.plan.topics {
		var current, next fsm.QueueDetail
		r.view(func(s *fsm.State) { current, _ = s.QueueDetail(entry.queue) })
		in.view(func(s *fsm.State) { next, _ = s.QueueDetail(entry.queue) })
		if current.Stream == nil || next.Stream == nil {
			continue
		}
		warning := topicLossWarning(current.Name, current.Stream, next.Stream.Retention, next.Stream.Topic.Compact)
		if warning != "" {
			in.report.warnOfLoss("%s: %s", entry.name, warning)
		}
	}
}
