package kafka

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm"
)

// logDirName stands for the data directory, whose real path is not a client's concern.
const logDirName = "/streams"

// describeLogDirs reports the size of partitions. Every node has all of them, in one directory.
func describeLogDirs(c *call, request *kmsg.DescribeLogDirsRequest) (*kmsg.DescribeLogDirsResponse, error) {
	if err := c.barrier(); err != nil {
		return nil, err
	}
	wanted := make(map[string][]int32)
	for _, t := range request.Topics {
		wanted[t.Topic] = append(wanted[t.Topic], t.Partitions...)
	}
	names, all := slices.Sorted(maps.Keys(wanted)), request.Topics == nil
	if all {
		c.view(func(s *fsm.State) { names = s.TopicNames(c.who) })
	}
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = logDirName
	for _, name := range names {
		var v fsm.TopicView
		c.view(func(s *fsm.State) { v, _ = s.Topic(c.who, name) }) // As in Kafka, others are left out.
		topic := kmsg.DescribeLogDirsResponseDirTopic{Topic: name}
		for i := range v.Partitions {
			if all || slices.Contains(wanted[name], int32(i)) {
				size := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: int32(i), Size: v.Partitions[i].Bytes}
				topic.Partitions = append(topic.Partitions, size)
			}
		}
		if len(topic.Partitions) > 0 {
			dir.Topics = append(dir.Topics, topic)
		}
	}
	response := kmsg.NewPtrDescribeLogDirsResponse()
	response.Dirs = append(response.Dirs, dir)
	return response, nil
}
