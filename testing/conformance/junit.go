package conformance

import (
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
)

// PyTest runs pytest with the given Python interpreter, and returns the outcomes of its tests.
func (w *World) PyTest(ctx context.Context, dir, python string, args ...string) ([]Outcome, error) {
	report := filepath.Join(w.Dir, "pytest.xml")
	cmd := w.Command(ctx, dir, python, append([]string{"-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "--junitxml=" + report}, args...)...)
	out, failed := cmd.CombinedOutput()
	text, err := os.ReadFile(report)
	// Status 1 means that some tests failed. A higher one means that pytest did not run them all.
	if err != nil || cmd.ProcessState.ExitCode() > 1 {
		return nil, fmt.Errorf("pytest: %v; it ends:\n%s", failed, tail(string(out), 30))
	}
	return ParseJUnit(text)
}

// ParseJUnit parses a report in JUnit's XML format.
func ParseJUnit(report []byte) ([]Outcome, error) {
	type note struct {
		Message string `xml:"message,attr"`
		Text    string `xml:",chardata"`
	}
	var all struct {
		Cases []struct {
			Class   string `xml:"classname,attr"`
			Name    string `xml:"name,attr"`
			Failure *note  `xml:"failure"`
			Error   *note  `xml:"error"`
			Skipped *note  `xml:"skipped"`
		} `xml:"testsuite>testcase"`
	}
	if err := xml.Unmarshal(report, &all); err != nil {
		return nil, err
	}
	var outcomes []Outcome
	for _, c := range all.Cases {
		o := Outcome{Name: c.Class + "." + c.Name}
		switch {
		case c.Failure != nil:
			o.Status, o.Text = Failed, c.Failure.Text
		case c.Error != nil:
			o.Status, o.Text = Failed, c.Error.Text
		case c.Skipped != nil:
			o.Status, o.Text = Skipped, c.Skipped.Message
		}
		outcomes = append(outcomes, o)
	}
	return outcomes, nil
}
