package findings

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/findings/health"
)

// declaredConstants returns the values of the constants of a string type in a directory.
func declaredConstants(t *testing.T, dir, typeName string) (values []string) {
	t.Helper()
	constant := regexp.MustCompile(`(?m)^(?:\t|const )\w+ +` + typeName + ` = "(\w+)"`)
	paths, _ := filepath.Glob(filepath.Join(dir, "*.go"))
	for _, path := range paths {
		for _, match := range constant.FindAllStringSubmatch(readFile(t, path), -1) {
			values = append(values, match[1])
		}
	}
	if len(values) == 0 {
		t.Fatalf("%s declares no constants of the type %s", dir, typeName)
	}
	slices.Sort(values)
	return values
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// expectListedCodes checks that the row of each finding's kind lists its code.
func expectListedCodes(t *testing.T, list *List) {
	t.Helper()
	for _, f := range list.All() {
		isWarning := slices.Contains(health.Codes(), health.WarningCode(f.Code))
		if !isWarning && !slices.Contains(f.Kind.Traits().codes, f.Code) {
			t.Errorf("the row of the kind %s does not list the code %s", f.Kind, f.Code)
		}
	}
}

func TestEveryKindHasOneRow(t *testing.T) {
	var rows []string
	for _, kind := range Kinds() {
		rows = append(rows, string(kind.Kind))
	}
	slices.Sort(rows)
	declared := declaredConstants(t, ".", "Kind")
	if !slices.Equal(rows, declared) {
		t.Errorf("the table has the kinds %v, want %v", rows, declared)
	}
}

func TestEveryKindHasEveryPart(t *testing.T) {
	manual := readFile(t, "../../docs/reference/routes.md")
	documented := regexp.MustCompile("The kind of object that the finding is about: .*").FindString(manual)
	for _, kind := range Kinds() {
		for part, isPresent := range map[string]bool{
			"a label":     kind.Label != "",
			"a title":     kind.Title != "",
			"an audience": kind.Audience != 0,
			"a path":      kind.path != "",
			"codes":       len(kind.codes) > 0,
			"an examiner": kind.newExaminer != nil,

			"a mention in docs/reference/routes.md": strings.Contains(documented, "`"+string(kind.Kind)+"`"),
		} {
			if !isPresent {
				t.Errorf("the kind %s lacks %s", kind.Kind, part)
			}
		}
	}
}

func TestCodesListsEveryCode(t *testing.T) {
	declared := slices.Concat(declaredConstants(t, ".", "Code"), declaredConstants(t, "health", "WarningCode"))
	codes := Codes()
	for _, code := range declared {
		want := code != string(health.NoticeNoStandby) // It is never a finding.
		if slices.Contains(codes, Code(code)) != want {
			t.Errorf("whether Codes has %s: got %v, want %v. See kind.go and health/advice.go", code, !want, want)
		}
	}
	if len(codes) != len(declared)-1 {
		t.Errorf("Codes has %d elements, want %d", len(codes), len(declared)-1)
	}
}

func TestEveryCodeIsDocumented(t *testing.T) {
	manual := readFile(t, "../../docs/reference/findings.md")
	for _, code := range declaredConstants(t, ".", "Code") {
		if !strings.Contains(manual, "`"+code+"`") {
			t.Errorf("docs/reference/findings.md lacks the code %s", code)
		}
	}
}

func TestNamesAndPathsOfObjects(t *testing.T) {
	for _, c := range []struct {
		object     Object
		text, path string
	}{
		{Object{KindQueue, "/", "jobs"}, "queue jobs", "queues/%2F/jobs"},
		{Object{KindStream, "v", "s"}, "stream s in virtual host v", "streams/v/s"},
		{Object{KindGroup, "/", "a/b?c#d 100%"}, "group a/b?c#d 100%", "groups/%2F/a%2Fb%3Fc%23d%20100%25"},
		{Object{KindFeed, "{name}", "f"}, "feed f in virtual host {name}", "feeds/%7Bname%7D/f"},
		{Object{KindSchedule, "/", "s"}, "schedule s", "schedules/%2F/s"},
		{Object{KindExchange, "/", "x"}, "exchange x", "exchanges/%2F/x"},
		{Object{KindVHost, "v", "v"}, "virtual host v", "admin/vhosts"},
		{Object{KindNode, "", "n1"}, "node n1", "cluster"},
		{Object{"unknown", "/", "u"}, "unknown u", ""},
	} {
		if got := c.object.String(); got != c.text {
			t.Errorf("the text is %q, want %q", got, c.text)
		}
		if got := c.object.Path(); got != c.path {
			t.Errorf("the path of %s is %q, want %q", c.text, got, c.path)
		}
	}
}
