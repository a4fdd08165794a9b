package webhook

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/client"
)

func TestTraceHeaders(t *testing.T) {
	received := make(chan http.Header, 1)
	s := senderFor(t, func(_ http.ResponseWriter, r *http.Request) { received <- r.Header })
	longest := strings.Repeat("b", baggageBytesMax)
	for _, c := range []struct {
		name  string
		value any
		want  string
	}{
		{"traceparent", []byte("binary"), "binary"},
		{"tracestate", "a=1", "a=1"},
		{"baggage", longest, longest},
		{"baggage", longest + "b", ""},
		{"baggage", "a=\x00", ""},
	} {
		if _, err := send(t, s, client.Message{Headers: client.Headers{c.name: c.value}}); err != nil {
			t.Fatal(err)
		}
		if got := (<-received).Get(c.name); got != c.want {
			t.Errorf("%s %.20q arrives as %.20q, want %.20q", c.name, c.value, got, c.want)
		}
	}
}

func TestTheResponseIsTheStackTrace(t *testing.T) {
	long := strings.Repeat("x", 2*StackTraceBytesMax)
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{500, "boom\n", ""},
		{500, "boom\n\tat header-secret\n", "boom\n\tat xxxxx"},
		{500, "<html>\n\n<pre>boom<br>&nbsp;at main</pre>", "boom\n\u00a0at main"},
		{500, long, long[:StackTraceBytesMax-len("…")] + "…"},
		{307, "moved\nto a secret place", ""},
	} {
		s := senderFor(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(retryHeader, "false")
			w.WriteHeader(c.status)
			io.WriteString(w, c.body)
		})
		_, err := send(t, s, client.Message{})
		got := ""
		if traced, ok := errors.AsType[*tracedError](err); ok {
			got = traced.StackTrace()
		}
		if got != c.want {
			t.Errorf("the response %.40q gives the stack trace %.40q, want %.40q", c.body, got, c.want)
		}
	}
}
