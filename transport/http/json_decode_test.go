package http

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
)

// admitAll is a memory admission function that accepts every size.
func admitAll(int) error { return nil }

func TestJSONIsMeasuredBeforeItIsDecoded(t *testing.T) {
	many := []byte(`{"a":[` + strings.Repeat("{},", jsonTokensMax) + `0]}`)
	var err error
	if allocations := testing.AllocsPerRun(1, func() { _, err = decodeObject(many, admitAll) }); allocations > 10 {
		t.Errorf("decodeObject() made %v allocations, want at most 10", allocations)
	}
	if err == nil || !strings.Contains(toAPIError(err).text(), "more than 100000 keys and values") {
		t.Errorf("decodeObject() = %v, want an error about too many keys and values", err)
	}
	inString := []byte(`{"a":"\"` + strings.Repeat("[{,", jsonTokensMax) + `"}`)
	if _, err := decodeObject(inString, admitAll); err != nil {
		t.Errorf("decodeObject() with brackets inside a string failed with %q, want them not counted as tokens", toAPIError(err).text())
	}
}

func TestLargeDefinitions(t *testing.T) {
	s, n := startNode(t)
	var queues, bindings []string
	for i := range importBatch + 10 {
		queues = append(queues, fmt.Sprintf(`{"vhost":"/","name":"q%d"}`, i))
		bindings = append(bindings, fmt.Sprintf(`{"vhost":"/","source":"x","destination":"q%d"}`, i))
	}
	inBatches := fmt.Sprintf(`{"bindings":[%s],"exchanges":[{"vhost":"/","name":"x"}],"queues":[%s]}`, strings.Join(bindings, ","), strings.Join(queues, ","))
	for _, c := range []step{
		{body: inBatches, status: 204},
		{body: `{"queues":[` + strings.Repeat("0,", definitionsEntriesMax) + `0]}`, status: 400, contains: "more than 1000000 entries"},
		{body: `{"queues":[` + strings.Repeat("0,", refusedListedMax+4) + `0]}`, status: 400, contains: "; and 5 more"},
	} {
		if w := s.call("POST", "definitions", c.body); w.Code != c.status || !strings.Contains(w.Body.String(), c.contains) {
			t.Errorf("POST definitions = %d %s, want %d with %q", w.Code, excerpt(w.Body.String()), c.status, c.contains)
		}
	}
	if got, want := len(n.Bindings("/")), len(queues); got != want {
		t.Errorf("got %d bindings, want %d", got, want)
	}
}

// measure returns the depth of a decoded value, and the number of keys and values in it.
func measure(v any) (depth, tokens int) {
	var inner []any
	switch v := v.(type) {
	case map[string]any:
		for _, value := range v {
			inner, tokens = append(inner, value), tokens+1
		}
	case []any:
		inner = v
	default:
		return 0, 0
	}
	for _, value := range inner {
		d, n := measure(value)
		depth, tokens = max(depth, d), tokens+1+n
	}
	return depth + 1, tokens
}

// FuzzBody checks that every decoder of request bodies either accepts a text or answers 400, and
// that no decoded value is larger than the text was measured to be.
func FuzzBody(f *testing.F) {
	for _, seed := range []string{
		``, `null`, `{"a":[{"":0},"\"[",{}]} x`, "\xff\xfe{\x00}\x00", `{"queues":{}}`,
		`{"routing_key":"q","payload":"eA==","payload_encoding":"base64","properties":{"priority":3,"headers":{"a":[1.5,{"b":null}]}}}`,
		`{"count":"2","ackmode":"ack_requeue_true","encoding":"auto","truncate":1}`,
		`{"queues":[{"name":"q","type":"quorum","arguments":{"x-max-length":1e3}},0],"users":[{"name":"a","tags":["b"]}],"bindings":null}`,
	} {
		f.Add([]byte(seed))
	}
	r := &request{server: &Server{cfg: Default()}, http: httptest.NewRequest("POST", "/", nil)}
	f.Fuzz(func(t *testing.T, b []byte) {
		check := func(_ any, err error) {
			if err != nil && toAPIError(err).status != 400 {
				t.Fatalf("error = %#v, want nil or status 400", err)
			}
		}
		read := func(body fields, err error) {
			if check(nil, err); err != nil {
				return
			}
			depth, tokens := measure(map[string]any(body))
			if shape := shapeOf(b); json.Valid(b) && (depth > shape.depth || tokens > shape.tokens) || depth > jsonDepthMax {
				t.Fatalf("shapeOf() = %+v, but the decoded value has depth %d and %d tokens", shape, depth, tokens)
			}
			check(r.parsePublish("", body))
			check(parseGetOptions(body))
			check(parseQueueDeclaration("q", body))
			check(parseExchangeDeclaration("x", body))
		}
		read(decodeObject(b, admitAll))
		doc, err := decodeDefinitions(b)
		if check(nil, err); err != nil || doc.check() != nil {
			return
		}
		for _, section := range definitionSections {
			for entry, err := range doc.entries(section.key) {
				read(entry, err)
			}
		}
	})
}
