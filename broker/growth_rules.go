package broker

import (
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

// These are the rules in growthRules that depend on the command and the state. Each allowance is a
// size that an object may reach, and not a step by which it may grow, so repeating a change that is
// allowed adds nothing.

const (
	// A connection may have this many channels and consumers, which is enough to drain queues.
	drainingChannelsMax  = 256
	drainingConsumersMax = 64
	// drainingArgumentsBytesMax limits the arguments of such a consumer.
	drainingArgumentsBytesMax = 4 << 10

	// settingBytesMax is the size, including the name, up to which an attribute is a setting such
	// as a retention period. Settings can be changed as freely as policies.
	settingBytesMax = 48

	// smallRecordBytes is the size that an existing user, permission, virtual host or parameter may
	// always reach. It allows for a new password, for example.
	smallRecordBytes = 256
)

func declaresNewQueue(s *fsm.State, who Requester, c *command.DeclareQueue) bool {
	return !c.Passive && s.QueueSerial(who.VHost, c.Name) == 0
}

func declaresNewExchange(s *fsm.State, who Requester, c *command.DeclareExchange) bool {
	_, exists := s.Exchange(who.VHost, c.Name)
	return !c.Passive && !exists
}

func createsNewObject(s *fsm.State, who Requester, c *command.CreateObject) bool {
	if c.Exchange {
		return declaresNewExchange(s, who, &command.DeclareExchange{Name: c.Name})
	}
	return declaresNewQueue(s, who, &command.DeclareQueue{Name: c.Name})
}

func createsNewTopic(s *fsm.State, who Requester, c *command.CreateTopic) bool {
	return s.QueueSerial(who.VHost, c.Name) == 0
}

func addsBinding(s *fsm.State, who Requester, c *command.Bind) bool {
	return !s.HasBinding(who.VHost, c)
}

func growsSubscription(s *fsm.State, who Requester, c *command.Subscribe) bool {
	if c.Remove {
		return false
	}
	for _, old := range s.Subscriptions(who.VHost, c.Topic) {
		if old.Queue == c.Queue {
			return attributeBytes(fsm.StringsOf(c.Arguments)) > attributeBytes(fsm.StringsOf(old.Arguments))
		}
	}
	return true
}

func growsAttributes(s *fsm.State, who Requester, c *command.SetAttributes) bool {
	lookUp := s.QueueAttributes
	if c.Exchange {
		lookUp = s.ExchangeAttributes
	}
	// An object that this node does not know yet counts as one without attributes.
	view, exists := lookUp(who.VHost, c.Name)
	if !exists {
		view = fsm.AttributesView{Attributes: map[string]string{}, Tags: map[string]string{}}
	}
	before := attributeBytes(view.Attributes) + tagBytes(view.Tags)
	applyChanges(view.Attributes, c.Attributes)
	applyChanges(view.Tags, c.Tags)
	return attributeBytes(view.Attributes)+tagBytes(view.Tags) > before
}

// overridesKeyRules reports whether a command sets the only override that can be large.
func overridesKeyRules(_ *fsm.State, _ Requester, c *command.OverrideQueue) bool {
	rules, given := content.Find(c.Changes, arguments.KeyRulesKey)
	return given && rules.Decode() != nil
}

// applyChanges changes values as a command.SetAttributes would. The first change of a name counts.
func applyChanges(values map[string]string, encoded []byte) {
	changes, _, _ := content.DecodeTable(encoded) // The state machine refuses an invalid table.
	for _, change := range slices.Backward(changes) {
		if text, isText := change.Value.(string); isText {
			values[change.Name] = text
		} else {
			delete(values, change.Name)
		}
	}
}

// attributeBytes returns the size of the attributes that are not mere settings.
func attributeBytes(attributes map[string]string) (total int) {
	for name, value := range attributes {
		if size := len(name) + len(value); size > settingBytesMax {
			total += size
		}
	}
	return total
}

func tagBytes(tags map[string]string) (total int) {
	for name, value := range tags {
		total += textBytes(name, value)
	}
	return total
}

func addsSpareChannel(_ *fsm.State, who Requester, _ *command.OpenChannel) bool {
	return who.Channels >= drainingChannelsMax
}

func addsSpareConsumer(s *fsm.State, who Requester, c *command.Consume) bool {
	if who.Consumers >= drainingConsumersMax || len(c.Arguments) > drainingArgumentsBytesMax {
		return true
	}
	given, _, _ := content.DecodeTable(c.Arguments) // The state machine refuses an invalid table.
	value, _ := given.Get(stream.ArgConsumerName)
	name, named := value.(string)
	return named && !s.HasConsumerName(who.VHost, c.Queue, name)
}

func addsConsumerName(s *fsm.State, who Requester, c *command.ResetOffset) bool {
	return c.Create && !s.HasConsumerName(who.VHost, c.Queue, c.Name)
}

func addsConsumerNames(s *fsm.State, who Requester, c *command.ResetOffsets) bool {
	return c.Create && !s.HasConsumerName(who.VHost, c.Queue, c.Name)
}

func joinsNewGroup(s *fsm.State, who Requester, c *command.JoinGroup) bool {
	return !s.HasGroup(who.VHost, c.Group)
}

func addsTransactionalID(s *fsm.State, who Requester, c *command.InitTransactions) bool {
	return !s.HasTransactionalID(who.VHost, c.TransactionalID)
}

func growsVHost(s *fsm.State, _ Requester, c *command.PutVHost) bool {
	old, exists := s.VHost(c.Name)
	before := textBytes(old.Description) + textBytes(old.Tags...)
	after := textBytes(c.Description) + textBytes(c.Tags...)
	return !exists || outgrows(before, after)
}

func growsUser(s *fsm.State, _ Requester, c *command.PutUser) bool {
	old, exists := s.User(c.Name)
	before := textBytes(old.Hash) + textBytes(old.Tags...)
	after := textBytes(c.Hash) + textBytes(c.Tags...)
	return !exists || outgrows(before, after)
}

// growsPermission lets administrators get access to any virtual host, because they need a
// permission to purge or delete its queues.
func growsPermission(s *fsm.State, _ Requester, c *command.PutPermission) bool {
	old, exists := s.Permission(c.VHost, c.User)
	user, _ := s.User(c.User)
	if !exists && !slices.Contains(user.Tags, "administrator") {
		return true
	}
	return outgrows(textBytes(old.Configure, old.Write, old.Read), textBytes(c.Configure, c.Write, c.Read))
}

func growsTopicPermission(s *fsm.State, _ Requester, c *command.PutTopicPermission) bool {
	old, exists := s.TopicPermission(c.VHost, c.User, c.Exchange)
	return !exists || outgrows(textBytes(old.Write, old.Read), textBytes(c.Write, c.Read))
}

func growsParameter(s *fsm.State, _ Requester, c *command.PutParameter) bool {
	old, exists := s.Parameter(c.VHost, c.Component, c.Name)
	return !exists || outgrows(len(old.Value), len(c.Value))
}

func growsSchedule(s *fsm.State, _ Requester, c *command.PutSchedule) bool {
	old, exists := s.Schedule(c.VHost, c.Name)
	before := len(old.Properties) + len(old.Body)
	after := len(c.Properties) + len(c.Body)
	return !exists || outgrows(before, after)
}

func addsFeed(s *fsm.State, _ Requester, c *command.PutFeed) bool {
	_, exists := s.Feed(c.VHost, c.Name)
	return !exists
}

func outgrows(beforeBytes, afterBytes int) bool {
	return afterBytes > max(beforeBytes, smallRecordBytes)
}

// textBytes returns the size of some strings. Each counts one byte more, so that none is free.
func textBytes(texts ...string) int {
	total := len(texts)
	for _, text := range texts {
		total += len(text)
	}
	return total
}

func changeGrowsSchedule(s *fsm.State, who Requester, c *command.ChangeSchedule) bool {
	return c.Change == command.KindPutSchedule && growsSchedule(s, who, &c.PutSchedule)
}
