package suites

import (
	"go/build"
	"slices"
	"strings"
	"testing"
)

func TestSelect(t *testing.T) {
	all := []Suite{{Name: "a", Group: "x"}, {Name: "b", Group: "x"}, {Name: "c", Group: "y"}}
	for _, c := range []struct{ only, skip, want string }{
		{"", "", "abc"},
		{"c a", "", "ac"},
		{"x", "a", "b"},
		{"", "x", "c"},
		{"d", "", `unknown suite or group "d"; the names are a, b, c, x, y`},
		{"", "d", `unknown suite or group "d"; the names are a, b, c, x, y`},
		{"a", "x", "no suite is left after skipping x"},
	} {
		chosen, err := Select(all, strings.Fields(c.only), strings.Fields(c.skip))
		got := ""
		if err != nil {
			got = err.Error()
		}
		for _, s := range chosen {
			got += s.Name
		}
		if got != c.want {
			t.Errorf("Select(%q, %q) = %q, want %q", c.only, c.skip, got, c.want)
		}
	}
}

func TestCovers(t *testing.T) {
	test := Test{Name: "TestOne", Dir: "broker/cron", Path: "suite_test.go"}
	for _, call := range []GoTest{
		{Packages: "..."},
		{Packages: "fsm broker/cron"},
		{Packages: "broker/cron/..."},
		{Packages: "broker/...", Except: "broker", Run: "One", Skip: "Two"},
	} {
		if !call.Covers(test) {
			t.Errorf("%+v does not cover the test", call)
		}
	}
	for _, call := range []GoTest{
		{Packages: "broker"},
		{Packages: "broker/cr/..."},
		{Packages: "...", Module: "client/otel"},
		{Packages: "...", Except: "broker/..."},
		{Packages: "...", Run: "Two"},
		{Packages: "...", Skip: "One"},
		{Packages: "...", Short: true},
		{Packages: "...", Subtests: "first"},
	} {
		if call.Covers(test) {
			t.Errorf("%+v covers the test", call)
		}
	}
}

// TestSuitesAreValid finds the mistakes that would otherwise appear only in a nightly run.
func TestSuitesAreValid(t *testing.T) {
	tests, err := FindTests("../..")
	if err != nil {
		t.Fatal(err)
	}
	linux := build.Default
	linux.GOOS, linux.GOARCH = "linux", "amd64"
	for _, s := range All() {
		if chosen, _ := Select(All(), []string{s.Name}, nil); len(chosen) != 1 {
			t.Errorf("the name %s selects %d suites", s.Name, len(chosen))
		}
		for _, call := range s.Tests {
			if !slices.ContainsFunc(tests, func(test Test) bool { return call.Selects(linux, test) }) {
				t.Errorf("%s selects no test in %s", s.Name, call.Packages)
			}
			if call.Timeout == 0 {
				t.Errorf("%s has no timeout for %s", s.Name, call.Packages)
			}
			if call.Resume != 0 && strings.ContainsAny(call.Packages, " .") {
				t.Errorf("%s cannot resume several packages in one call: %s", s.Name, call.Packages)
			}
		}
	}
}
