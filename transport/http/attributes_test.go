package http

import "testing"

func TestAttributesAreImportedAndExported(t *testing.T) {
	s, _ := startNode(t)
	const fifo = `"attributes":{"FifoQueue":"true","VisibilityTimeout":"60"},"tags":{"team":"a"}`
	// The refused declaration closes the channel while the requests behind it are in flight.
	const definitions = `{"queues":[
		{"name":"bad","vhost":"/","arguments":{"x-max-priority":"x"}},
		{"name":"q.fifo","vhost":"/","arguments":{"x-max-length":5},` + fifo + `},
		{"name":"auto","vhost":"/","auto_delete":true,"attributes":{"DelaySeconds":"5"}},
		{"name":"slow","vhost":"/","attributes":{"DelaySeconds":"901"}},
		{"name":"transient","vhost":"/","durable":false,"tags":{"a":"b"}},
		{"name":"plain","vhost":"/"}],
		"exchanges":[{"name":"t","vhost":"/","type":"fanout","attributes":{"DisplayName":"T"}}]}`
	s.runSteps(t, []step{
		{"POST", "definitions", definitions, 400, `3 of 7 definitions were refused`},
		{"POST", "definitions", definitions, 400, `"queue 'slow' in vhost '/'","reason":"invalid attribute 'DelaySeconds'`},
		{"GET", "queues/%2F/slow", "", 404, ""},
		{"GET", "queues/%2F/plain", "", 200, ""},
		{"GET", "queues/%2F/q.fifo", "", 200, fifo},
		{"GET", "exchanges/%2F/t", "", 200, `"attributes":{"DisplayName":"T"}`},
		{"GET", "definitions", "", 200, `"arguments":{"x-max-length":5},` + fifo},
		{"GET", "definitions", "", 200, `"auto_delete":true,"arguments":{},"attributes":{"DelaySeconds":"5"}}`},
		{"GET", "definitions", "", 200, `"attributes":{"DisplayName":"T"}`},
	})
}
