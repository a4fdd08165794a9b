package conformance

import (
	"reflect"
	"strings"
	"testing"
)

// TestJudge compares TriageMQ's outcomes (ours) with RabbitMQ's (theirs), and then with no
// reference. The deviations list tests that are expected to fail on TriageMQ.
func TestJudge(t *testing.T) {
	ours := []Outcome{{"a", Passed, ""}, {"b", Failed, "broken"}, {"c", Skipped, "no tool"}, {"d", Failed, ""}, {"e", Failed, ""}, {"f", Passed, ""}, {"g", Skipped, ""}, {"i", Skipped, ""}}
	theirs := []Outcome{{"a", Passed, ""}, {"b", Passed, ""}, {"c", Passed, ""}, {"d", Failed, ""}, {"e", Passed, ""}, {"f", Failed, ""}, {"g", Skipped, ""}, {"h", Passed, ""}, {"i", Failed, ""}}
	deviations, err := parseDeviations("# why\n\ne # a reason\nf # another\ngone # a third\n")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		theirs        []Outcome
		want          Verdict
		wantsFailures string
	}{
		{theirs, Verdict{Ran: 7, Ours: 2, Theirs: 5}, "b c f h gone"},
		{nil, Verdict{Ran: 8, Ours: 2, Theirs: 8}, "b c d f g i gone"},
	} {
		v := Judge(ours, c.theirs, deviations)
		var names []string
		for _, f := range v.Failures {
			names = append(names, f.Name)
		}
		if v.Failures = nil; !reflect.DeepEqual(v, c.want) || strings.Join(names, " ") != c.wantsFailures {
			t.Errorf("Judge() = %+v with failures %v, want %+v with failures [%s]", v, names, c.want, c.wantsFailures)
		}
	}
}

// TestJudgeOfAProgramThatDied checks that a broken suite does not pass merely because it is just as
// broken with RabbitMQ.
func TestJudgeOfAProgramThatDied(t *testing.T) {
	const goTest = `{"Action":"pass","Test":"a"}` + "\n"
	for format, c := range map[string]struct{ died, finished []Outcome }{
		"TAP": {ParseTAP("ok a\n"), ParseTAP("ok a\n1..1\n")},
		"Go":  {ParseGoTest(goTest, 1), ParseGoTest(goTest+`{"Action":"output","Output":"PASS\n"}`, 1)},
	} {
		if failures := Judge(c.died, c.died, nil).Failures; len(failures) != 1 || failures[0].Name != endOfProgram {
			t.Errorf("%s: the failures are %v if both runs died, want only %s", format, failures, endOfProgram)
		}
		if failures := Judge(c.finished, c.died, nil).Failures; len(failures) != 0 {
			t.Errorf("%s: the failures are %v if only RabbitMQ's run died, want none", format, failures)
		}
	}
}

func TestRememberedOutcomes(t *testing.T) {
	c := &Cache{Dir: t.TempDir()}
	if none, err := c.Remembered("a"); none != nil || err != nil {
		t.Fatalf("Remembered() on an empty cache = %v, %v; want nil, nil", none, err)
	}
	want := []Outcome{{"a", Failed, "why"}}
	if err := c.Remember("a", want); err != nil {
		t.Fatal(err)
	}
	if have, err := c.Remembered("a"); !reflect.DeepEqual(have, want) || err != nil {
		t.Fatalf("Remembered() = %v, %v; want %v, nil", have, err, want)
	}
}

func TestDeviationsNeedReasons(t *testing.T) {
	for _, text := range []string{"TestX", "TestX # ", " # reason", "a # b\na # c"} {
		if _, err := parseDeviations(text); err == nil {
			t.Errorf("parseDeviations(%q) succeeded, want an error", text)
		}
	}
}

func TestParseTAP(t *testing.T) {
	all := ParseTAP("starts\nok 1 - first\nok 2 second # SKIP no tool\nnot ok third\n  why\n1..3\n")
	want := []Outcome{{"first", Passed, "starts\n"}, {"second", Skipped, "no tool"}, {"third", Failed, "  why\n"}}
	if !reflect.DeepEqual(all, want) {
		t.Fatalf("ParseTAP() = %+v, want %+v", all, want)
	}
}

func TestParseTAPOfAProgramThatDied(t *testing.T) {
	for _, text := range []string{"", "ok a\npanic\n", "1..2\nok a\npanic\n"} {
		all := ParseTAP(text)
		if last := all[len(all)-1]; last.Status != Failed {
			t.Errorf("ParseTAP(%q) = %+v, want a failure as the last outcome", text, all)
		}
	}
}

func TestParseGoTest(t *testing.T) {
	const output = `{"Action":"run","Test":"TestA"}
{"Action":"output","Test":"TestA/sub/below","Output":"no\n"}
{"Action":"fail","Test":"TestA/sub"}
{"Action":"fail","Test":"TestA"}
not JSON
{"Action":"pass","Test":"TestB"}
{"Action":"skip","Test":"TestC"}
{"Action":"run","Test":"TestD"}
{"Action":"output","Test":"TestD","Output":"panic\n"}
{"Action":"output","Output":"FAIL\n"}
{"Action":"fail"}`
	rest := []Outcome{{"TestB", Passed, ""}, {"TestC", Skipped, ""}, {"TestD", Failed, "panic"}}
	for levels, name := range map[int]string{1: "TestA", 2: "TestA/sub"} {
		if all, want := ParseGoTest(output, levels), append([]Outcome{{name, Failed, "no"}}, rest...); !reflect.DeepEqual(all, want) {
			t.Errorf("ParseGoTest() with %d levels = %+v, want %+v", levels, all, want)
		}
	}
}

func TestParseJUnit(t *testing.T) {
	have, err := ParseJUnit([]byte(`<?xml version="1.0"?><testsuites><testsuite><testcase classname="a.B" name="fine"/><testcase classname="a.B" name="broken"><failure message="m">where</failure></testcase>` +
		`<testcase classname="a.B" name="late"><error message="m">at the end</error></testcase><testcase classname="a.B" name="left"><skipped message="why"/></testcase></testsuite></testsuites>`))
	want := []Outcome{{"a.B.fine", Passed, ""}, {"a.B.broken", Failed, "where"}, {"a.B.late", Failed, "at the end"}, {"a.B.left", Skipped, "why"}}
	if err != nil || !reflect.DeepEqual(have, want) {
		t.Errorf("ParseJUnit() = %v, %v; want %v, nil", have, err, want)
	}
}
