package cli

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestStreamAddReportsChangesOfAnExistingStream(t *testing.T) {
	s := newStreamFixture(t)
	const add = "stream add s --max-age 7d --max-bytes 1GiB "
	const change = add + "--partitions 2 --config cleanup.policy=compact"
	s.run(change, exit.OK, "Warning: This will turn on compaction",
		"Changed stream s: partitions from 1 to 2, cleanup.policy from delete to compact")
	if r := s.run(change, exit.OK); r.stdout != "The stream s already exists.\n" || r.stderr != "" {
		t.Errorf("a repeat printed %q and %q", r.stdout, r.stderr)
	}
	r := s.run(add+"--config min.compaction.lag.ms=0 --json", exit.OK, "min.compaction.lag.ms set to 0")
	if !json.Valid([]byte(r.stdout)) {
		t.Errorf("the output is not JSON: %s", r.stdout)
	}
}

func TestWarningsOfTopicSettingsWithoutEffect(t *testing.T) {
	s := newStreamFixture(t)
	const needsDelete = " has no effect, because cleanup.policy does not include delete."
	s.run("stream add c --config cleanup.policy=compact --max-age 1h --max-bytes 1GiB", exit.OK,
		"--max-age"+needsDelete, "--max-bytes"+needsDelete)
	s.run("stream set c --config retention.ms=60000", exit.OK, "retention.ms"+needsDelete)
	s.run("stream add d --config max.compaction.lag.ms=1000", exit.OK,
		"max.compaction.lag.ms has no effect, because cleanup.policy does not include compact.")
	for _, line := range []string{
		"stream set c --config max.compaction.lag.ms=1000 --config retention.bytes=-1 --unset retention.ms",
		"stream add both --config cleanup.policy=compact,delete --max-age 1h --config max.compaction.lag.ms=1000",
	} {
		if r := s.run(line, exit.OK); r.stderr != "" {
			t.Errorf("%s warns: %s", line, r.stderr)
		}
	}
}

func TestPublishAndBrowseATombstone(t *testing.T) {
	s := newStreamFixture(t)
	if r := s.run("stream browse s", exit.OK, "ROUTING KEY BYTES"); r.stderr != "" {
		t.Errorf("browsing a plain stream printed %q", r.stderr)
	}
	for _, c := range []struct{ key, value string }{{"gone", "true"}, {"empty", "false"}, {"typo", "ture"}} {
		code, stderr := runAt(t, s.broker, strings.NewReader("\n"), io.Discard,
			"publish", "s", "--header", "x-kafka-key="+c.key, "--header", "x-kafka-tombstone="+c.value, "--header", "other=true")
		if code != exit.OK || strings.Contains(stderr, "neither true nor false") != (c.key == "typo") {
			t.Errorf("the value %s: exit code %d, output %q", c.value, code, stderr)
		}
	}
	s.run("stream browse s --json", exit.OK, `"x-kafka-tombstone": true`, `"other": "true"`)
	s.run("stream browse s", exit.OK, "ROUTING KEY KEY BYTES", "s - 2 m5", "gone - (tombstone)", "empty 0", "typo 0")
}
