package http

import (
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
)

// The section "topics" has the partitions and the Kafka settings of streams. It is imported after
// the queues, so a stream that the file declares keeps its arguments. Any other entry creates a
// topic as Kafka clients do, with their default retention.

const topicsSection = "topics"

func exportTopics(e *exporter) (items []object) {
	for _, q := range e.queues() {
		if entry, _ := topicEntry(&q); entry != nil && !isOmittedQueue(&q) {
			items = append(items, entry)
		}
	}
	return items
}

// topicEntry returns the entry of a stream, or nil if the section "queues" describes it fully.
// isTopicOnly is set if it was created as a topic, and so must not be in that section.
func topicEntry(q *fsm.QueueDetail) (entry object, isTopicOnly bool) {
	if q.Stream == nil {
		return nil, false
	}
	stored := tableJSON(q.Stream.Config)
	isDefault := func(f field) bool { return f.name == arguments.TopicDefaultRetention }
	isTopicOnly = slices.ContainsFunc(stored, isDefault)
	config := slices.DeleteFunc(stored, isDefault)
	if !isTopicOnly && len(config) == 0 && len(q.Stream.Further) == 0 {
		return nil, false
	}
	return object{
		{"name", q.Name}, {"vhost", q.VHost}, {"partitions", 1 + len(q.Stream.Further)},
		{"config", append(object{}, config...)},
	}, isTopicOnly
}

// storedTopic returns the entry of an existing stream for a check, or nil.
func storedTopic(s *fsm.State, vhost string, item fields) object {
	name := item.textOrEmpty("name")
	q, _ := s.QueueDetail(fsm.ObjectName{VHost: vhost, Name: name})
	entry, _ := topicEntry(&q)
	if entry == nil && q.Stream != nil {
		return object{{"name", name}, {"vhost", vhost}, {"partitions", 1}, {"config", object{}}}
	}
	return entry
}

// importTopic saves one entry. Its "config", if there is one, replaces the topic's settings. An
// unknown key is an error, because a misspelled "config" would leave the default retention.
func (in *importer) importTopic(name string, item fields) error {
	if err := checkKeys(item, append([]string{"name", "vhost"}, topicKeys...), "field"); err != nil {
		return err
	}
	vhost, err := in.vhostOf(item)
	if err != nil {
		return err
	}
	c, err := parseTopicChange(vhost, item.textOrEmpty("name"), item)
	if err != nil {
		return err
	}
	if !in.vhostExists(vhost) {
		return vhostNotFound(vhost)
	}
	if in.grantAccess != nil {
		if err := in.grantAccess(in.ctx(), vhost); err != nil {
			return err
		}
	}
	c.replace = item["config"] != nil
	existing := in.partitionCount(vhost, c.name)
	if c.partitions != 0 && c.partitions < existing {
		in.report.warn("the %s keeps its %d partitions, because their number cannot be lowered", name, existing)
		c.partitions = 0
	}
	if in.changesRetentionWithOthers(c) {
		return in.saveTopicWithoutRetention(name, c, existing)
	}
	err = in.saveTopic(c, existing, false)
	if err == nil && in.plan != nil {
		in.plan.topics = append(in.plan.topics, plannedEntry{name, fsm.ObjectName{VHost: vhost, Name: c.name}})
	}
	return err
}

// liftedTopic is an entry whose retention waits for restoreLiftedLimits.
type liftedTopic struct {
	entry  string
	change topicChange
}

// changesRetentionWithOthers reports whether an entry changes the retention of an existing topic
// while policies or overrides are still to be saved. A topic's own settings win over those, so a
// setting that the entry removes would expose an old policy, which may keep less than both.
func (in *importer) changesRetentionWithOthers(c topicChange) bool {
	hasOthers := len(in.deferredPolicies[c.vhost]) > 0 || in.doc.has(overridesSection)
	var q fsm.QueueView
	in.view(func(s *fsm.State) { q, _ = s.Queue(c.vhost, c.name) })
	if in.plan != nil || !c.replace || !hasOthers || q.Stream == nil {
		return false
	}
	return differIn(q.Stream.Config, c.config.Append(nil), "retention.ms", "retention.bytes", "cleanup.policy")
}

func (in *importer) saveTopicWithoutRetention(entry string, c topicChange, existing uint32) error {
	lifted := c
	lifted.config = slices.Clone(c.config).With("retention.ms", "-1").With("retention.bytes", "-1")
	err := in.saveTopic(lifted, existing, false)
	if err == nil {
		in.liftedTopics = append(in.liftedTopics, liftedTopic{entry, c})
	}
	in.limitsLifted = in.limitsLifted || err == nil || stopsImport(err)
	return err
}

func topicNeeds(c *checkNeeds, _ string, item fields) {
	c.scope.AddQueue(item.textOrEmpty("name"))
	partitions, _ := wholeNumber(item["partitions"], fsm.PartitionsMax)
	c.added.Queues += int(max(partitions, 1))
}
