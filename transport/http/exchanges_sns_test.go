package http

import "testing"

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
