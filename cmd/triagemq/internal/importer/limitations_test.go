package importer_test

import (
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestImportSaysFirstWhatItCannotCopy(t *testing.T) {
	s := newImportFixture(t)
	for _, topic := range []string{"clicks", "empty"} {
		code, stderr := runAt(t, s.from, &strings.Builder{}, "stream", "add", topic, "--partitions", "3")
		if code != exit.OK {
			t.Fatal(stderr)
		}
	}
	s.fill("clicks", nil, numbered(7)...)
	s.declare("jobs", nil, nil)
	s.fill("jobs", nil, "now")
	s.fill("jobs", amqp.Table{"x-run-in": 3_600_000}, "later")

	const (
		topic   = "queue clicks / 7 it is a topic with several partitions"
		delayed = "queue jobs / 1 they are waiting for a retry or for their due time"
		hint    = "docs/operations/several-clusters.md"
	)
	s.run("--dry-run", exit.Unhealthy, topic, delayed, hint, "would move 1 message")
	output := s.run("", exit.Unhealthy, "Moved 1 message")
	// The fixture puts standard error, which has the warning, after the final report.
	report, warning, _ := strings.Cut(output, "This import cannot copy")
	for _, want := range []string{topic, delayed} {
		if !strings.Contains(warning, want) || !strings.Contains(report, want) {
			t.Errorf("the warning and the final report must both have %q: %s", want, output)
		}
	}
	if !strings.Contains(warning, hint) || strings.Contains(output, "queue empty") {
		t.Errorf("want the hint, and nothing about the empty topic: %s", output)
	}
	s.expect(s.target, "jobs", "now")
}
