package http

import "testing"

func TestHashExchangesInDefinitions(t *testing.T) {
	s, _ := startNode(t)
	const topology = `"queues":[{"name":"q","vhost":"/"}],"exchanges":[
		{"name":"c","vhost":"/","type":"x-consistent-hash","arguments":{"hash-header":"h"}},
		{"name":"m","vhost":"/","type":"x-modulus-hash"}]`
	binding := func(key string) string {
		return `{"vhost":"/","source":"c","destination":"q","destination_type":"queue","routing_key":"` + key + `"}`
	}
	s.runSteps(t, []step{
		{"POST", "definitions?report=true", `{` + topology + `,"bindings":[` + binding("7") + `,` + binding("2") + `]}`, 200, `"exchanges":2,"bindings":2`},
		// The oldest binding sets the weight, so an export must keep the order.
		{"GET", "definitions", "", 200, `"bindings":[{"source":"c","vhost":"/","destination":"q","destination_type":"queue","routing_key":"7"`},
		{"POST", "definitions", `{"bindings":[` + binding("x") + `]}`, 400, "the binding key must be an integer greater than 0"},
		{"POST", "exchanges/%2F/c/publish", `{"routing_key":"k","payload":"p","payload_encoding":"string","properties":{}}`, 200, `"routed":true`},
		{"PUT", "exchanges/%2F/bad", `{"type":"x-consistent-hash","arguments":{"hash-property":"type"}}`, 400, "expected 'message_id'"},
		{"GET", "exchanges/%2F/m", "", 200, `"type":"x-modulus-hash"`},
	})
}
