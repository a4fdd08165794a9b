package cli

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestCronWarnings(t *testing.T) {
	const monday = "To run every Monday: --cron '0 9 * * mon'"
	b, _ := brokerWith(t, "a")
	// The schedule is paused, so that the test does not depend on the date.
	add := func(expression string, flags ...string) []string {
		return append([]string{"schedule", "add", "s", "--queue", "a", "--paused", "--cron", expression}, flags...)
	}
	doctor := []string{"doctor", "--json"}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{add("0 9 ? * 2#1"), exit.Refused, `write "0 9 * * mon#1"`},
		{add("0 9 ? * 2", "--dry-run"), exit.OK, monday},
		{add("0 9 ? * 2"), exit.OK, `Warning: "0 9 ? * 2" runs every Tuesday.`},
		{[]string{"schedule", "show", "s"}, exit.OK, "to run it every Monday"},
		{[]string{"schedule", "show", "s"}, exit.OK, "triagemq schedule set s --cron '0 9 * * mon'"},
		{doctor, exit.Unhealthy, "schedule_ambiguous"},
		{doctor, exit.Unhealthy, "triagemq schedule set s --cron '0 9 * * mon'"},
		{add("0 0 1 * */1"), exit.OK, ""},
		{doctor, exit.Unhealthy, "schedule_corrected"},
		{doctor, exit.Unhealthy, "runs on day 1 of the month. Versions before 0.5.0 run it every day"},
		{[]string{"schedule", "set", "s", "--cron", "0 0 1 * *"}, exit.OK, ""},
	} {
		var out strings.Builder
		code, stderr := runAt(t, b, nil, &out, c.args...)
		if code != c.code {
			t.Errorf("%q: exit code %d, want %d", c.args, code, c.code)
		}
		if got := out.String() + stderr; !strings.Contains(got, c.want) {
			t.Errorf("%q: output %q, want %q", c.args, got, c.want)
		}
	}
	var out strings.Builder
	runAt(t, b, nil, &out, doctor...)
	if strings.Contains(out.String(), "schedule_") {
		t.Errorf("doctor still reports the rewritten schedule: %s", &out)
	}
}
