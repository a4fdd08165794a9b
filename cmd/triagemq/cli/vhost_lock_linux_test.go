package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestLockAsksAboutALossOnATerminal(t *testing.T) {
	b, _ := brokerWith(t)
	fillExclusiveQueue(t, b)
	for _, c := range []struct {
		answer, yes string
		code        int
		want        string
	}{
		{"n", "--yes=false", exit.Failed, "1 message in 1 queue (replies)"},
		{"y", "--yes", exit.Refused, "add --accept-loss"},
		{"y", "--yes=false", exit.OK, "1 message in 1 queue (replies)"},
	} {
		master, program := openPTY(t)
		fmt.Fprintln(master, c.answer)
		code, stderr := runAt(t, b, program, io.Discard, "vhost", "lock", "/", c.yes)
		if code != c.code || !strings.Contains(stderr, c.want) {
			t.Errorf("%s with the answer %s: exit code %d with %q, want %d with %q", c.yes, c.answer, code, stderr, c.code, c.want)
		}
	}
}
