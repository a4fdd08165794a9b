package forkcopy

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
)

func TestSkipReasons(t *testing.T) {
	with := func(body string, headers ...content.Field) *message {
		return &message{body: []byte(body), properties: content.Properties{Headers: headers}}
	}
	field := func(name string, value any) content.Field { return content.Field{Name: name, Value: value} }
	death := field("x-death", content.Array{})
	shared := with("shared")
	s := skipper{
		src:      &source{},
		makers:   &makers{schedules: map[string]maker{"s": {}}, feeds: map[string]maker{"f": {}, "elsewhere": {Queue: "q"}}},
		departed: map[fingerprint]int32{fingerprintOf(&shared.properties, shared.body): 1},
		matched:  map[fingerprint]int32{},
	}
	for _, step := range []struct {
		name string
		m    *message
		want skipReason
	}{
		{"a new message that equals a shared one", with("shared"), notSkipped},
		{"a dead letter with other headers", with("shared", death, field("tenant", "a")), notSkipped},
		{"the shared message as a dead letter", with("shared", death), skipMoved},
		{"a second dead letter like it", with("shared", death), notSkipped},
		{"a run", with("", field("x-schedule", "s")), skipSchedule},
		{"a manual run", with("", field("x-schedule", "s"), field("x-schedule-manual", true)), notSkipped},
		{"a run of a lost schedule", with("", field("x-schedule", "lost")), notSkipped},
		{"a job of a feed", with("", field("x-feed", "f")), skipFeed},
		{"a follow-up job with the header of a feed", with("", field("x-feed", "elsewhere")), notSkipped},
		{"a job of a lost feed", with("", field("x-feed", "lost")), notSkipped},
	} {
		if got := s.reason(step.m); got != step.want {
			t.Errorf("%s: the reason is %q, want %q", step.name, got, step.want)
		}
	}
}
