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

	"github.com/triagemq/triagemq/testing/seeds"
)

var (
	dialectSeed = flag.Uint64("seed", 1, "seed of the generated cron expressions")
	dialectSize = flag.Int("expressions", 3000, "number of generated cron expressions")
)

func generatedExpressions(t *testing.T) []string {
	g := grammar{rand.New(rand.NewPCG(seeds.First(t, *dialectSeed, "seed"), 0))}
	distinct := map[string]bool{}
	for len(distinct) < *dialectSize {
		distinct[g.expression()] = true
	}
	return slices.Sorted(maps.Keys(distinct))
}

// nextFunc returns the first run after a time.
type nextFunc func(after time.Time) time.Time

// sampleRuns returns the first 30 runs, and then the first run on each of 70 days that have one.
func sampleRuns(next nextFunc) (runs []time.Time) {
	after := time.Date(2027, 12, 20, 22, 0, 0, 0, time.UTC)
	for len(runs) < 100 && after.Year() < 2040 {
		run := next(after)
		if run.IsZero() {
			break
		}
		runs = append(runs, run)
		after = run
		if len(runs) > 30 {
			after = run.Truncate(24 * time.Hour).Add(24*time.Hour - time.Second)
		}
	}
	return runs
}

func hasRuns(next nextFunc, sample []time.Time) bool {
	return slices.EqualFunc(sampleRuns(next), sample, time.Time.Equal)
}

func sameRuns(a, b nextFunc) bool { return hasRuns(a, sampleRuns(b)) }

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
	guide, err := os.ReadFile("../../docs/reference/schedules.md")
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

// otherReadings computes the runs that other dialects give to the fields of an expression. They
// differ only in their dates, so they share the slow search for the times of day.
type otherReadings struct {
	t      *testing.T
	fields []string
	clock  nextFunc                        // the runs if every day matches
	waits  map[time.Duration]time.Duration // the time until the clock's next run, by time of day
}

func otherReadingsOf(t *testing.T, fields []string) *otherReadings {
	clock := libraryRuns(t, fields[0], fields[hourField], "*", "*", "*")
	return &otherReadings{t, fields, clock, map[time.Duration]time.Duration{}}
}

func libraryRuns(t *testing.T, fields ...string) nextFunc {
	t.Helper()
	matcher, err := compile(fields)
	if err != nil {
		t.Fatal(err)
	}
	return (&Plan{fields: matcher}).nextOnWall
}

func (o *otherReadings) nextOnAnyDay(after time.Time) time.Time {
	timeOfDay := after.Sub(after.Truncate(24 * time.Hour))
	if o.waits[timeOfDay] == 0 {
		o.waits[timeOfDay] = o.clock(after).Sub(after)
	}
	return after.Add(o.waits[timeOfDay])
}

// dates returns the midnights of the days that the library selects with the given day fields.
func (o *otherReadings) dates(ofMonth, ofWeek string) nextFunc {
	next := libraryRuns(o.t, "0", "0", ofMonth, o.fields[monthField], withSundayAsZero(ofWeek))
	var lastAfter, lastDate time.Time
	return func(after time.Time) time.Time {
		if after.Before(lastAfter) || !after.Before(lastDate) {
			lastAfter, lastDate = after, next(after)
		}
		return lastDate
	}
}

// runsOn returns the runs at the expression's times of day on the given dates.
func (o *otherReadings) runsOn(dates nextFunc) nextFunc {
	return func(after time.Time) time.Time {
		run := o.nextOnAnyDay(after)
		date := dates(run.Truncate(24 * time.Hour).Add(-time.Second))
		switch {
		case date.IsZero():
			return date
		case date.After(run):
			return o.nextOnAnyDay(date.Add(-time.Second))
		}
		return run
	}
}

// combined returns the runs on the days that match both day fields, or either of them.
func (o *otherReadings) combined(needsBoth bool) nextFunc {
	byDate := o.dates(o.fields[dayOfMonthField], "*")
	byWeekday := o.dates("*", o.fields[dayOfWeekField])
	return o.runsOn(func(after time.Time) time.Time {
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
	})
}

func (o *otherReadings) vixie() nextFunc {
	return o.combined(strings.ContainsAny(o.fields[dayOfMonthField][:1]+o.fields[dayOfWeekField][:1], "*?"))
}

// earlier returns the runs in version 0.4.
func (o *otherReadings) earlier() nextFunc {
	return o.runsOn(o.dates(o.fields[dayOfMonthField], o.fields[dayOfWeekField]))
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
		runs, others := sampleRuns(runsOf(p)), otherReadingsOf(t, fields)
		expectWarning := func(other nextFunc, words ...string) {
			warned := slices.ContainsFunc(warnings, func(w Warning) bool {
				return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(w.Text, word) })
			})
			if !warned && other != nil && !hasRuns(other, runs) {
				t.Errorf("%q has no warning that mentions one of %q", expression, words)
			}
		}
		expectWarning(others.earlier(), "before 0.5.0")
		expectWarning(others.vixie(), "Vixie", "no date matches")
		if fields[dayOfMonthField] == "?" || strings.Contains(fields[dayOfWeekField], "#") {
			expectWarning(quartzRuns(fields), "Quartz")
		}
		for _, w := range warnings {
			checkSpellings(t, w, runs, others)
		}
	}
}

// checkSpellings checks a warning about an expression that has the given sample of runs.
func checkSpellings(t *testing.T, w Warning, runs []time.Time, others *otherReadings) {
	t.Helper()
	if len(w.Spellings) == 0 {
		t.Errorf("no spelling in: %s", w)
	}
	var other nextFunc
	switch {
	case w.Code == Corrected:
		other = others.earlier()
	case strings.Contains(w.Text, "Vixie"):
		other = others.vixie()
	case strings.Contains(w.Text, "Quartz"):
		other = quartzRuns(others.fields)
	default:
		other = others.combined(true)
	}
	for i, s := range w.Spellings {
		spelled := mustParse(t, s.Expression, "UTC")
		if again := spelled.Warnings(); len(again) > 0 {
			t.Errorf("the spelling %q has the warnings %v", s.Expression, again)
		}
		promised := runs
		if i > 0 {
			if other == nil {
				t.Fatalf("%q spells a meaning that is not valid in: %s", s.Expression, w)
			}
			promised = sampleRuns(other)
		}
		if !hasRuns(runsOf(spelled), promised) {
			t.Errorf("%q has other runs than promised in: %s", s.Expression, w)
		}
	}
}
