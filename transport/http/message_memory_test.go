package http

import (
	"encoding/base64"
	"encoding/json"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/transport/httpport"
)

func TestResponsesStayWithinMemoryBudget(t *testing.T) {
	s, _ := startNode(t)
	s.cfg.MessageBytesMax, s.cfg.BodyBytesMax = 300<<10, 400<<10
	s.changeLimits(func(l *httpport.Limits) { l.MemoryBytes = s.cfg.BodyBytesMax })
	large := strings.Repeat("x", 90<<10)
	s.fillQueue(t, "bodies", slices.Repeat([]string{large}, 10)...)
	s.fillQueue(t, "headers")
	for range 10 {
		s.runSteps(t, []step{{"POST", publishToDefault, publishBody("headers", `{"headers":{"a":"`+large+`"}}`, "", "string"), 200, ""}})
	}
	for _, queue := range []string{"queues/%2F/bodies/", "queues/%2F/headers/"} {
		for _, c := range []step{
			{method: "POST", path: "get", body: `{"count":1000000,"ackmode":"ack_requeue_true","encoding":"auto"}`},
			{method: "GET", path: "messages?limit=1000&truncate=200000"},
			{method: "GET", path: "messages?limit=1000&truncate=200000&order=newest"},
		} {
			if got := s.call(c.method, queue+c.path, c.body); got.Code != 200 || got.Body.Len() < len(large) || got.Body.Len() > s.cfg.BodyBytesMax {
				t.Errorf("%s %s%s = %d with %d bytes, want 200 with %d to %d bytes", c.method, queue, c.path, got.Code, got.Body.Len(), len(large), s.cfg.BodyBytesMax)
			}
		}
		for _, order := range []string{"delivery", "newest"} {
			if got := s.payloads(t, queue+"messages", "truncate=200000&order="+order, 1000); len(got) != 10 {
				t.Errorf("%s: the pages in order %s have %d messages, want 10", queue, order, len(got))
			}
		}
	}
	if s.port.Usage().MemoryHolders != 0 {
		t.Errorf("%d requests still hold memory", s.port.Usage().MemoryHolders)
	}
}

func TestLargeResponsesWaitForMemory(t *testing.T) {
	s := New(Default(), &fakeBroker{})
	r := &request{server: s, http: httptest.NewRequest("GET", "/", nil)}
	r.exchange = s.port.Begin(httptest.NewRecorder(), r.http)
	other := s.port.Begin(httptest.NewRecorder(), r.http).Memory
	if err := other.Acquire(t.Context(), s.cfg.BodyBytesMax); err != nil {
		t.Fatal(err)
	}
	large := s.cfg.BodyBytesMax / 2
	var outcomes []bool
	err := r.withResponseMemory(func(mem *responseMemory) error {
		outcomes = append(outcomes, mem.tryReserve(large))
		other.Close()
		return nil
	})
	if err != nil || !slices.Equal(outcomes, []bool{false, true}) || r.exchange.Memory.Held() != large {
		t.Errorf("withResponseMemory() = %v after the attempts %v with %d bytes reserved, want nil, [false true] and %d", err, outcomes, r.exchange.Memory.Held(), large)
	}
}

func TestPayloadsAreEncodedAcrossChunks(t *testing.T) {
	text := strings.Repeat("\x01\"ä€😀", payloadChunkBytes/3)
	for _, wantBase64 := range []bool{false, true} {
		var written strings.Builder
		messageStream{newPayload([]byte(text), len(text), wantBase64)}.writeTo(&written)
		got, want := "", text
		if wantBase64 {
			want = base64.StdEncoding.EncodeToString([]byte(text))
		}
		if err := json.Unmarshal([]byte(written.String()), &got); err != nil || got != want {
			t.Errorf("base64=%t: the decoded payload differs from the original (decode error %v)", wantBase64, err)
		}
	}
}
