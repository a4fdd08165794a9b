package fsm

import (
	"slices"
	"strconv"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/attribute"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// The requests in this file create, change and delete topics. They need the configure permission.
// The settings of a topic are the attributes of its queue, under Kafka's names.

// createTopic applies a CreateTopic.
func (s *State) createTopic(ses *session, c *command.CreateTopic) (Effect, *refusal) {
	q, r := s.planTopic(ses, c)
	if r != nil {
		return Effect{}, r
	}
	if c.ValidateOnly {
		s.applyQueuePolicies(q)
		view := q.describeTopic()
		view.Partitions = make([]PartitionView, c.Partitions)
		return Effect{Topic: &TopicReply{View: view}}, nil
	}
	s.stamp(&q.attributes)
	s.addQueue(q)
	s.growTopic(q.stream, int(c.Partitions))
	ses.origin.churn.QueuesCreated++
	ses.origin.churn.QueuesDeclared++
	return Effect{Topic: &TopicReply{View: q.stream.viewTopic()}}, nil
}

// planTopic validates a CreateTopic, and returns the queue that it would add.
func (s *State) planTopic(ses *session, c *command.CreateTopic) (*queue, *refusal) {
	s.chargeTables(c.Config)
	if r := ses.checkNewTopicName(c.Name); r != nil {
		return nil, r
	}
	if r := s.checkPartitionCount(ses.vhost, 0, c.Partitions); r != nil {
		return nil, r
	}
	retention := strconv.Itoa(arguments.TopicRetentionMillisDefault)
	base := content.Table{{Name: arguments.TopicDefaultRetention, Value: retention}}
	a, r := s.changeTopicConfig(attribute.Set{Values: base.Append(nil)}, c.Config, queueLabel(c.Name, ses.vhost))
	if r != nil {
		return nil, r
	}
	declared := content.Table{{Name: arguments.ArgQueueType, Value: arguments.TypeStream}}
	declaration := command.DeclareQueue{Name: c.Name, Durable: true, Arguments: declared.Append(nil)}
	_, args, r := s.checkDeclareQueue(ses, &declaration)
	switch {
	case r == nil:
	case r.Code == AccessRefused: // The permission has been checked, so the name is reserved.
		return nil, r.As(TopicInvalidName)
	default:
		return nil, r.As(TopicPolicyViolation)
	}
	q := &queue{
		vhost: ses.vhost, name: c.Name, durable: true, arguments: declaration.Arguments, args: args, attributes: a,
	}
	growth := q.memoryBytes() + partitionBytes*int(c.Partitions)
	return q, ses.vhost.meter.Check(kernel.Partitions, growth).As(TopicPolicyViolation)
}

func (p *principal) checkNewTopicName(name string) *refusal {
	if r := p.CheckQueueAccess(configure, name); r != nil {
		return r.As(TopicAccessRefused)
	}
	switch q := p.vhost.queues[name]; {
	case !IsTopicName(name):
		return refuse(PreconditionFailed, "the name of a topic must have 1 to %d ASCII letters, digits, dots, "+
			"underscores or hyphens, and must not be '.' or '..'", TopicNameBytesMax).As(TopicInvalidName)
	case q == nil:
		return nil
	case q.stream == nil:
		return refuse(Conflict, "%s exists, and is not a stream", queueLabel(name, p.vhost)).As(TopicInvalidName)
	}
	return refuse(Conflict, "topic '%s' already exists", name).As(TopicExists)
}

// checkPartitionCount checks that a topic may grow from current to total partitions.
func (s *State) checkPartitionCount(v *vhost, current int, total uint32) *refusal {
	switch {
	case total == 0 || total > PartitionsMax:
		return refuse(PreconditionFailed, "a topic must have from 1 to %d partitions",
			PartitionsMax).As(TopicInvalidPartitions)
	case int(total) <= current:
		return refuse(PreconditionFailed, "the topic already has %d partitions, and their number can only be raised",
			current).As(TopicInvalidPartitions)
	}
	limit, added := s.limits.partitionLimit(), int(total)-current
	if added > limit.ClusterRoom(s.env.Level, s.sharedPartitions(), v.partitionCount()) {
		return refuse(ResourceError, "a cluster can have at most %d partitions, and each stream counts as one",
			limit.Cluster).As(TopicPolicyViolation)
	}
	s.env.Work += len(s.streams.all)
	if v.partitionCount()+added > limit.VHost {
		return refuse(ResourceError, "a virtual host can have at most %d partitions, and each stream counts as one",
			limit.VHost).As(TopicPolicyViolation)
	}
	return nil
}

// sharedPartitions returns the number of partitions that count toward the cluster's limit. Streams
// that are declared over AMQP can take a virtual host above its own limit. From feature level 6 on,
// that excess takes no room from other virtual hosts.
func (s *State) sharedPartitions() (n int) {
	if s.env.Level < feature.Level6 {
		return len(s.streams.all)
	}
	s.env.Work += len(s.vhosts)
	//fsm:unordered a sum does not depend on the order
	for _, v := range s.vhosts {
		n += min(v.partitionCount(), s.limits.vhostPartitions)
	}
	return n
}

// changeTopicConfig returns a topic's attributes after a change of its settings.
func (s *State) changeTopicConfig(current attribute.Set, encoded []byte, label string) (attribute.Set, *refusal) {
	changes := kernel.TableOf(encoded)
	fault := arguments.CheckTopicConfig(changes)
	if fault == "" && s.env.Level >= feature.Level6 {
		fault = arguments.CheckDirtyRatio(changes)
	}
	if fault != "" {
		return current, refuseFault(fault).As(TopicInvalidConfig)
	}
	next, r := current.Changed(changes, nil, false, label)
	return next, r.As(TopicInvalidConfig)
}

// addPartitions applies an AddPartitions.
func (s *State) addPartitions(ses *session, c *command.AddPartitions) (Effect, *refusal) {
	t, r := ses.accessTopic(configure, c.Name)
	if r == nil {
		r = s.checkPartitionCount(ses.vhost, t.PartitionCount(), c.Total)
	}
	if r == nil {
		growth := partitionBytes * (int(c.Total) - t.PartitionCount())
		r = ses.vhost.meter.Check(kernel.Partitions, growth).As(TopicPolicyViolation)
	}
	if r == nil && !c.ValidateOnly {
		s.cancelUnpartitioned(t)
		s.extendTopic(t, int(c.Total))
	}
	return Effect{}, r
}

// configureTopic applies a ConfigureTopic.
func (s *State) configureTopic(ses *session, c *command.ConfigureTopic) (Effect, *refusal) {
	t, r := ses.accessTopic(configure, c.Name)
	if r != nil {
		return Effect{}, r
	}
	current := t.queue.attributes
	s.chargeTables(c.Config, current.Values)
	if c.Replace {
		isSetting := func(f content.Field) bool { return f.Name != arguments.TopicDefaultRetention }
		current.Values = slices.DeleteFunc(kernel.TableOf(current.Values), isSetting).Append(nil)
	}
	next, r := s.changeTopicConfig(current, c.Config, t.label())
	growth := next.MemoryBytes() - t.queue.attributes.MemoryBytes()
	if r == nil {
		r = t.queue.vhost.meter.Check(kernel.Queues, growth).As(TopicPolicyViolation)
	}
	if r != nil || c.ValidateOnly || slices.Equal(next.Values, t.queue.attributes.Values) {
		return Effect{}, r
	}
	s.stamp(&next)
	t.queue.vhost.meter.Add(kernel.Queues, growth)
	t.queue.attributes = next
	s.env.MarkDirty(t.queue)
	s.reconfigure(t.queue, t.queue.effectiveArguments(s.env.Level))
	return Effect{}, nil
}

// deleteTopic applies a DeleteTopic.
func (s *State) deleteTopic(ses *session, c *command.DeleteTopic) (Effect, *refusal) {
	t, r := ses.accessTopic(configure, c.Name)
	r = checkTopicSerial(t, r, c.Serial)
	if r == nil {
		s.dropQueue(t.queue, dropQueueDeleted)
		ses.origin.churn.QueuesDeleted++
	}
	return Effect{}, r
}

// deleteRecords applies a DeleteRecords.
func (s *State) deleteRecords(ses *session, c *command.DeleteRecords) (Effect, *refusal) {
	results := make([]PartitionResult, len(c.Partitions))
	for i := range c.Partitions {
		s.env.Work += kernel.WorkObject + ses.CheckWork()
		p, offset, r := ses.checkDeleteRecords(&c.Partitions[i])
		if r != nil {
			results[i] = refusedPartition(r)
			continue
		}
		s.deleteBefore(p, offset)
		results[i] = PartitionResult{BaseOffset: -1, AppendMillis: -1, StartOffset: int64(p.log.View().First())}
	}
	return Effect{Topic: &TopicReply{Results: results}}, nil
}

func (p *principal) checkDeleteRecords(c *command.RecordsBefore) (found *partition, offset uint64, r *refusal) {
	t, r := p.accessTopic(configure, c.Topic)
	if r != nil {
		return nil, 0, r
	}
	found, r = t.findPartition(c.Partition)
	if r != nil {
		return nil, 0, r
	}
	end := found.log.View().Next
	switch settings := &t.settings().Topic; {
	case settings.Compact && settings.KeepsAll:
		r = refuse(PreconditionFailed, "the cleanup.policy of topic '%s' does not allow deleting records", t.queue.name)
		return nil, 0, r.As(TopicPolicyViolation)
	case c.Offset == command.EndOffset:
		return found, end, nil
	case c.Offset < 0 || uint64(c.Offset) > end:
		r = refuse(PreconditionFailed, "the offset must be from 0 to %d", end)
		return nil, 0, r.As(TopicOffsetOutOfRange)
	}
	return found, uint64(c.Offset), nil
}

// deleteBefore removes the records of a partition that precede an offset.
func (s *State) deleteBefore(p *partition, offset uint64) {
	log := &p.log
	if offset <= log.View().First() {
		return
	}
	before := log.View().Messages()
	segments := log.DeleteBefore(offset)
	s.removals[dropDeleted] += before - log.View().Messages()
	s.afterTrim(p, segments)
}

// accessTopic checks a permission for a topic, and then looks it up. A user without the permission
// therefore cannot learn whether it exists.
func (p *principal) accessTopic(a access, name string) (*partition, *refusal) {
	var r *refusal
	if a == write {
		r = p.checkSendAccess(name)
	} else {
		r = p.CheckQueueAccess(a, name)
	}
	if r != nil {
		return nil, r.As(TopicAccessRefused)
	}
	q := p.vhost.topic(name)
	if q == nil {
		return nil, refuse(NotFound, "no topic '%s' in vhost '%s'", name, p.vhost.name).As(TopicUnknown)
	}
	return q, nil
}

// checkTopicSerial completes accessTopic for a request that may name the topic by its ID.
func checkTopicSerial(p *partition, r *refusal, serial uint64) *refusal {
	isOther := r == nil && p.queue.serial != serial
	isMissing := r != nil && r.Topic == TopicUnknown
	if serial != 0 && (isOther || isMissing) {
		return refuse(NotFound, "the topic with this ID has been deleted").As(TopicUnknownID)
	}
	return r
}

func (p *partition) findPartition(index uint32) (*partition, *refusal) {
	if index >= uint32(p.PartitionCount()) {
		return nil, refuse(NotFound, "topic '%s' has no partition %d", p.queue.name, int32(index)).As(TopicUnknown)
	}
	return p.partition(int(index)), nil
}
