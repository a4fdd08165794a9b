package http

import (
	"strings"
	"testing"
)

// pausedSchedule returns the body of a PUT request for a schedule that does not run during a test.
func pausedSchedule(expression string) string {
	return `{"cron":"` + expression + `","routing_key":"q","paused":true}`
}

func TestScheduleWarnings(t *testing.T) {
	const spellings = `"spellings":[{"cron":"0 9 * * mon","meaning":"every Monday"},` +
		`{"cron":"0 9 * * sun","meaning":"every Sunday"}]`
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", schedulePath + "?dry_run=true", pausedSchedule("0 9 ? * 1"), 200, spellings},
		{"PUT", schedulePath, pausedSchedule("0 9 ? * 1"), 201, spellings},
		{"GET", schedulePath, "", 200, `"cron":"0 9 ? * 1"`},
		{"GET", schedulePath, "", 200, `"warnings":[{"code":"ambiguous","text":"\"0 9 ? * 1\" runs every Monday.`},
		{"PUT", schedulePath, pausedSchedule("0 0 1 * */1"), 204, ""},
		{"GET", "schedules", "", 200, `"warnings":[{"code":"corrected"`},
		{"PUT", schedulePath, pausedSchedule("0 0 1 * *"), 204, ""},
		{"GET", "schedules", "", 200, `"warnings":[]`},
	})
	header := s.call("PUT", schedulePath, pausedSchedule("0 9 ? * 1")).Header().Get("Warning")
	if want := `299 - "\"0 9 ? * 1\" runs every Monday.`; !strings.HasPrefix(header, want) {
		t.Errorf("Warning header = %s, want it to begin with %s", header, want)
	}
	if got := s.call("PUT", "schedules/%2F/plain", pausedSchedule("0 9 * * mon")); got.Code != 201 || got.Body.Len() > 0 {
		t.Errorf("PUT of a schedule without warnings = %d %s, want 201 without a body", got.Code, got.Body)
	}
}

// TestQuartzWeekdayIsRefusedOnlyIfNew uses an import to store what an earlier version accepted.
func TestQuartzWeekdayIsRefusedOnlyIfNew(t *testing.T) {
	const (
		advice = `To run on the last Friday of the month, write \"0 9 * * friL\"`
		export = `{"schedules":[{"vhost":"/","name":"s","cron":"0 9 ? * 6L","routing_key":"q","paused":true}]}`
	)
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", schedulePath + "?dry_run=true", pausedSchedule("0 9 ? * 6L"), 400, advice},
		{"PUT", schedulePath, pausedSchedule("0 9 ? * 6L"), 400, advice},
		{"GET", "schedules", "", 200, "[]"},
		{"POST", "definitions?report=true", export, 200, advice},
		{"GET", "definitions", "", 200, `"cron":"0 9 ? * 6L"`},
		{"PUT", schedulePath + "?dry_run=true", pausedSchedule("0 9 ? * 6L"), 200, `"code":"ambiguous"`},
		{"PUT", schedulePath, pausedSchedule("0  9 ? * 6L"), 204, ""},
		{"POST", schedulePath + "/actions", `{"action":"run"}`, 200, `"manual":true`},
		{"PUT", schedulePath, pausedSchedule("0 9 ? * 5L"), 400, "ambiguous cron expression"},
	})
}
