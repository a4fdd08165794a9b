package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file has the questions, reports and warnings that accompany a change of a topic.

const topicChangeDetails = "If a change turns on compaction or lowers the retention of a stream that has messages, " +
	"the command prints a warning. On a terminal, it asks before such a change, and before it adds partitions. " +
	"It also warns about settings that have no effect with the stream's cleanup.policy."

// confirmTopicChange warns and asks if a change would remove messages, or add to the given number
// of partitions. It leaves it to the change itself to report that it is invalid or not allowed.
func (cmd *streamCommand) confirmTopicChange(f *topicFlags, partitions int, yes bool) error {
	body, err := json.Marshal(f)
	if err != nil {
		return err
	}
	var preview schema.TopicPreview
	err = cmd.Call(cmd.in.Context, http.MethodPut, cmd.path()+"?dry_run=true&report=true", body, &preview)
	if err := unlessRejected(err); err != nil { // An older node rejects the second parameter.
		return err
	}
	if preview.Warning != "" {
		cmd.in.warn(output.OneLine(preview.Warning, 1000))
	}
	if int(f.Partitions) > partitions {
		const question = "This will give stream %s %d partitions, which cannot be undone. Continue?"
		return cmd.in.confirm(yes, fmt.Sprintf(question, cmd.name, f.Partitions))
	}
	return cmd.in.confirm(yes || preview.Warning == "", "Continue?")
}

// topicBefore returns the topic that the flags of "stream add" would change, or nil if there is no
// such topic or no flag.
func (cmd *streamCommand) topicBefore(f *topicFlags) (*schema.Topic, error) {
	if !f.isSet() {
		return nil, nil
	}
	var topic schema.Topic
	if err := cmd.Get(cmd.in.Context, cmd.path(), &topic); err != nil {
		return nil, unlessRejected(err)
	}
	return &topic, nil
}

// configureAdded applies the flags of "stream add" to the stream, which has been declared with the
// given arguments. before is nil if the stream is new.
func (cmd *streamCommand) configureAdded(f *topicFlags, before *schema.Topic, declared map[string]any, yes bool) error {
	if before != nil {
		if err := cmd.confirmTopicChange(f, len(before.Partitions), yes); err != nil {
			return err
		}
	}
	if err := cmd.putTopic(f, ""); err != nil || !f.isSet() {
		return err
	}
	var after schema.Topic
	if err := cmd.Get(cmd.in.Context, cmd.path(), &after); err != nil {
		cmd.in.warnOfUnreadSettings(err)
		return nil
	}
	if before != nil {
		changes := topicChanges(before, &after)
		if len(changes) == 0 {
			return nil
		}
		w := cmd.in.Stdout
		if cmd.asJSON {
			w = cmd.in.Stderr
		}
		output.Printf(w, "Changed stream %s: %s.\n", cmd.name, strings.Join(changes, ", "))
	}
	cmd.in.warnOfUnusedTopicSettings(&after, f, declared)
	return nil
}

// topicChanges describes each difference between two states of a topic.
func topicChanges(before, after *schema.Topic) (changes []string) {
	if from, to := len(before.Partitions), len(after.Partitions); from != to {
		changes = append(changes, fmt.Sprintf("partitions from %d to %d", from, to))
	}
	for _, now := range after.Settings {
		switch was := settingOf(before, now.Name); {
		case was.Value != now.Value:
			changes = append(changes, output.OneLine(fmt.Sprintf("%s from %s to %s", now.Name, was.Value, now.Value), 200))
		case now.Own && !was.Own:
			changes = append(changes, output.OneLine(fmt.Sprintf("%s set to %s", now.Name, now.Value), 200))
		}
	}
	return changes
}

// settingOf returns a setting of a topic, or the zero value if the node does not report it.
func settingOf(topic *schema.Topic, name string) schema.Setting {
	for _, s := range topic.Settings {
		if s.Name == name {
			return s
		}
	}
	return schema.Setting{}
}

// warnOfUnusedTopicSettings warns of the given settings and declared arguments that the topic's
// cleanup policy leaves without effect.
func (in *Invocation) warnOfUnusedTopicSettings(topic *schema.Topic, f *topicFlags, declared map[string]any) {
	policy := arguments.SplitTopicList(settingOf(topic, arguments.TopicCleanupPolicy).Value)
	warn := func(name, needed string) {
		if !slices.Contains(policy, needed) {
			in.warn(fmt.Sprintf("%s has no effect, because cleanup.policy does not include %s.", name, needed))
		}
	}
	if declared["x-max-age"] != nil {
		warn("--max-age", "delete")
	}
	if declared["x-max-length-bytes"] != nil {
		warn("--max-bytes", "delete")
	}
	for _, name := range slices.Sorted(maps.Keys(f.Config)) {
		if value := f.Config[name]; value == nil || value == "-1" { // Neither asks for a limit.
			continue
		}
		switch name {
		case arguments.TopicRetentionMs, arguments.TopicRetentionBytes:
			warn(name, "delete")
		case arguments.TopicLagMax, arguments.TopicLagMin, arguments.TopicDirtyRatio, arguments.TopicDeleteRetention:
			warn(name, "compact")
		}
	}
}
