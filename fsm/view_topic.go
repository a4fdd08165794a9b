package fsm

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/stream"
)

// TopicView describes a topic. It never changes, so any goroutine may keep it.
type TopicView struct {
	Name       string
	Serial     uint64
	ID         [16]byte
	Partitions []PartitionView

	Retention stream.Retention // of each partition, from the settings, arguments and policies
	Settings  arguments.Topic

	config []byte // the encoded settings that were set explicitly
}

// PartitionView describes a partition. Its records have the offsets from First() up to Next, and
// its Serial selects it for a reader.
type PartitionView = stream.View

// TopicRights says what a principal may do with the topic of some name, which need not exist.
type TopicRights struct{ Configure, Write, Read bool }

// Any reports whether the principal may know that the topic exists.
func (r TopicRights) Any() bool { return r.Configure || r.Write || r.Read }

// TopicRights returns the rights of a principal for the topic of some name.
func (s *State) TopicRights(who Principal, name string) TopicRights {
	if p := s.resolve(who); p != nil {
		return p.topicRights(name)
	}
	return TopicRights{}
}

// topicRights does not use the caches of the permissions, because views run concurrently.
func (p *principal) topicRights(name string) TopicRights {
	return TopicRights{
		Configure: p.CheckQueueAccess(configure, name) == nil,
		Write:     p.CheckQueueAccess(write, name) == nil || p.CheckExchangeAccess(write, auth.DefaultExchangeName) == nil,
		Read:      p.CheckQueueAccess(read, name) == nil,
	}
}

// TopicNames returns the sorted names of the topics for which a principal has any right.
func (s *State) TopicNames(who Principal) (names []string) {
	p := s.resolve(who)
	if p == nil {
		return nil
	}
	for _, t := range s.streams.all {
		if t.queue.vhost == p.vhost && p.vhost.topic(t.queue.name) == t && p.topicRights(t.queue.name).Any() {
			names = append(names, t.queue.name)
		}
	}
	slices.Sort(names)
	return names
}

// TopicName returns the name of the topic that has an ID in a virtual host, or "". It checks no
// permission.
func (s *State) TopicName(vhost string, id [16]byte) string {
	t := s.streamBySerial(TopicSerial(id))
	if t == nil || t.queue.vhost.name != vhost || t.queue.vhost.topic(t.queue.name) != t || t.TopicID() != id {
		return ""
	}
	return t.queue.name
}

// TopicIDOf returns the ID of the topic that has a name in a virtual host, or the zero ID. It
// checks no permission.
func (s *State) TopicIDOf(vhost, name string) (id [16]byte) {
	if v := s.vhosts[vhost]; v != nil && v.topic(name) != nil {
		return v.topic(name).TopicID()
	}
	return id
}

// PartitionIndex returns the number of the partition that has a serial. ok is false unless it is
// one of several.
func (s *State) PartitionIndex(serial uint64) (index int, ok bool) {
	p := s.streamBySerial(serial)
	if p == nil {
		return 0, false
	}
	t := p.topic()
	return 1 + slices.Index(t.further, p), t.PartitionCount() > 1
}

// Topic describes a topic for a principal who has any right for it. The error is
// TopicAccessRefused, TopicInvalidName or TopicUnknown.
func (s *State) Topic(who Principal, name string) (TopicView, TopicError) {
	t, err := s.findTopic(who, name, s.TopicRights(who, name).Any())
	if err != 0 {
		return TopicView{}, err
	}
	return t.viewTopic(), 0
}

// Partition describes one partition for a principal who may read it. The error is
// TopicAccessRefused or TopicUnknown.
func (s *State) Partition(who Principal, name string, index int32) (PartitionView, TopicError) {
	p := s.resolve(who)
	if p == nil {
		return PartitionView{}, TopicAccessRefused
	}
	t, r := p.accessTopic(read, name)
	if r == nil {
		t, r = t.findPartition(uint32(index))
	}
	if r != nil {
		return PartitionView{}, r.Topic
	}
	return *t.log.View(), 0
}

func (s *State) findTopic(who Principal, name string, allowed bool) (*partition, TopicError) {
	switch {
	case !allowed:
		return nil, TopicAccessRefused
	case !IsTopicName(name):
		return nil, TopicInvalidName
	}
	if q := s.vhosts[who.VHost].topic(name); q != nil {
		return q, 0
	}
	return nil, TopicUnknown
}

func (p *partition) viewTopic() TopicView {
	v := p.queue.describeTopic()
	v.Serial, v.ID = p.queue.serial, p.TopicID()
	v.Partitions = make([]PartitionView, p.PartitionCount())
	for i, part := range p.partitions {
		v.Partitions[i] = *part.log.View()
	}
	return v
}

// describeTopic returns the part of a view that a topic has before it is added.
func (q *queue) describeTopic() TopicView {
	return TopicView{
		Name: q.name, Retention: q.args.Stream.Retention, Settings: q.args.Stream.Topic, config: q.attributes.Values,
	}
}

// TopicConfigEntry is one setting of a topic.
type TopicConfigEntry struct {
	arguments.TopicSetting
	// Value is the value in effect, which may come from an argument or a policy.
	Value string
	// Own is the value that was set for the topic, if HasOwn is true.
	Own    string
	HasOwn bool
}

// Config returns all settings of the topic, sorted by name.
func (v *TopicView) Config() (entries []TopicConfigEntry) {
	own := kernel.TableOf(v.config)
	for _, setting := range arguments.TopicSettings() {
		e := TopicConfigEntry{TopicSetting: setting, Value: setting.Default}
		value, _ := own.Get(setting.Name)
		e.Own, e.HasOwn = value.(string)
		if e.HasOwn {
			e.Value = e.Own
		}
		if n, ok := v.effectiveLimit(&e); ok {
			e.Value = strconv.FormatInt(n, 10)
		}
		if e.Name == arguments.TopicDirtyRatio && arguments.CheckDirtyRatio(own) != "" {
			e.Value = setting.Default
		}
		entries = append(entries, e)
	}
	return entries
}

// effectiveLimit returns the value of a setting that arguments and policies affect too. As in
// Kafka, a topic that deletes nothing still reports the retention that was set for it.
func (v *TopicView) effectiveLimit(e *TopicConfigEntry) (n int64, ok bool) {
	switch e.Name {
	case arguments.TopicRetentionMs:
		return cmp.Or(v.Retention.AgeMillis, -1), !e.HasOwn
	case arguments.TopicRetentionBytes:
		return cmp.Or(v.Retention.Bytes, -1), !e.HasOwn || v.Retention.Bytes > 1
	case arguments.TopicSegmentBytes:
		return cmp.Or(v.Retention.SegmentBytes, stream.SegmentBytesDefault), true
	}
	return 0, false
}
