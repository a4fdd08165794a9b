package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// publishLines publishes lines to the queue q, and checks the exit code and the error output.
func (s *streamFixture) publishLines(lines int, timeout string, code int, texts ...string) {
	s.Helper()
	input := strings.NewReader(strings.Repeat("m\n", lines))
	got, stderr := runAt(s.T, s.broker, input, io.Discard, "publish", "q", "--timeout", timeout)
	if got != code {
		s.Errorf("exit code %d, want %d:\n%s", got, code, stderr)
	}
	for _, text := range texts {
		if !strings.Contains(stderr, text) {
			s.Errorf("the error output lacks %q:\n%s", text, stderr)
		}
	}
}

func TestPublishAndCopyAtAStorageQuota(t *testing.T) {
	s := newStreamFixture(t)
	s.run("vhost quota set / max-messages 8", exit.OK)
	s.publishLines(5, "1m", exit.Refused, "quota exceeded: ", "max-messages is 8", "confirmed 2 of ")
	s.run("stream copy s --to q --from first", exit.Refused, "max-messages is 8", "To continue it")
}

// TestBlockedPublishWaitsOnce would take 50 minutes if each message had its own timeout.
func TestBlockedPublishWaitsOnce(t *testing.T) {
	s := newStreamFixture(t)
	s.run("vhost quota set / max-publish-rate 0", exit.OK)
	s.publishLines(1000, "3s", exit.Unknown, "max-publish-rate is 0", "messages 1 to 1000: ", "confirmed 0 of ")
}

func TestStreamCopyWaitsForThePublishRate(t *testing.T) {
	s := newStreamFixture(t)
	s.run("vhost quota set / max-publish-rate 3", exit.OK)
	s.run("stream copy s --to q --from first", exit.OK, "Copied 6 messages")
	s.run("vhost quota set / max-publish-rate 0", exit.OK)
	s.run("stream copy s --to q --from first", exit.Refused, "max-publish-rate is 0", "To continue it")
}
