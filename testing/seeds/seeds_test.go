package seeds

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// recorder is a fake testing.TB that records its output. Fatalf does not end it.
type recorder struct {
	testing.TB
	name, log, failure string
}

func (r *recorder) Name() string                      { return r.name }
func (r *recorder) Logf(format string, args ...any)   { r.log += fmt.Sprintf(format, args...) }
func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

// newRecorder sets the two variables, and a command line on which each of the flags is 7.
func newRecorder(t *testing.T, first, count string, flags ...string) *recorder {
	t.Setenv(firstVariable, first)
	t.Setenv(countVariable, count)
	t.Setenv("RAPID_CHECKS", "")
	original := flag.CommandLine
	t.Cleanup(func() { flag.CommandLine = original })
	flag.CommandLine = flag.NewFlagSet("", flag.ContinueOnError)
	for _, name := range flags {
		flag.Int(name, 0, "")
		if err := flag.Set(name, "7"); err != nil {
			t.Fatal(err)
		}
	}
	return &recorder{TB: t, name: "TestAOverSeeds/level_1"}
}

func TestSelection(t *testing.T) {
	for _, c := range []struct {
		first, count string
		flags        []string
		want         []uint64
	}{
		{"", "", nil, []uint64{0, 1}},
		{"", "all", nil, []uint64{0, 1, 2}},
		{"", "", []string{"models", "other"}, []uint64{0, 1, 2}},
		{"", "", []string{"other"}, []uint64{0, 1}},
		{"2147483647", "", nil, []uint64{1<<31 - 1, 1 << 31}},
	} {
		r := newRecorder(t, c.first, c.count, c.flags...)
		if got := slices.Collect(Range(r, Count(r, 2, 3, "models"))); !slices.Equal(got, c.want) || r.failure != "" {
			t.Errorf("%+v: got the seeds %v and the failure %q", c, got, r.failure)
		}
	}
	for range Range(newRecorder(t, "", ""), 2) {
		break // The runtime panics if the iterator goes on.
	}
}

func TestFlagOverridesTheVariable(t *testing.T) {
	r := newRecorder(t, "5", "all", "seed", "test.count", "test.short")
	if got := First(r, 7, "seed"); got != 7 {
		t.Errorf("First() = %d, want 7", got)
	}
	const want = "TRIAGEMQ_TEST_SEED=5 TRIAGEMQ_TEST_SEEDS=all go test -run '^TestAOverSeeds$' -seed=7 -test.short=7"
	if !strings.HasSuffix(r.log, want) {
		t.Errorf("the log is %q, want the command %q", r.log, want)
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct{ first, count, name, want string }{
		{"0", "", "TestAOverSeeds", "positive integer"},
		{"-1", "", "TestAOverSeeds", "positive integer"},
		{"2147483648", "", "TestAOverSeeds", "positive integer"},
		{"", "5", "TestAOverSeeds", `must be "all"`},
		{"", "", "TestA/OverSeeds", "must end in OverSeeds"},
	} {
		r := newRecorder(t, c.first, c.count)
		r.name = c.name
		Range(r, Count(r, 1, 2))
		if !strings.Contains(r.failure, c.want) {
			t.Errorf("%+v: the failure is %q", c, r.failure)
		}
	}
}

func TestLimit(t *testing.T) {
	for name, c := range map[string]struct {
		count, checks string
		flags         []string
		failing, want int
	}{
		"by default":        {want: 2},
		"with all seeds":    {count: "all", want: 5},
		"with the flag":     {flags: []string{"rapid.checks"}, want: 5},
		"with the variable": {checks: "5", want: 5},
		"after a failure":   {failing: 2, want: 5},
	} {
		r, ran := newRecorder(t, "", c.count, c.flags...), 0
		t.Setenv("RAPID_CHECKS", c.checks)
		property := Limit(r, 2, func(number int) {
			ran++
			if number == c.failing {
				panic("rapid ends a failing case with a panic")
			}
		})
		for i := range 5 {
			func() {
				defer func() { _ = recover() }()
				property(i + 1)
			}()
		}
		if ran != c.want {
			t.Errorf("%s, %d cases ran, want %d", name, ran, c.want)
		}
	}
}
