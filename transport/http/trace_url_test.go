package http

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/job"
)

func TestTraceURL(t *testing.T) {
	const id = "0a000000000000000000000000000000"
	for text, want := range map[string]string{
		"": "",
		"https://jaeger.example.org/trace/{trace_id}":            "https://jaeger.example.org/trace/" + id,
		`http://grafana:3000/x?q={"id":"{trace_id}"}#{trace_id}`: `http://grafana:3000/x?q={"id":"` + id + `"}#` + id,
	} {
		var template TraceURL
		if err := template.Set(text); err != nil {
			t.Errorf("Set(%q) = %v", text, err)
		}
		if got := template.For(job.TraceID{10}); got != want {
			t.Errorf("%q gives the link %q, want %q", text, got, want)
		}
		if got := template.For(job.TraceID{}); got != "" {
			t.Errorf("%q gives a job without a trace the link %q", text, got)
		}
	}
	for text, want := range map[string]string{
		"javascript://host/{trace_id}":       "http or https",
		"https:///{trace_id}":                "http or https",
		"https://host:port/{trace_id}":       "http or https",
		"https://ada:secret@host/{trace_id}": "login",
		"https://host/{traceId}":             "must contain {trace_id}",
	} {
		if err := new(TraceURL).Set(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Set(%q) = %v, want an error about %q", text, err, want)
		}
	}
}
