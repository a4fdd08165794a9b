package http

import "testing"

func TestRescheduleNeedsAValidTime(t *testing.T) {
	s := startForBatches(t)
	const move = "queues/%2F/rows/messages/move?to=images&dry_run=true&set_header="
	s.runSteps(t, []step{
		publishRow("rows", "1", `"x-run-in":3600000`),
		{"POST", move + "x-run-at=2030-01-31T09:00:00", "", 400, "expected a time with a zone"},
		{"POST", move + "x-run-in=5000", "", 400, "set 'x-run-at' instead"},
		{"POST", move + "x-run-at=2030-01-31T09:00Z", "", 200, `"moved":1`},
	})
	var page struct{ Messages []struct{ ID string } }
	s.decode(t, "GET", "queues/%2F/rows/messages", "", &page)
	edit := "queues/%2F/rows/messages/" + page.Messages[0].ID + "/replay?to=rows"
	s.runSteps(t, []step{{"POST", edit, `{"properties":{"headers":{"x-run-at":"tomorrow"}}}`, 400, "expected a time with a zone"}})
}
