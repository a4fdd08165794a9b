package fsm

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
)

// This file defines the script commands for Kafka topics.
//
//	create-topic AT NAME [partitions=N] [config=TABLE]
//	add-partitions AT TOPIC total=N, configure-topic AT TOPIC config=TABLE, delete-topic AT TOPIC
//	append AT TOPIC [partition=N] [records=N] [timestamp=MILLIS] [producer=ID epoch=N sequence=N]
//	delete-records AT TOPIC [partition=N] offset=N
//	init-producer AT

func (c *scriptCluster) topicCommandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	switch l.verb {
	case "create-topic":
		return &command.CreateTopic{
			Ref: ref, Name: name, Partitions: uint32(l.number("partitions", 1)), Config: l.stringTable("config"),
		}
	case "add-partitions":
		return &command.AddPartitions{Ref: ref, Name: name, Total: uint32(l.number("total", 0))}
	case "configure-topic":
		return &command.ConfigureTopic{Ref: ref, Name: name, Config: l.stringTable("config")}
	case "delete-topic":
		return &command.DeleteTopic{Ref: ref, Name: name}
	case "append":
		b := batchOf(uint32(l.number("partition", 0)), uint32(l.number("records", 1)))
		b.Topic, b.MaxTimestampMillis = name, int64(l.number("timestamp", 0))
		if id := l.number("producer", 0); id != 0 {
			b.ProducerID, b.ProducerEpoch, b.Sequence = int64(id), uint16(l.number("epoch", 0)), uint32(l.number("sequence", 0))
		}
		return &command.AppendBatches{Ref: ref, Batches: []command.TopicBatch{b}}
	case "delete-records":
		before := command.RecordsBefore{Topic: name, Partition: uint32(l.number("partition", 0)), Offset: int64(l.number("offset", 0))}
		return &command.DeleteRecords{Ref: ref, Partitions: []command.RecordsBefore{before}}
	case "init-producer":
		return &command.InitProducer{Ref: ref}
	}
	return nil
}

func describeTopicReply(reply *TopicReply) string {
	var text strings.Builder
	if reply.ProducerID != 0 {
		fmt.Fprintf(&text, " producer=%d", reply.ProducerID)
	}
	for _, r := range reply.Results {
		if r.Error != 0 {
			fmt.Fprintf(&text, " error=%d %s", r.Error, r.Text)
		} else {
			fmt.Fprintf(&text, " offset=%d start=%d duplicate=%t", r.BaseOffset, r.StartOffset, r.Duplicate)
		}
	}
	return text.String()
}

// showProducers prints the idempotent producers, least recently used first. Each remembered batch
// is SEQUENCE+RECORDS@OFFSET.
func showProducers(text *strings.Builder, s *State) {
	for _, b := range s.batchProducers.All() {
		index, _ := s.PartitionIndex(b.Partition.SerialNumber())
		fmt.Fprintf(text, "producer %d in %s-%d epoch=%d", b.ID, b.Partition.(*partition).queue.name, index, b.Epoch)
		for _, placed := range b.Batches {
			fmt.Fprintf(text, " %d+%d@%d", placed.Sequence, placed.Count, placed.Offset)
		}
		text.WriteString("\n")
	}
}
