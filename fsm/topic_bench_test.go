package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// These are the worst cases of longestEntries for topics.

// largestTopic creates the topic "t" with as many partitions as it can have.
func (l *entryTimer) largestTopic() {
	l.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	l.driver.apply(topicCreation("t", PartitionsMax))
	l.topicView()
}

func (l *entryTimer) createGrowAndDeleteTopics() {
	l.largestTopic()
	l.fill(func(i int) command.Command {
		switch i % 3 {
		case 0:
			return topicCreation("u", PartitionsMax/2)
		case 1:
			return &command.AddPartitions{Ref: driverSession, Name: "u", Total: PartitionsMax}
		}
		return &command.DeleteTopic{Ref: driverSession, Name: "u"}
	})
}

func (l *entryTimer) configureTopics() {
	l.largestTopic()
	l.fill(func(i int) command.Command { return topicChange("retention.ms", fmt.Sprint(i)) })
}

func (l *entryTimer) appendAndDeleteRecords() {
	l.largestTopic()
	l.fill(func(i int) command.Command {
		b := sequenced(int64(i), 0, 0, 1)
		b.Partition = uint32(i / 2 % PartitionsMax)
		if i%2 == 0 {
			return appendOf(b)
		}
		all := command.RecordsBefore{Topic: "t", Partition: b.Partition, Offset: command.EndOffset}
		return &command.DeleteRecords{Ref: driverSession, Partitions: []command.RecordsBefore{all}}
	})
}

func (l *entryTimer) initProducers() {
	l.largestTopic()
	l.fill(func(int) command.Command { return &command.InitProducer{Ref: driverSession} })
}
