package cron

import (
	"strings"
	"testing"
)

func TestStepOfOneIsAWildcard(t *testing.T) {
	for expression, plain := range map[string]string{
		"0 0 1 * */1":      "0 0 1 * *",
		"0 0 1 * ?/1":      "0 0 1 * *",
		"0 0 1 * */01":     "0 0 1 * *",
		"0 0 1 * */1,5":    "0 0 1 * *",
		"0 0 1 * *,5":      "0 0 1 * *",
		"0 0 L * */1":      "0 0 L * *",
		"0 0 */2 * */1":    "0 0 1-31/2 * *",
		"0 9 */1 * mon":    "0 9 * * mon",
		"0 9 5,*/1 * mon":  "0 9 * * mon",
		"0 9 */1 * friL":   "0 9 * * friL",
		"0 9 */1 * */1":    "0 9 * * *",
		"0 9 */10 * mon":   "0 9 1,11,21,31 * mon",
		"0 9 1-31 * mon":   "0 9 * * *", // A range restricts, in Vixie cron and in Kubernetes.
		"0 9 1-31/1 * mon": "0 9 * * *",
		"0 9 1/1 * mon":    "0 9 * * *",
		"0 9 1 * 0/1":      "0 9 * * *",
		"0 9 1 * 0-6":      "0 9 * * *",
		"0 0 30 2 */1":     "0 0 * 2 *", // As "0 0 30 2 *", a stored schedule would become invalid.
	} {
		if !sameRuns(mustParse(t, expression, "UTC").nextOnWall, mustParse(t, plain, "UTC").nextOnWall) {
			t.Errorf("%q does not run like %q", expression, plain)
		}
	}
}

func TestWarnings(t *testing.T) {
	const (
		quartz = "With Quartz's weekday numbers, in which Sunday is 1, it would run "
		vixie  = `In Vixie cron, both day fields must match if one of them begins with "*". `
		full   = `One day field lists every day, so the other has no effect. ` +
			`Only "*" leaves the choice to the other field. `
		noSpelling = "No expression has that meaning here, so a worker would have to check the date. "
	)
	for _, c := range []struct {
		expression, code, want string
		refused                bool
	}{
		{"0 0 1 * */1", Corrected, `runs on day 1 of the month. Versions before 0.5.0 run it every day, because ` +
			`they do not read "*/1" as "*". To run on day 1 of the month, write "0 0 1 * *". ` +
			`To run every day, write "0 0 * * *".`, false},
		{"0 9 ? * 1", Ambiguous, `runs every Monday. ` + quartz + `every Sunday. ` +
			`To run every Monday, write "0 9 * * mon". To run every Sunday, write "0 9 * * sun".`, false},
		{"0 9 ? * 2-6", Ambiguous, `runs every Tuesday to Saturday. ` + quartz + `every Monday to Friday. ` +
			`To run every Tuesday to Saturday, write "0 9 * * tue-sat". ` +
			`To run every Monday to Friday, write "0 9 * * mon-fri".`, false},
		{"0 9 ? * 1,7", Ambiguous, `To run every Sunday and Monday, write "0 9 * * sun,mon". ` +
			`To run every Sunday and Saturday, write "0 9 * * sun,sat".`, false},
		{"0 9 ? * 1-6,sun", Ambiguous, quartz + `every Sunday to Friday. To run every day, write "0 9 * * *". ` +
			`To run every Sunday to Friday, write "0 9 * * sun-fri".`, false},
		{"0 9 ? * 1-6,sat", Ambiguous, quartz + `every day. To run every Monday to Saturday, write "0 9 * * mon-sat". ` +
			`To run every day, write "0 9 * * *".`, false},
		{"0 9 ? * 2#1", Ambiguous, `To run on the first Tuesday of the month, write "0 9 * * tue#1". ` +
			`To run on the first Monday of the month, write "0 9 * * mon#1".`, true},
		{"0 9 ? * 6L", Ambiguous, `To run on the last Saturday of the month, write "0 9 * * satL". ` +
			`To run on the last Friday of the month, write "0 9 * * friL".`, true},
		{"0 9 * * 7#3", Ambiguous, `To run on the third Sunday of the month, write "0 9 * * sun#3". ` +
			`To run on the third Saturday of the month, write "0 9 * * sat#3".`, false},
		{"0 0 1-7 * */7", Ambiguous, vixie + `To run on days 1 to 7 of the month and also every Sunday, write ` +
			`"0 0 1-7 * sun". To run on the first Sunday of the month, write "0 0 * * sun#1".`, false},
		{"0 0 8-14,22-28 * */7", Ambiguous,
			`To run on the second Sunday and the fourth Sunday of the month, write "0 0 * * sun#2,sun#4".`, false},
		{"0 0 */2 * mon", Ambiguous, vixie + noSpelling + `To run on days 1, 3, 5 and so on to 31 of the month ` +
			`and also every Monday, write "0 0 1-31/2 * mon".`, false},
		{"0 0 1,L,L-2,LW,15W * */3", Ambiguous, `To run on day 1, the last day, the last day but 2, the last ` +
			`working day and the working day nearest to day 15 of the month and also every Sunday, Wednesday and ` +
			`Saturday, write "0 0 1,L,L-2,LW,15W * sun,wed,sat".`, false},
		{"0 0 1,3,5,7,9,20 * */7", Ambiguous,
			`To run on days 1, 3, 5, 7, 9 and 20 of the month and also every Sunday, write "0 0 1,3,5,7,9,20 * sun".`, false},
		{"0 0 5,* * mon", Ambiguous, `unless a day field begins with "*". ` +
			`To run every Monday, write "0 0 * * mon". To run every day, write "0 0 * * *".`, false},
		{"0 0 1,15 * 0-6", Ambiguous, full + `To run every day, write "0 0 * * *". ` +
			`To run on days 1 and 15 of the month, write "0 0 1,15 * *".`, false},
		{"0 0 1-31 * mon", Ambiguous, full + `To run every day, write "0 0 * * *". ` +
			`To run every Monday, write "0 0 * * mon".`, false},
		{"0 0 30 2 */1", Ambiguous, `no date matches it. ` +
			`To run every day in the given months, write "0 0 * 2 *".`, true},
		{"0 0 30 2 0-6", Ambiguous, full + `To run every day in the given months, write "0 0 * 2 *".`, false},
	} {
		p := mustParse(t, c.expression, "UTC")
		warnings := p.Warnings()
		if len(warnings) != 1 {
			t.Errorf("warnings for %q = %v, want one", c.expression, warnings)
			continue
		}
		if got := warnings[0].Code; got != c.code {
			t.Errorf("code for %q = %s, want %s", c.expression, got, c.code)
		}
		if got := warnings[0].String(); !strings.HasSuffix(got, c.want) {
			t.Errorf("warning for %q = %s\nwant it to end with %s", c.expression, got, c.want)
		}
		if err := p.CheckNew(); (err != nil) != c.refused {
			t.Errorf("CheckNew() of %q = %v, want a refusal: %v", c.expression, err, c.refused)
		}
	}
}

func TestClearExpressionsHaveNoWarning(t *testing.T) {
	for _, expression := range []string{
		"@every 1h", "@weekly", "*/1 */1 */1 */1 */1", "0 0 */1 * *", "0 0 * * */1", "0 0 */2 * *", "0 0 * * */2",
		"0 9 * * 1-5", "0 9 1,15 * 5", "0 9 *,5 * mon", "0 9 1-31 * *", "0 9 1-31 * 0-6", "0 9 1/1 * ?", "0 9 L * 2",
		"0 9 ? * mon-fri", "0 9 ? * mon#1", "0 9 ? * friL", "0 9 ? * L", "0 9 ? * */2", "0 9 ? * 1-7",
		"0 9 ? * 0", "0 9 ? * 0-4", "0 9 ? * 0#1", // Quartz has no weekday 0.
		"0 9 ? * mon-1", // In Quartz, this range would run backward.
	} {
		if warnings := mustParse(t, expression, "UTC").Warnings(); len(warnings) > 0 {
			t.Errorf("warnings for %q = %v, want none", expression, warnings)
		}
	}
}

func TestSpellingsFitTheLengthLimit(t *testing.T) {
	expression := strings.Repeat("0,", 120) + "0 0 1 * */2"
	warnings := mustParse(t, expression, "UTC").Warnings()
	if len(warnings) != 1 {
		t.Fatalf("warnings = %v, want one", warnings)
	}
	if got := warnings[0].Spellings; len(got) > 0 {
		t.Errorf("spellings = %v, want none, because they are too long", got)
	}
}
