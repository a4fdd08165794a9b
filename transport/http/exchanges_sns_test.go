package http

import (
	"context"
	"testing"

	"github.com/triagemq/triagemq/broker"
)

// echoTopics stands in for the SNS front end. The ID of a message is its text.
type echoTopics struct{}

func (echoTopics) ARN(topic string) string { return "arn:" + topic }

func (echoTopics) Publish(_ context.Context, _ broker.Principal, _ string, m TopicMessage) (TopicResult, error) {
	return TopicResult{MessageID: m.Message}, nil
}

func TestSNSTopicRoutes(t *testing.T) {
	withoutSNS, n := startNode(t)
	const topic, publish = "exchanges/%2F/t", "exchanges/%2F/t/sns-publish"
	withoutSNS.runSteps(t, []step{
		{"POST", "definitions", `{"exchanges":[{"name":"t","vhost":"/","type":"x-sns-topic"}]}`, 204, ""},
		{"GET", topic + "?columns=name,arn", "", 200, `{"name":"t"}`},
		{"POST", publish, `{"message":"m"}`, 503, "cannot publish to SNS topics"},
	})
	cfg := Default()
	cfg.Topics = echoTopics{}
	New(cfg, n).runSteps(t, []step{
		{"GET", topic, "", 200, `"arn":"arn:t"`},
		{"GET", "exchanges/%2F/amq.topic?columns=name,arn", "", 200, `{"name":"amq.topic"}`},
		{"POST", publish, `{"message":"m","subject":null}`, 200, `"message_id":"m"`},
		{"POST", publish, `{"message":7}`, 400, "must be a string"},
		{"POST", publish, `{"message":"m","attributes":{"region":"eu"}}`, 400, "must be an object such as"},
	})
}

func TestSNSTopicsAreImportedAndExported(t *testing.T) {
	s, _ := startNode(t)
	const arguments = `"arguments":{"FilterPolicy":"{\"color\":[\"red\"]}","RawMessageDelivery":"true"}`
	const definitions = `{
		"queues":[{"name":"q.fifo","vhost":"/","attributes":{"FifoQueue":"true"}}],
		"exchanges":[{"name":"t.fifo","vhost":"/","type":"x-sns-topic","attributes":{"FifoTopic":"true"}}],
		"bindings":[{"source":"t.fifo","vhost":"/","destination":"q.fifo","destination_type":"queue","routing_key":"",` + arguments + `}]}`
	s.runSteps(t, []step{
		{"POST", "definitions", definitions, 204, ""},
		{"POST", "definitions", definitions, 204, ""},
		{"GET", "definitions", "", 200, `"type":"x-sns-topic"`},
		{"GET", "definitions", "", 200, `"attributes":{"FifoTopic":"true"}`},
		{"GET", "definitions", "", 200, arguments},
		{"POST", "exchanges/%2F/t.fifo/publish", `{"properties":{},"routing_key":"","payload":"x","payload_encoding":"string"}`, 401, "only through the SNS API"},
	})
}

func TestInvalidFilterPolicyIsRefused(t *testing.T) {
	const broken = `"arguments":{"FilterPolicy":"{\"region\":\"eu\"}"}`
	const definitions = `{
		"queues":[{"name":"q","vhost":"/"}],
		"exchanges":[{"name":"t","vhost":"/","type":"x-sns-topic"}],
		"bindings":[{"source":"t","vhost":"/","destination":"q","destination_type":"queue","routing_key":"",` + broken + `}]}`
	const nested = `"FilterPolicy":"{\"a\":{\"b\":[1]}}"`
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"POST", "definitions", definitions, 400, "invalid arg 'FilterPolicy'"},
		{"POST", "bindings/%2F/e/t/q/q", "{" + broken + "}", 400, "invalid arg 'FilterPolicy'"},
		{"POST", "bindings/%2F/e/t/q/q", `{"arguments":{` + nested + `}}`, 400, "nested"},
		{"GET", "exchanges/%2F/t/bindings/source", "", 200, "[]"},
		{"POST", "bindings/%2F/e/t/q/q", `{"arguments":{"FilterPolicyScope":"MessageBody",` + nested + `}}`, 201, ""},
		{"POST", "bindings/%2F/e/amq.headers/q/q", "{" + broken + "}", 201, ""},
	})

	trial, _ := startNode(t)
	if err := trial.Try(t.Context(), []Definitions{{Name: "old.json", Text: []byte(definitions)}}); err != nil {
		t.Errorf("Try() = %v, want a node to start with a file that an earlier release has loaded", err)
	}
}
