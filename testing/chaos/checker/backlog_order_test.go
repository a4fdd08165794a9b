package checker

import (
	"strings"
	"testing"
)

// orderedTriageScript takes the messages 1 and 3 of key x, and message 2 of key y, through every
// operation. The publish of message 4 is indeterminate. See also triageScript.
const orderedTriageScript = `
	fill 1 group=a ordered=x
	fill 2 group=b ordered=y
	fill 3 group=b ordered=x
	2: fill 4 group=a ordered=x info
	operate retry from=work to=work invoke/-
	2: deliver 1 work
	operate retry from=work to=work -/ok
	found 3 work
	found 2 work
	found 1 work retrying
	census
	operate move from=work to=parked name=m
	operate delete from=parked to=triagemq.deleted group=a name=d
	operate undo name=d
	operate reject from=parked to=failed invoke/-
	deliver 2 parked
	deliver 1 parked
	deliver 3 parked
	operate reject from=parked to=failed -/ok
	operate replay from=failed to=parked name=r
	operate edit from=parked to=parked message=1 name=e
	operate edit from=parked to=parked message=2 name=f
	operate undo name=f
	found 1 parked revision=1
	found 2 parked
	found 3 parked
	found 1 triagemq.deleted
	census
	operate discard from=triagemq.deleted
	operate collect from=parked invoke/-
	3: deliver 1 parked revision=1
	3: deliver 3 parked
	3: deliver 2 parked
	operate collect from=parked -/ok
	census
`

// TestOrderedTriage changes one thing at a time in a valid history, as TestTriage does.
func TestOrderedTriage(t *testing.T) {
	const (
		order, location = "backlog-order", "triage"
		first, second   = "3: deliver 1 parked revision=1\n", "\t3: deliver 3 parked\n"
		edited          = "found 1 parked revision=1"
	)
	for _, c := range []struct {
		about, from, to, checker string
		verdict                  Verdict
		anomaly                  string
	}{
		{"the order is right", "", "", order, Valid, ""},
		{"the locations are right", "", "", location, Valid, ""},
		{"a key starts with its second message", "2: deliver 1 work", "2: deliver 3 work", order, Invalid, Reordered},
		{"a failed message fails again", "2: deliver 1 work", "deliver 1 work\ndeliver 1 work", order, Valid, ""},
		{"a message passes a failed one", "2: deliver 1 work", "deliver 1 work\ndeliver 3 work", order, Invalid, Reordered},
		{"a move swaps two messages", "deliver 1 parked\n\tdeliver 3 parked", "deliver 3 parked\ndeliver 1 parked", order, Invalid, Reordered},
		{"an edit sends a message to the back", first + second, second + first, order, Invalid, Reordered},
		{"an ack is lost", first, first + first, order, Valid, ""},
		{"a key goes back", second, second + first, order, Invalid, Reordered},
		{"an unconfirmed message comes first", first, "deliver 4 parked\n" + first, order, Valid, ""},
		{"no key waits for a retry", " retrying", "", order, Unknown, ""},
		{"an edit has no effect", edited, "found 1 parked", location, Invalid, Corrupt},
		{"the original is delivered", first, "deliver 1 parked\n", location, Invalid, Corrupt},
		{"an edit loses the copy", edited, "", location, Invalid, Lost},
		{"an edit makes two copies", edited, edited + "\n" + edited, location, Invalid, Duplicate},
		{"an undo keeps the edit", "found 2 parked", "found 2 parked revision=1", location, Invalid, Corrupt},
		{"an undo keeps the original deleted", "found 2 parked", "found 2 triagemq.deleted", location, Invalid, Misplaced},
	} {
		if !strings.Contains(orderedTriageScript, c.from) {
			t.Fatalf("%s: the script does not contain %q", c.about, c.from)
		}
		text := strings.Replace(orderedTriageScript, c.from, c.to, 1)
		r := parseScript(t, "ordered-triage work failed parked triagemq.deleted", text, 0).check()[c.checker]
		if r.Verdict != c.verdict {
			t.Errorf("%s: verdict = %s, want %s; %s; %v", c.about, r.Verdict, c.verdict, r.Summary, r.Anomalies)
		} else if c.anomaly != "" && r.Anomalies[0].Kind != c.anomaly {
			t.Errorf("%s: anomalies = %v, want %q first", c.about, r.Anomalies, c.anomaly)
		}
	}
}
