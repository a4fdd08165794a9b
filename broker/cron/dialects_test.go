package cron

import (
	"flag"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	kubernetes "github.com/robfig/cron/v3"
)

var (
	dialectSeed = flag.Uint64("seed", 1, "seed of the generated cron expressions")
	dialectSize = flag.Int("expressions", 3000, "number of generated cron expressions")
)

func generatedExpressions(t *testing.T) []string {
	t.Logf("to reproduce: go test ./broker/cron -run %s -seed %d -expressions %d", t.Name(), *dialectSeed, *dialectSize)
	g := grammar{rand.New(rand.NewPCG(*dialectSeed, 0))}
	distinct := map[string]bool{}
	for len(distinct) < *dialectSize {
		distinct[g.expression()] = true
	}
	return slices.Sorted(maps.Keys(distinct))
}

// nextFunc returns the first run after a time.
type nextFunc func(after time.Time) time.Time

// sameRuns compares the first 30 runs, and then the first run on each of 70 days that have one.
func sameRuns(a, b nextFunc) bool {
	after := time.Date(2027, 12, 20, 22, 0, 0, 0, time.UTC)
	for i := 0; i < 100 && after.Year() < 2040; i++ {
		run := a(after)
		if !run.Equal(b(after)) {
			return false
		}
		if run.IsZero() {
			break
		}
		after = run
		if i >= 30 {
			after = run.Truncate(24 * time.Hour).Add(24*time.Hour - time.Second)
		}
	}
	return true
}

func runsOf(p *Plan) nextFunc {
	return func(after time.Time) time.Time { return p.Next(after, after) }
}

// documentedClass is a row of the table of differences from Kubernetes in the guide.
type documentedClass struct {
	name    string
	pattern *regexp.Regexp // of the error for a refusal, and of the expression for an extension
}

var (
	refusalClasses = []documentedClass{
		{"Long steps", regexp.MustCompile(`step exceeds`)},
		{"No matching date", regexp.MustCompile(`no date matches`)},
		{"Misplaced question marks", regexp.MustCompile(`\?.*the (minute|hour|month) \(.* is not valid;`)},
		{"Intervals", regexp.MustCompile(`whole number of seconds`)},
		{"Time zone prefixes", regexp.MustCompile(`separate setting`)},
	}
	extensionClasses = []documentedClass{
		{"Days relative to the month", regexp.MustCompile(`#|L\b|W\b`)},
		{"Sunday at the end of the week", regexp.MustCompile(`[ ,-](7|sun)(,\S*|/\S*)?$`)},
		{"Capital letters in shorthands", regexp.MustCompile(`^@[A-Z]`)},
	}
)

func classOf(text string, classes []documentedClass) string {
	for _, c := range classes {
		if c.pattern.MatchString(text) {
			return c.name
		}
	}
	return ""
}

// compareWithKubernetes returns the class of an expression, or "" for an unexplained difference.
func compareWithKubernetes(expression string) (class string, needsGuide bool) {
	theirs, theirErr := kubernetes.ParseStandard(expression)
	ours, err := Parse(expression, "UTC")
	if err == nil {
		err = ours.CheckNew()
	}
	switch {
	case err != nil && theirErr != nil:
		return "refused by both", false
	case err != nil:
		return classOf(err.Error(), refusalClasses), true
	case theirErr != nil:
		return classOf(expression, extensionClasses), true
	case !sameRuns(runsOf(ours), theirs.Next):
		return "", false // Not even a warning excuses other run times.
	case len(ours.Warnings()) > 0:
		return "same runs, with a warning", false
	}
	return "same runs", false
}

func readGuide(t *testing.T) string {
	t.Helper()
	guide, err := os.ReadFile("../../docs/schedules.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(guide)
}

// TestAgainstKubernetes compares this package with the parser of Kubernetes' CronJobs. With -v, it
// prints the size of each class.
func TestAgainstKubernetes(t *testing.T) {
	guide := readGuide(t)
	counts := map[string]int{}
	for _, expression := range generatedExpressions(t) {
		class, needsGuide := compareWithKubernetes(expression)
		counts[class]++
		switch {
		case class == "":
			t.Errorf("%q differs from Kubernetes in an unknown way", expression)
		case needsGuide && counts[class] == 1 && !strings.Contains(guide, "\n| "+class+" |"):
			t.Errorf("the guide does not list the difference %q, as in %q", class, expression)
		}
	}
	for _, class := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%5d %s", counts[class], class)
	}
}

// TestClockChangesDifferFromKubernetes checks the one class of differences that UTC does not show.
func TestClockChangesDifferFromKubernetes(t *testing.T) {
	if !strings.Contains(readGuide(t), "\n| Clock changes |") {
		t.Error("the guide does not list the difference")
	}
	ours := mustParse(t, "30 2 * * *", "Europe/Berlin")
	theirs, err := kubernetes.ParseStandard("30 2 * * *")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ after, ours, theirs string }{
		{"2021-03-27T12:00:00Z", "2021-03-28T03:00:00+02:00", "2021-03-29T02:30:00+02:00"},
		{"2021-10-31T02:30:00+02:00", "2021-11-01T02:30:00+01:00", "2021-10-31T02:30:00+01:00"},
	} {
		after := at(t, c.after).In(ours.Zone())
		if got := ours.Next(after, after); !got.Equal(at(t, c.ours)) {
			t.Errorf("our run after %s = %v, want %s", c.after, got, c.ours)
		}
		if got := theirs.Next(after); !got.Equal(at(t, c.theirs)) {
			t.Errorf("Kubernetes' run after %s = %v, want %s", c.after, got, c.theirs)
		}
	}
}

// dayFieldsOnly returns a function for the runs of an expression in which one day field is "*".
func dayFieldsOnly(t *testing.T, fields []string, ofMonth, ofWeek string) nextFunc {
	t.Helper()
	matcher, err := compile([]string{fields[0], fields[1], ofMonth, fields[3], withSundayAsZero(ofWeek)})
	if err != nil {
		t.Fatal(err)
	}
	return (&Plan{fields: matcher}).nextOnWall
}

// combinedRuns returns the runs on the days that match both day fields, or either of them.
func combinedRuns(t *testing.T, fields []string, needsBoth bool) nextFunc {
	byDate := dayFieldsOnly(t, fields, fields[dayOfMonthField], "*")
	byWeekday := dayFieldsOnly(t, fields, "*", fields[dayOfWeekField])
	return func(after time.Time) time.Time {
		for after.Year() < 2080 {
			a, b := byDate(after), byWeekday(after)
			if a.After(b) {
				a, b = b, a
			}
			switch {
			case a.IsZero() && !needsBoth:
				return b
			case a.IsZero() || a.Equal(b) || !needsBoth:
				return a
			}
			after = b.Add(-time.Second)
		}
		return time.Time{}
	}
}

func vixieRuns(t *testing.T, fields []string) nextFunc {
	return combinedRuns(t, fields, strings.ContainsAny(fields[dayOfMonthField][:1]+fields[dayOfWeekField][:1], "*?"))
}

// earlierRuns returns the runs in version 0.4.
func earlierRuns(t *testing.T, fields []string) nextFunc {
	return dayFieldsOnly(t, fields, fields[dayOfMonthField], fields[dayOfWeekField])
}

var weekdayDigit = regexp.MustCompile(`(^|[,-])[0-9]`)

// quartzRuns returns the runs if each weekday number is one lower. It returns nil if that is not
// a valid expression.
func quartzRuns(fields []string) nextFunc {
	fields = slices.Clone(fields)
	fields[dayOfWeekField] = weekdayDigit.ReplaceAllStringFunc(fields[dayOfWeekField], func(text string) string {
		last := len(text) - 1
		return text[:last] + strconv.Itoa(int(text[last]-'0')-1)
	})
	p, err := Parse(strings.Join(fields, " "), "UTC")
	if err != nil {
		return nil
	}
	return runsOf(p)
}

// TestWarningsAgainstOtherReadings checks that an expression has a warning if version 0.4, Vixie
// cron or Quartz reads it differently, and that each spelling has the runs that it promises.
func TestWarningsAgainstOtherReadings(t *testing.T) {
	for _, expression := range generatedExpressions(t) {
		p, err := Parse(expression, "UTC")
		if err != nil || p.interval != 0 {
			continue
		}
		fields, warnings := p.written, p.Warnings()
		expectWarning := func(other nextFunc, words ...string) {
			warned := slices.ContainsFunc(warnings, func(w Warning) bool {
				return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(w.Text, word) })
			})
			if !warned && other != nil && !sameRuns(runsOf(p), other) {
				t.Errorf("%q has no warning that mentions one of %q", expression, words)
			}
		}
		expectWarning(earlierRuns(t, fields), "before 0.5.0")
		expectWarning(vixieRuns(t, fields), "Vixie", "no date matches")
		if fields[dayOfMonthField] == "?" || strings.Contains(fields[dayOfWeekField], "#") {
			expectWarning(quartzRuns(fields), "Quartz")
		}
		for _, w := range warnings {
			checkSpellings(t, p, w)
		}
	}
}

func checkSpellings(t *testing.T, p *Plan, w Warning) {
	t.Helper()
	if len(w.Spellings) == 0 {
		t.Errorf("no spelling in: %s", w)
	}
	meanings := []nextFunc{runsOf(p), combinedRuns(t, p.written, true)}
	switch {
	case w.Code == Corrected:
		meanings[1] = earlierRuns(t, p.written)
	case strings.Contains(w.Text, "Vixie"):
		meanings[1] = vixieRuns(t, p.written)
	case strings.Contains(w.Text, "Quartz"):
		meanings[1] = quartzRuns(p.written)
	}
	for i, s := range w.Spellings {
		spelled := mustParse(t, s.Expression, "UTC")
		if again := spelled.Warnings(); len(again) > 0 {
			t.Errorf("the spelling %q has the warnings %v", s.Expression, again)
		}
		if meanings[i] == nil || !sameRuns(runsOf(spelled), meanings[i]) {
			t.Errorf("%q has other runs than promised in: %s", s.Expression, w)
		}
	}
}
