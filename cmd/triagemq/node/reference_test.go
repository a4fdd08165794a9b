package node

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate the tables in docs/reference/configuration.md")

// TestReferenceIsCurrent fails if docs/reference/configuration.md does not match the flags.
func TestReferenceIsCurrent(t *testing.T) {
	const page = "../../../docs/reference/configuration.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	parts := regexp.MustCompile(`(?s)^(.*<!-- Start of the generated tables. -->\n)(.*)(<!-- End of the generated.*)$`).FindStringSubmatch(string(text))
	if parts == nil {
		t.Fatalf("%s lacks the comments around the generated tables", page)
	}
	switch tables := referenceTables(t); {
	case *update:
		if err := os.WriteFile(page, []byte(parts[1]+tables+parts[3]), 0o644); err != nil {
			t.Fatal(err)
		}
	case parts[2] != tables:
		t.Error("docs/reference/configuration.md is out of date; run: go test ./cmd/triagemq/node -run Reference -update")
	}
}

// referenceTables generates the Markdown tables of the page from the flags.
func referenceTables(t *testing.T) string {
	var b strings.Builder
	fs, listed := Flags(), map[string]bool{}
	for _, section := range FlagGroups() {
		fmt.Fprintf(&b, "\n### %s\n\n| Flag | Environment variable | File key | Default | Description |\n|---|---|---|---|---|\n", section.Title)
		for _, name := range section.Names {
			f := fs.Lookup(name)
			if f == nil {
				t.Fatalf("FlagGroups lists --%s, which does not exist", name)
			}
			if listed[name] {
				t.Errorf("FlagGroups lists --%s twice", name)
			}
			listed[name] = true
			b.WriteString(referenceRow(f))
		}
	}
	fs.VisitAll(func(f *flag.Flag) {
		if !listed[f.Name] {
			t.Errorf("add --%s to FlagGroups", f.Name)
		}
	})
	return b.String() + "\n"
}

// codeInUsage matches the flags, variables, paths and identifiers in a usage text.
var codeInUsage = regexp.MustCompile(`--[a-z-]+|\{trace_id}|\w+_\w+|/debug/pprof/|host:port|\[\[oauth]]|oauth:|triagemq login|s3://[A-Z/]+`)

// referenceRow returns the table row for one flag.
func referenceRow(f *flag.Flag) string {
	_, usage := flag.UnquoteUsage(f)
	usage = codeInUsage.ReplaceAllString(usage, "`$0`")
	key, value := "`"+f.Name+"`", "`"+strings.Replace(f.DefValue, "h0m0s", "h", 1)+"`"
	if f.Name == "config" {
		key = "None"
	}
	if f.DefValue == "" {
		value = "None"
	}
	return fmt.Sprintf("| `--%s` | `%s` | %s | %s | %s%s. |\n", f.Name, envName(f.Name), key, value, strings.ToUpper(usage[:1]), usage[1:])
}
