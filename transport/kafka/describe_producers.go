package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm"
)

// describedProducerBytes estimates the memory for one producer of a response.
const describedProducerBytes = 128

// describeProducers lists the idempotent and transactional producers of partitions. Tools use it to
// find the transactions that hold up a topic.
func describeProducers(c *call, request *kmsg.DescribeProducersRequest) (*kmsg.DescribeProducersResponse, error) {
	response := kmsg.NewPtrDescribeProducersResponse()
	failure, _ := topicError(c.barrier())
	for _, t := range request.Topics {
		topic := kmsg.DescribeProducersResponseTopic{Topic: t.Topic}
		for _, number := range distinct(t.Partitions) {
			p := kmsg.DescribeProducersResponseTopicPartition{Partition: number, ErrorCode: failure}
			if failure == 0 {
				p.ErrorCode = c.describeProducersOf(t.Topic, &p)
			}
			if p.ErrorCode == kerr.NotLeaderForPartition.Code {
				failure = p.ErrorCode // The response is full, so the client must ask again for the rest.
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response, nil
}

// describeProducersOf fills in the producers of a partition, or returns an error code.
func (c *call) describeProducersOf(topic string, out *kmsg.DescribeProducersResponseTopicPartition) int16 {
	var producers []fsm.PartitionProducerView
	var code fsm.TopicError
	c.view(func(s *fsm.State) { producers, code = s.PartitionProducers(c.who, topic, out.Partition) })
	if code != 0 {
		return int16(code)
	}
	if !c.reserveResponse(describedProducerBytes * (1 + len(producers))) {
		return kerr.NotLeaderForPartition.Code
	}
	for _, p := range producers {
		out.ActiveProducers = append(out.ActiveProducers, kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
			ProducerID: p.ID, ProducerEpoch: int32(p.Epoch), LastSequence: int32(p.LastSequence),
			LastTimestamp: p.LastMillis, CurrentTxnStartOffset: p.OpenFrom,
		})
	}
	return 0
}
