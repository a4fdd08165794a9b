package conformance

import (
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
)

var (
	tapLine = regexp.MustCompile(`^(ok|not ok)\b\s*\d*\s*-?\s*(.*?)\s*(?:# (?i:SKIP)\S*\s*(.*))?$`)
	tapPlan = regexp.MustCompile(`^1\.\.(\d+)`)
)

// endOfProgram names the failed outcome that stands for the tests that a program never reached.
const endOfProgram = "(end of the program)"

// ParseTAP parses output in the Test Anything Protocol. Lines between two tests belong to the
// earlier one. If the plan is missing or does not match the number of tests, the program has died,
// which is reported as an additional failed test.
func ParseTAP(output string) []Outcome {
	var all []Outcome
	var between strings.Builder
	planned := -1
	flush := func() {
		if len(all) > 0 && all[len(all)-1].Status != Skipped {
			all[len(all)-1].Text = between.String()
			between.Reset()
		}
	}
	for line := range strings.Lines(output) {
		line = strings.TrimRight(line, "\r\n")
		if m := tapPlan.FindStringSubmatch(line); m != nil {
			planned, _ = strconv.Atoi(m[1])
			continue
		}
		m := tapLine.FindStringSubmatch(line)
		if m == nil {
			between.WriteString(line + "\n")
			continue
		}
		flush()
		all = append(all, tapOutcome(line, m))
	}
	last := tail(between.String(), 60)
	flush()
	if planned != len(all) {
		text := "planned " + strconv.Itoa(planned) + " tests, reported " + strconv.Itoa(len(all))
		if len(all) > 0 {
			text += ", the last one " + strconv.Quote(all[len(all)-1].Name)
		}
		all = append(all, Outcome{endOfProgram, Failed, text + "; at the end:\n" + last})
	}
	return all
}

func tapOutcome(line string, m []string) Outcome {
	o := Outcome{Name: m[2]}
	switch {
	case strings.Contains(strings.ToLower(line), "# skip"):
		o.Status, o.Text = Skipped, m[3]
	case m[1] == "not ok":
		o.Status = Failed
	}
	return o
}

// ParseGoTest parses the output of "go tool test2json". If levels is 1, each top-level test or
// example is an outcome. If it is 2, a test with subtests is replaced by them. An outcome includes
// the output of deeper subtests. A test without a result counts as failed, because the program died
// during it. A missing final PASS or FAIL is reported as an additional failed test.
func ParseGoTest(output string, levels int) []Outcome {
	type event struct{ Action, Test, Output string }
	var order []string
	var printed strings.Builder
	finished := false
	text, status, parent := map[string]string{}, map[string]Status{}, map[string]bool{}
	for line := range strings.Lines(output) {
		var e event
		if json.Unmarshal([]byte(line), &e) != nil {
			continue
		}
		printed.WriteString(e.Output)
		if e.Test == "" {
			finished = finished || e.Output == "PASS\n" || e.Output == "FAIL\n"
			continue
		}
		path := strings.Split(e.Test, "/")
		below := len(path) > levels
		name := strings.Join(path[:min(len(path), levels)], "/")
		if _, ok := status[name]; !ok {
			order, status[name] = append(order, name), Failed
			parent[strings.Join(path[:min(len(path), levels)-1], "/")] = true
		}
		text[name] += e.Output
		switch {
		case below:
		case e.Action == "pass":
			status[name] = Passed
		case e.Action == "skip":
			status[name] = Skipped
		}
	}
	var all []Outcome
	for _, name := range order {
		if !parent[name] {
			all = append(all, Outcome{name, status[name], tail(text[name], 60)})
		}
	}
	if !finished {
		all = append(all, Outcome{endOfProgram, Failed, "the tests did not finish; at the end:\n" + tail(printed.String(), 60)})
	}
	return all
}

// tail returns the last lines of a text.
func tail(text string, lines int) string {
	all := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
