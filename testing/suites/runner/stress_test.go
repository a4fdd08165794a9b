package main

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/suites"
)

func TestChangedTests(t *testing.T) {
	for _, change := range []struct{ file, from, to, want string }{
		{"a/a_test.go", "func TestFirst", "// A comment.\nfunc TestFirst", ""},
		{"a/a_test.go", `"os"`, `"os"; _ "io"`, ""},
		{"a/a_test.go", "a quiet remark", "a remark", "TestFirst"},
		{"a/a_test.go", "FAULTS", "BUGS", "TestPaused TestFirst TestSecond"},
		{"b/b_test.go", "TestPaused", "TestNew", "TestNew TestFirst TestSecond"},
	} {
		c := newCheckout(t)
		c.write(change.file, strings.Replace(sampleTests, change.from, change.to, 1))
		c.write("a/fixture_test.go", "package a\n")
		tests, err := c.testsToStress("HEAD", "")
		c.check(err)
		c.wantOutput("a/fixture_test.go has changed, but has no tests")
		var names []string
		for _, test := range tests {
			names = append(names, test.Name)
		}
		if got := strings.Join(names, " "); got != change.want {
			t.Errorf("after replacing %q, the changed tests are %q, want %q", change.from, got, change.want)
		}
	}
}

func TestStressRepeatsEachTestInOneSuite(t *testing.T) {
	c := newCheckout(t)
	c.next("fail")
	tests, err := c.testsToStress("HEAD", "First|Second")
	c.check(err)
	s := sampleSuite(suites.GoTest{Packages: "..."})
	s.Commands = []string{"false"}
	c.wantError(c.stress([]suites.Suite{s, s}, tests, 3), "failed suites: sample")
	c.wantOutput("\n3 passed, 3 failed, 0 skipped\n")
}

func TestStressRefusesToRunNothing(t *testing.T) {
	c := newCheckout(t)
	_, err := c.testsToStress("HEAD", "Third")
	c.wantError(err, "no test matches")
	_, err = c.testsToStress("mian", "")
	c.wantError(err, "mian")
	c.wantError(c.stress(nil, nil, 0), "at least 1")
	c.wantError(c.stress(nil, []suites.Test{{Name: "TestFirst"}}, 1), "no suite runs TestFirst")
	c.check(c.stress(nil, nil, 1))
	c.wantOutput("No test has changed")
}
