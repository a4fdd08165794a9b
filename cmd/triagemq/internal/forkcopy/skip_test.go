package forkcopy

import (
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

func TestSkipRule(t *testing.T) {
	// The fork is at entry 10. Term 2 ends at entry 20, and term 4 at entry 30.
	old := &Old{Shared: 10, lastTerm: 4, terms: map[uint64]*logEnd{
		2: {index: 20, offsets: map[uint64]uint64{7: 200}},
		4: {index: 30, offsets: map[uint64]uint64{7: 300}},
	}}
	queue, partition := &source{}, &source{serial: 7, partition: &stream.View{}}
	queued := func(id, published, placed uint64, headers ...string) *message {
		m := &message{position: position{id, 4}, provenance: fsm.Provenance{Published: published, Placed: placed}}
		for _, name := range headers {
			m.properties.Headers = append(m.properties.Headers, content.Field{Name: name, Value: "x"})
		}
		return m
	}
	record := func(offset uint64) *message { return &message{position: position{offset + 1}} }
	run := func(upTo position, term, index uint64) []journalRecord {
		return []journalRecord{{Position: upTo, Term: term, Index: index}}
	}
	const copied, repeated skipReason = "a copy", "a possible duplicate"
	for _, c := range []struct {
		name    string
		src     *source
		m       *message
		earlier []journalRecord
		want    skipReason
	}{
		{"a new message", queue, queued(11, 11, 11), nil, copied},
		{"a new dead letter", queue, queued(12, 11, 11, "x-death"), nil, copied},
		{"a shared message as a dead letter", queue, queued(12, 10, 10, "x-death"), nil, skipForwarded},
		{"a shared message that was edited", queue, queued(9, 9, 11), nil, repeated},
		{"a run of a schedule", queue, queued(11, 11, 11, "x-schedule"), nil, repeated},
		{"a job of a feed", queue, queued(11, 11, 11, "x-feed"), nil, repeated},
		{"an exclusive queue", &source{exclusive: true}, queued(11, 11, 11), nil, skipExclusive},

		{"the last copy", queue, queued(15, 15, 15), run(position{15, 4}, 2, 15), skipCopied},
		{"the message after it", queue, queued(16, 16, 16), run(position{15, 4}, 2, 18), copied},
		{"an edit after the run", queue, queued(15, 15, 19), run(position{15, 4}, 2, 18), repeated},
		{"the last common entry", queue, queued(20, 20, 20), run(position{25, 4}, 2, 25), skipCopied},
		{"an entry that replaced a copied one", queue, queued(21, 11, 11), run(position{25, 4}, 2, 25), repeated},
		{"a run on a later log", queue, queued(25, 25, 25), run(position{25, 4}, 5, 40), skipCopied},
		{"a run on an unknown term", queue, queued(15, 15, 15), run(position{25, 4}, 3, 25), repeated},
		{"a run of version 0.5", queue, queued(15, 15, 15), run(position{25, 4}, 0, 0), repeated},

		{"a new record", partition, record(150), nil, copied},
		{"a record of the fork's time", partition, &message{position: position{5}, mayBeShared: true}, nil, repeated},
		{"a dead letter in a stream", partition, queued(151, 0, 0, "x-death"), nil, repeated},
		{"the last common record", partition, record(199), run(position{250}, 2, 25), skipCopied},
		{"a record that replaced a copied one", partition, record(200), run(position{250}, 2, 25), repeated},
	} {
		got := old.skipReason(c.src, c.m, c.earlier)
		if got == notSkipped {
			got = copied
			if old.mayRepeat(c.src, c.m, c.earlier) {
				got = repeated
			}
		}
		if got != c.want {
			t.Errorf("%s: the result is %q, want %q", c.name, got, c.want)
		}
	}
}
