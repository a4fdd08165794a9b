package cli

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func TestMoveWithHeaderChanges(t *testing.T) {
	runSteps(t,
		step{"publish a --header locale=xx --header debug=1", exit.OK, ""},
		step{"message move a --to b --set-header locale", exit.Usage, "expected NAME=VALUE"},
		step{"message move a --to b --set-header x-moved=1", exit.Refused, "the broker maintains this header"},
		step{"message move a --to b --set-header locale=en --remove-header debug --dry-run", exit.OK,
			"Dry run: 1 message matches (1 to b). Would set the header locale=en and remove the header debug."},
		step{"message move a --to b --set-header locale=en --remove-header debug", exit.OK, "Moved 1 message. To undo:"},
		step{"message delete b --header locale=en --dry-run", exit.OK, "1 message matches"},
		step{"message delete b --header debug=1 --dry-run", exit.OK, "0 messages match"},
		step{"message delete b --died-in nowhere", exit.Refused, "nowhere"},
		step{"message moves", exit.OK, "move a to b and set the header locale=en and remove the header debug"},
	)
}

func TestMoveWarnsOfJobsThatRunEarly(t *testing.T) {
	const warning = "scheduled job ready at once, ahead of the due time."
	runSteps(t,
		step{"queue add wait --message-ttl 1h --dead-letter-exchange= --dead-letter-routing-key a", exit.OK, ""},
		step{"publish wait", exit.OK, ""},
		step{"publish wait", exit.OK, ""},
		step{"message move wait --to b --dry-run", exit.OK, "Warning: This move makes 2 scheduled jobs ready at once"},
		step{"message move wait --to b --limit 1", exit.OK, "makes up to 1 " + warning},
		step{"message move wait --to b", exit.OK, "makes 1 " + warning},
	)
}

func TestUndoOfSeveralOperations(t *testing.T) {
	b, _ := brokerWith(t, "a", "b")
	run := func(wantCode int, line string) string {
		t.Helper()
		var out strings.Builder
		code, stderr := runAt(t, b, strings.NewReader("1\n2\n3\n"), &out, strings.Fields(line)...)
		if code != wantCode {
			t.Fatalf("%s: exit code %d, want %d; stderr: %s", line, code, wantCode, stderr)
		}
		return out.String() + stderr
	}
	run(exit.OK, "publish a")
	undo := "message undo"
	for _, limit := range []string{"1", "2"} {
		words := strings.Fields(run(exit.OK, "message move a --to b --limit "+limit))
		undo += " " + words[len(words)-1]
	}
	run(exit.OK, "consume b --count 1")
	for _, s := range []step{
		{undo + " --dry-run", exit.OK, "Dry run: 2 messages would be returned.\n1 message was already processed.\n"},
		{undo, exit.OK, "Returned 2 messages.\n1 message was already processed.\n"},
		{undo, exit.Refused, "nothing to undo: 1 message was already processed. 2 messages were moved back by an earlier undo"},
	} {
		if got := run(s.code, s.line); !strings.Contains(got, s.want) {
			t.Errorf("%s printed %q, want %q", s.line, got, s.want)
		}
	}
}

func TestFailedMessagesAreNotReportedAsReturned(t *testing.T) {
	for _, c := range []struct {
		outcome schema.UndoOutcome
		moved   int
		want    string
	}{
		{schema.UndoOutcome{FailedAgain: 8}, 0, "Nothing to undo.\n8 messages failed again, and stay where they are.\n"},
		{schema.UndoOutcome{FailedAgain: 1}, 1,
			"1 message failed again, and was moved back with the new failure history.\n"},
		{schema.UndoOutcome{Returned: 2, Unacked: 1}, 2, "Returned 2 messages.\n1 message is with a consumer now.\n"},
	} {
		var got strings.Builder
		if printOutcome(&got, &c.outcome, c.moved, false); got.String() != c.want {
			t.Errorf("%+v is described as %q, want %q", c.outcome, got.String(), c.want)
		}
	}
}
