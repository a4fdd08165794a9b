package client

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// tracedError formats itself as the errors of github.com/pkg/errors do.
type tracedError struct{ text, trace string }

func (e tracedError) Error() string { return e.text }

func (e tracedError) Format(f fmt.State, _ rune) {
	fmt.Fprint(f, e.text)
	if f.Flag('+') {
		fmt.Fprint(f, e.trace)
	}
}

func TestDescribeFailure(t *testing.T) {
	long := strings.Repeat("€", 400)
	for _, test := range []struct {
		failure      error
		reason, text string
	}{
		{errors.New("no\nreply"), "no\nreply", "no\nreply"},
		{errors.New(""), "the handler returned an empty error", "the handler returned an empty error"},
		{errors.New("bad \xff"), "bad ?", "bad ?"},
		{errors.New(long), long[:1023], long},
		{&panicError{"two\nlines", "main.run()\n"}, "panic: two lines", "panic: two lines\nmain.run()"},
		{Reject(fmt.Errorf("sending: %w", tracedError{"full", "\nmain.send"})), "sending: full", "sending: full\nmain.send"},
		{tracedError{"full", ""}, "full", "full"},
	} {
		if reason, text := describeFailure(test.failure); reason != test.reason || text != test.text {
			t.Errorf("describeFailure(%q) = %q, %q, want %q, %q", test.failure.Error(), reason, text, test.reason, test.text)
		}
	}
}
