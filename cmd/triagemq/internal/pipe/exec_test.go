package pipe

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/webhook"
)

func TestStandardErrorExplainsAFailure(t *testing.T) {
	failure := errors.New("exit status 1")
	oversized := strings.Repeat("é\n", webhook.StackTraceBytesMax) + "last" // The tail starts inside an é.
	long := strings.Repeat("x", 501)
	for _, c := range []struct{ name, stderr, wantError, wantTrace string }{
		{"nothing", " \n", "exit status 1", ""},
		{"one line", "\n boom\n", "boom (exit status 1)", ""},
		{"two lines", "  at main\nboom\n\n", "boom (exit status 1)", "  at main\nboom"},
		{"a long line", long, long[1:] + " (exit status 1)", long},
		{"more than the limit", oversized, "last (exit status 1)", "…" + oversized[len(oversized)-webhook.StackTraceBytesMax+1:]},
	} {
		w := &tailWriter{w: io.Discard}
		for line := range strings.Lines(c.stderr) {
			io.WriteString(w, line)
		}
		err := w.explain(failure)
		if err.Error() != c.wantError || !errors.Is(err, failure) {
			t.Errorf("%s: the error is %q, want %q", c.name, err, c.wantError)
		}
		trace := ""
		if traced, ok := err.(interface{ StackTrace() string }); ok {
			trace = traced.StackTrace()
		}
		if trace != c.wantTrace {
			t.Errorf("%s: the stack trace is %.40q (%d bytes), want %.40q (%d bytes)", c.name, trace, len(trace), c.wantTrace, len(c.wantTrace))
		}
	}
}
