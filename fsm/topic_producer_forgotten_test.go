package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// writeAndDelete creates a topic, lets a new producer write to it, and deletes it again.
func (d *driver) writeAndDelete(topic string) (producer int64) {
	d.t.Helper()
	producer = d.initProducer()
	b := sequenced(producer, 0, 0, 1)
	b.Topic = topic
	d.expectTopic(topicCreation(topic, 2), 0)
	d.expectBatch(b, 0, 0)
	d.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: topic}, 0)
	return producer
}

func TestOnlyAPartitionThatMayHaveForgottenAProducerLetsItStartAnywhere(t *testing.T) {
	create := func(d *driver, partitions uint32) { d.expectTopic(topicCreation("t", partitions), 0) }
	recreate := func(d *driver, partitions uint32) {
		d.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: "t"}, 0)
		create(d, partitions)
	}
	write := func(d *driver, producer int64, partition uint32) {
		b := sequenced(producer, 0, 0, 1)
		b.Partition = partition
		d.expectBatch(b, 0, 0)
	}
	const refused = TopicOutOfOrderSequence
	// After each history, the producer sends its second batch to partition 1 of "t". Level 5
	// accepts it in every case.
	for name, c := range map[string]struct {
		history func(d *driver, producer int64)
		want    TopicError
	}{
		"another topic is deleted": {func(d *driver, _ int64) {
			create(d, 2)
			d.writeAndDelete("other")
		}, refused},
		"another topic was deleted before this one was created": {func(d *driver, _ int64) {
			d.writeAndDelete("other")
			create(d, 2)
		}, refused},
		"it expires in another partition": {func(d *driver, producer int64) {
			create(d, 2)
			write(d, producer, 0)
			d.advance(dayMillis)
		}, refused},
		"it expires": {func(d *driver, producer int64) {
			create(d, 2)
			write(d, producer, 1)
			d.advance(dayMillis)
		}, 0},
		"the topic is created again twice": {func(d *driver, producer int64) {
			create(d, 2)
			write(d, producer, 1)
			recreate(d, 2)
			recreate(d, 2)
		}, 0},
		"it expires, and the topic is created again": {func(d *driver, producer int64) {
			create(d, 2)
			write(d, producer, 1)
			d.advance(dayMillis)
			recreate(d, 2)
		}, 0},
		"the topic is created again, and gets the partition later": {func(d *driver, producer int64) {
			create(d, 2)
			write(d, producer, 1)
			recreate(d, 1)
			d.expectTopic(&command.AddPartitions{Ref: driverSession, Name: "t", Total: 2}, 0)
		}, 0},
		"the topic was deleted before the level rose": {func(d *driver, _ int64) {
			d.writeAndDelete("t")
			d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
			create(d, 2)
		}, 0},
	} {
		for level, want := range map[uint32]TopicError{feature.Level5: 0, feature.Level6: c.want} {
			t.Run(fmt.Sprint(name, " at level ", level), func(t *testing.T) {
				d := newReplicatedDriver(t, level)
				producer := d.initProducer()
				c.history(d, producer)
				got := d.expectTopic(appendOf(sequenced(producer, 0, 1, 1)), 0).Results[0]
				if got.Error != want {
					t.Errorf("error of the second batch = %d (%s), want %d", got.Error, got.Text, want)
				}
				d.expectBatch(sequenced(d.initProducer(), 0, 1, 1), refused, -1)
			})
		}
	}
}

func TestTheMarkOfADeletedTopicBelongsToItsVirtualHost(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level6)
	d.writeAndDelete("t")
	for name, want := range map[string]bool{"/": true, "other": false} {
		mark := d.state.inheritedMark(&partition{queue: &queue{vhost: &vhost{name: name}, name: "t"}})
		if got := mark != 0; got != want {
			t.Errorf("a topic in the virtual host %s inherits the mark %d", name, mark)
		}
	}
}

func TestAProducerContinuesAfterAnyNumberOfDeletedTopics(t *testing.T) {
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	d.expectTopic(topicCreation("older", 2), 0)
	producer := d.writeAndDelete("t")
	for range 2 {
		d.writeAndDelete("again")
	}
	if got := len(d.state.deletedTopics); got != 2 {
		t.Fatalf("the state has the marks of %d topics, want 2", got)
	}
	for i := range deletedTopicsMax {
		d.writeAndDelete(fmt.Sprint("scratch", i))
	}
	if got := len(d.state.deletedTopics); got != deletedTopicsMax {
		t.Errorf("the state has the marks of %d topics, want %d", got, deletedTopicsMax)
	}
	restored, err := Restore(Options{}, bytes.NewReader(snapshotBytes(t, d.state)))
	if err != nil || restored.Digest() != d.state.Digest() {
		t.Fatalf("the full list does not survive a snapshot: %v", err)
	}
	second := sequenced(producer, 0, 1, 1)
	d.expectTopic(topicCreation("t", 2), 0)
	d.expectBatch(second, 0, 0)
	second.Topic = "older"
	d.expectBatch(second, TopicOutOfOrderSequence, -1)

	d.state.deletedTopics = append(d.state.deletedTopics, deletedTopic{})
	if _, err := Restore(Options{}, bytes.NewReader(snapshotBytes(t, d.state))); !errors.Is(err, record.ErrField) {
		t.Errorf("Restore() of a longer list: error = %v, want %v", err, record.ErrField)
	}
}
