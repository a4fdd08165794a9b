package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicMetadata describes the topics that a request asks for.
func (c *call) topicMetadata(request *kmsg.MetadataRequest, _ bool, _ brokerList) ([]kmsg.MetadataResponseTopic, error) {
	var topics []kmsg.MetadataResponseTopic
	for _, wanted := range request.Topics {
		topics = append(topics, kmsg.MetadataResponseTopic{Topic: wanted.Topic, ErrorCode: kerr.LeaderNotAvailable.Code})
	}
	return topics, nil
}
