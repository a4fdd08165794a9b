package cli

import (
	"strings"
	"testing"
)

// step is a command line, and a part of what it prints, with one blank for each run of white space.
type step struct {
	line string
	code int
	want string
}

// walk runs command lines one after the other against a broker with the queues a and b. Each has one line of input.
func walk(t *testing.T, steps ...step) {
	t.Helper()
	b, _ := brokerWith(t, "a", "b")
	for _, s := range steps {
		var out strings.Builder
		code, stderr := runAt(t, b, strings.NewReader("text\n"), &out, strings.Fields(s.line)...)
		if got := strings.Join(strings.Fields(out.String()+stderr), " "); code != s.code || !strings.Contains(got, s.want) {
			t.Errorf("%s: %d, %s; want %d, %s", s.line, code, got, s.code, s.want)
		}
	}
}

func TestNewPasswordKeepsTags(t *testing.T) {
	walk(t,
		step{"user set ann --new-password-file -", OK, "ann may log in"},
		step{"user set ann --new-password-file - --tags monitoring,policymaker", OK, ""},
		step{"user set ann --new-password-file -", OK, ""},
		step{"user list", OK, "ann monitoring,policymaker"},
		step{"user set ann --new-password-file - --tags=", OK, ""},
		step{"user list", OK, "ann -"},
	)
}

func TestWhatAMoveTells(t *testing.T) {
	walk(t,
		step{"message move a --to b", OK, "Moved 0 messages."},
		step{"publish a", OK, ""},
		step{"publish a", OK, ""},
		step{"message move a --to b --limit 1 --dry-run", OK, "It would be 1 message: 1 to b."},
		step{"message hurry a --dry-run", OK, "It would be 0 messages."},
	)
}

func TestDelayedAreCounted(t *testing.T) {
	walk(t, step{"publish a --delay 1h", OK, ""}, step{"exchange list", OK, "x-delayed-message true false 1"})
}
