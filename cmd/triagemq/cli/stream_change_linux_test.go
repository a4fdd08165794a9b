package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestStreamCommandsAskBeforeAPermanentChange(t *testing.T) {
	s := newStreamFixture(t)
	master, program := openPTY(t)
	const add = "stream add s --max-age 7d --max-bytes 1GiB "
	for _, c := range []struct {
		line, answer string
		code         int
		state        string
	}{
		{add + "--config cleanup.policy=compact", "n\n", exit.Failed, `"compacted": false`},
		{add + "--partitions 2", "n\n", exit.Failed, `"partitions": 1`},
		{add + "--partitions 2 --yes", "", exit.OK, `"partitions": 2`},
		{add + "--partitions 2", "", exit.OK, `"partitions": 2`},
		{"stream set s --config retention.bytes=1", "n\n", exit.Failed, `"max_bytes": 1073741824`},
		{"stream set s --config retention.ms=3600000", "n\n", exit.Failed, `"max_age_seconds": 604800`},
		{"stream set s --config cleanup.policy=compact", "y\n", exit.OK, `"compacted": true`},
		{"stream set s --unset cleanup.policy", "n\n", exit.Failed, `"compacted": true`},
		{"stream set s --unset cleanup.policy --yes", "", exit.OK, `"compacted": false`},
		{"stream add new --partitions 2 --config cleanup.policy=compact", "", exit.OK, ""},
	} {
		fmt.Fprint(master, c.answer)
		code, stderr := runAt(t, s.broker, program, io.Discard, strings.Fields(c.line)...)
		if code != c.code || strings.Contains(stderr, "Continue?") != (c.answer != "") {
			t.Fatalf("%s: exit code %d, want %d; output: %s", c.line, code, c.code, stderr)
		}
		s.run("stream show s --json", exit.OK, c.state)
	}
}
