package findings

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/triagemq/triagemq/broker/findings/health"
)

var update = flag.Bool("update", false, "rewrite docs/reference/findings.md")

const referencePage = "../../docs/reference/findings.md"

func TestReferenceIsCurrent(t *testing.T) {
	var page strings.Builder
	err := template.Must(template.ParseFiles("testdata/reference.tmpl")).Execute(&page, map[string]any{
		"FoldObjectsMin": foldObjectsMin, "BacklogHorizon": inWords(backlogHorizon), "CheapObjectsMax": cheapObjectsMax,
		"AgeMax": inWords(reuseMax + workInterval), "LateAfter": inWords(lateAfterDefault),
		"HungAfterMax": inWords(hungAfterMax), "Codes": catalogText(),
	})
	if err == nil && *update {
		err = os.WriteFile(referencePage, []byte(page.String()), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	if readFile(t, referencePage) != page.String() {
		t.Error("docs/reference/findings.md is stale. Run: go test ./broker/findings -run TestReferenceIsCurrent -update")
	}
}

func catalogText() string {
	var text strings.Builder
	for _, s := range catalog {
		fmt.Fprintf(&text, "## %s\n\n", s.title)
		if s.introduction != "" {
			fmt.Fprintf(&text, "%s\n\n", s.introduction)
		}
		for _, e := range s.entries {
			text.WriteString(entryText(e))
		}
	}
	return text.String()
}

func entryText(e entry) string {
	code := health.WarningCode(e.code)
	impact, remedy := health.Advice(code)
	if impact != "" {
		e.meaning += " " + adviceText(impact)
		e.remedy = strings.TrimSpace(adviceText(remedy) + " " + e.remedy)
	}
	if slices.Contains(health.Codes(), code) {
		e.severity = WarningSeverity(code)
	}
	severity := [...]string{Info: "Note", Warning: "Warning", Critical: "Critical"}[e.severity]
	return fmt.Sprintf("### `%s`\n\n**%s.** %s\n\n%s\n\n", e.code, severity, e.meaning, e.remedy)
}

var commandInAdvice = regexp.MustCompile(`triagemq( [a-z][a-z-]+){1,2}( --[a-z-]+| [A-Z_]+\b)*`)

// adviceText turns a text of health.Advice into Markdown sentences.
func adviceText(text string) string {
	text, _, _ = strings.Cut(text, ". See docs/")
	text = strings.ToUpper(text[:1]) + text[1:] + "."
	return commandInAdvice.ReplaceAllString(text, "`$0`")
}

func TestEveryCodeIsInTheCatalogOnce(t *testing.T) {
	want := slices.Concat(declaredConstants(t, ".", "Code"), declaredConstants(t, "health", "WarningCode"),
		declaredConstants(t, "../../cmd/triagemq/internal/api", `broker\.WarningCode`))
	var got []string
	for _, s := range catalog {
		for _, e := range s.entries {
			got = append(got, string(e.code))
			_, remedy := health.Advice(health.WarningCode(e.code))
			if e.meaning == "" || e.remedy+remedy == "" {
				t.Errorf("the entry of %s lacks its meaning or its remedy", e.code)
			}
		}
	}
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the catalog has the codes\n%v, want\n%v", got, want)
	}
}
