package forkcopy

import (
	"io"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
)

func TestReportText(t *testing.T) {
	const head = "VHOST QUEUE COPIED SKIPPED LEFT NOTES "
	queue := &source{object: fsm.ObjectName{VHost: "v", Name: "q"}}
	for _, c := range []struct {
		name    string
		src     *source
		wanted  int
		batch   []publication
		refusal *refusal
		want    string
	}{
		{"no source", nil, 0, nil, nil, "Copied 0 messages."},
		{"a queue", queue, 1, []publication{{}}, nil, head + "v q 1 0 0 - Copied 1 message."},
		{"a partition", &source{object: queue.object, partitions: 2, partitionIndex: 1}, 1, []publication{{}}, nil,
			head + "v q (partition 1) 1 0 0 - Copied 1 message."},
		{"a delayed exchange", &source{object: fsm.ObjectName{VHost: "v", Name: fsm.DelayedPrefix + "x"}}, 1, []publication{{}}, nil,
			head + "v x (delayed exchange) 1 0 0 - Copied 1 message."},
		{"a possible duplicate", queue, 2, []publication{{mayRepeat: true}, {}}, nil,
			head + "v q 2 0 0 1 may be duplicates Copied 2 messages. " +
				"Possible duplicates: 1. The new cluster may have these messages too."},
		{"a lost delay", queue, 2, []publication{{hurried: true}, {}}, nil,
			head + "v q 2 0 0 1 will not wait for a retry or a delay, so that keys stay in order Copied 2 messages."},
		{"a refusal", queue, 2, []publication{{}}, &refusal{"full"}, head + "v q 1 0 1 full Copied 1 message."},
		{"a refusal that left nothing", queue, 1, []publication{{}}, &refusal{"full"}, head + "v q 1 0 0 - Copied 1 message."},
		{"an interruption", queue, 2, []publication{{}}, nil, head + "v q 1 0 1 - Copied 1 message."},
	} {
		var r report
		if c.src != nil {
			added := r.add(c.src)
			added.wanted, added.refusal = c.wanted, c.refusal
			added.countCopied(c.batch)
		}
		var out strings.Builder
		r.print(&out, false)
		if got := strings.Join(strings.Fields(out.String()), " "); got != c.want {
			t.Errorf("%s: the report is\n%s\nwant\n%s", c.name, got, c.want)
		}
	}
}

func TestARowKeepsItsFirstRefusalAndPassesOnFailures(t *testing.T) {
	var r row
	for _, refused := range []error{errFull, errMissing} {
		if err := r.note(refused); err != nil {
			t.Errorf("a refusal ends the run: %v", err)
		}
	}
	if r.refusal != errFull {
		t.Errorf("the reason is %q, want %q", r.refusal, errFull)
	}
	if err := r.note(io.EOF); err != io.EOF {
		t.Errorf("note(EOF) = %v, want EOF", err)
	}
}

func TestARowKeepsFewBatchNames(t *testing.T) {
	const jobs = namedBatchesMax + 3
	r := report{rows: []*row{{wanted: jobs, refusal: &refusal{reason: "the queue is full"}}}}
	for range jobs {
		r.rows[0].countCompletionJob("import")
	}
	if kept := len(r.rows[0].awaitedBatches); kept != namedBatchesMax {
		t.Errorf("the row keeps %d names, want %d", kept, namedBatchesMax)
	}
	if _, notes := r.rows[0].details(); !strings.HasSuffix(notes, "import, import and 3 more") {
		t.Errorf("the notes are %q, want them to end with the number of omitted names", notes)
	}
	if err := r.leftError(); err == nil || !strings.HasPrefix(err.Error(), "103 completion jobs cannot be copied") {
		t.Errorf("leftError() = %v, want it to count all completion jobs", err)
	}
}
