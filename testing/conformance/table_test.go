package conformance

import "testing"

// TestUpdateTable applies a series of updates to one table. Each step gives the new result, the
// RabbitMQ version and all the expected rows.
func TestUpdateTable(t *testing.T) {
	order := []string{"a", "b"}
	text := "before\n" + tableBegin + "\n" + tableEnd + "\nafter\n"
	steps := []struct {
		row       Row
		reference string
		want      string
	}{
		{Row{Suite: "b", About: "its tests", Version: "1", Verdict: Verdict{Ran: 3, Ours: 2, Theirs: 3}, Deviations: 1}, "4.2.5", "| b | its tests | 1 | 3 of 3 | 2 of 3 |  | [1](../../testing/conformance/deviations/b.txt) |\n"},
		{Row{Suite: "a", About: "ours", Version: "2", Verdict: Verdict{Ran: 4, Ours: 3}, Alone: true}, "4.2.5", "| a | ours | 2 |  | 3 of 4 |  | none |\n| b | its tests | 1 | 3 of 3 | 2 of 3 |  | [1](../../testing/conformance/deviations/b.txt) |\n"},
		{Row{Suite: "a", About: "ours", Version: "2", Verdict: Verdict{Ran: 4, Ours: 4}, Chaos: true}, "4.2.5", "| a | ours | 2 |  | 3 of 4 | 4 of 4 | none |\n| b | its tests | 1 | 3 of 3 | 2 of 3 |  | [1](../../testing/conformance/deviations/b.txt) |\n"},
		{Row{Suite: "a", About: "ours", Version: "2", Verdict: Verdict{Ran: 4, Ours: 3, Theirs: 4}}, "4.3.0", "| a | ours | 2 | 4 of 4 | 3 of 4 | 4 of 4 | none |\n| b | its tests | 1 |  | 2 of 3 |  | [1](../../testing/conformance/deviations/b.txt) |\n"},
	}
	for _, s := range steps {
		var err error
		if text, err = updateTable(text, []Row{s.row}, order, s.reference); err != nil {
			t.Fatal(err)
		}
		if want := "before\n" + tableBegin + "\n" + tableHead(s.reference) + s.want + tableEnd + "\nafter\n"; text != want {
			t.Fatalf("updateTable() =\n%s\nwant\n%s", text, want)
		}
	}
	if _, err := updateTable("no markers", nil, order, ""); err == nil {
		t.Error("updateTable() accepted a text without markers")
	}
}
