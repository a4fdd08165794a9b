package node

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/transport/http"
	"github.com/triagemq/triagemq/transport/sqs"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

// topics connects the management API to the SNS front end, because the two do not import each
// other.
type topics struct{ server *sqs.Server }

// newTopics also works on a node without an SQS listener, because topics belong to the cluster.
func (n *Node) newTopics() topics {
	if n.sqs != nil {
		return topics{n.sqs}
	}
	return topics{sqs.New(n.sqsConfig(), n.broker)}
}

// ARN implements http.Topics.
func (topics) ARN(topic string) string { return sqs.TopicARN(topic) }

// Publish implements http.Topics.
func (t topics) Publish(
	ctx context.Context, who broker.Principal, topic string, m http.TopicMessage,
) (http.TopicResult, error) {
	n := sqs.Notification{
		Message: m.Message, Subject: m.Subject, GroupID: m.GroupID, DeduplicationID: m.DeduplicationID,
		Attributes: make(map[string]message.Attribute, len(m.Attributes)),
	}
	for name, a := range m.Attributes {
		if !strings.HasPrefix(a.Type, "Binary") {
			n.Attributes[name] = message.Attribute{DataType: a.Type, StringValue: a.Value}
			continue
		}
		value, err := base64.StdEncoding.DecodeString(a.Value)
		if err != nil {
			return http.TopicResult{}, fmt.Errorf("%w: attribute %.256q is not in base64", broker.ErrInvalid, name)
		}
		n.Attributes[name] = message.Attribute{DataType: a.Type, BinaryValue: value}
	}
	result, err := t.server.Publish(ctx, who, topic, n)
	return http.TopicResult(result), err
}
