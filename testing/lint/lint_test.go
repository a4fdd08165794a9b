package lint

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// rules are the rules for Go source. Each has a sample directory of the same name in testdata.
var rules = []struct {
	name  string
	check func(*Tree) []Finding
}{
	{"arrows", Arrows},
	{"purity", Purity},
	{"state", State},
	{"names", Names},
	{"sleeps", Sleeps},
	{"bubbles", Bubbles},
	{"goroutines", Goroutines},
	{"dials", Dials},
	{"cursors", Cursors},
	{"comments", Comments},
	{"widths", Widths},
	{"orphans", Orphans},
}

// textRules are the rules for files of any type. Each has a sample directory of the same name in
// testdata, in which the rule must report the lines that end in BAD.
var textRules = map[string]func(root string, names []string) ([]Finding, error){
	"paths":    Paths,
	"links":    Links,
	"mentions": Mentions,
	"history":  History,
	"index":    Index,
}

const repository = "../.."

// loadRepository parses the repository once for all tests.
var loadRepository = sync.OnceValues(func() (*Tree, error) { return Load(repository) })

// TestRepository runs all rules over the repository.
func TestRepository(t *testing.T) {
	tree, err := loadRepository()
	if err != nil {
		t.Fatal(err)
	}
	if len(tree.Packages) < 5 {
		t.Fatalf("only %d packages were found", len(tree.Packages))
	}
	for _, rule := range rules {
		t.Run(rule.name, func(t *testing.T) { report(t, rule.check(tree)) })
	}
	for name, check := range textRules {
		t.Run(name, func(t *testing.T) {
			found, err := check(repository, tracked(t))
			if err != nil {
				t.Fatal(err)
			}
			report(t, found)
		})
	}
}

func report(t *testing.T, found []Finding) {
	slices.SortFunc(found, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Pos.Filename, b.Pos.Filename), cmp.Compare(a.Pos.Line, b.Pos.Line))
	})
	for _, f := range found {
		t.Error(f)
	}
}

// tracked lists the files that git tracks or would add. Outside a git checkout, it lists all files.
func tracked(t *testing.T) []string {
	out, err := exec.Command("git", "-C", repository, "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", ":!:testing/lint/testdata").Output()
	if err != nil {
		return walk(t, repository)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}

func walk(t *testing.T, root string) []string {
	var names []string
	err := filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		rel, err := filepath.Rel(root, name)
		names = append(names, rel)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// TestSamples runs each rule over its sample of bad code. The rule must report exactly the lines
// that have a want comment.
func TestSamples(t *testing.T) {
	for _, rule := range rules {
		t.Run(rule.name, func(t *testing.T) {
			root := filepath.Join("testdata", rule.name)
			tree, err := Load(root)
			if err != nil {
				t.Fatal(err)
			}
			compare(t, wanted(tree), rule.check(tree))
		})
	}
}

func TestTextSamples(t *testing.T) {
	for name, check := range textRules {
		t.Run(name, func(t *testing.T) {
			root := filepath.Join("testdata", name)
			names := walk(t, root)
			found, err := check(root, append(names, "deleted.txt"))
			if err != nil {
				t.Fatal(err)
			}
			for _, file := range names {
				text, err := os.ReadFile(filepath.Join(root, file))
				if err != nil {
					t.Fatal(err)
				}
				for i, s := range strings.Split(string(text), "\n") {
					at := fmt.Sprintf("%s:%d", file, i+1)
					if hit := slices.ContainsFunc(found, func(f Finding) bool { return line(f) == at }); hit != strings.HasSuffix(s, "BAD") {
						t.Errorf("%s: found: %v", at, hit)
					}
				}
			}
		})
	}
}

// want is a finding that a comment in a sample expects.
type want struct {
	line string // file:line
	text string
}

// wantComment matches an expectation. With "above", it refers to the previous line, for cases in
// which a comment on that line would count as documentation.
var wantComment = regexp.MustCompile(`// want( above)? "([^"]*)"`)

func wanted(tree *Tree) []want {
	var list []want
	for _, f := range tree.files {
		for _, group := range f.AST.Comments {
			for _, c := range group.List {
				for _, m := range wantComment.FindAllStringSubmatch(c.Text, -1) {
					at := tree.at(c.Pos(), "")
					if m[1] != "" {
						at.Pos.Line--
					}
					list = append(list, want{line(at), m[2]})
				}
			}
		}
	}
	return list
}

func line(f Finding) string { return fmt.Sprintf("%s:%d", f.Pos.Filename, f.Pos.Line) }

func compare(t *testing.T, wants []want, found []Finding) {
	if len(wants) == 0 {
		t.Fatal("the sample wants nothing")
	}
	for _, f := range found {
		i := slices.IndexFunc(wants, func(w want) bool { return w.line == line(f) && strings.Contains(f.Text, w.text) })
		if i < 0 {
			t.Errorf("not wanted: %v", f)
			continue
		}
		wants = slices.Delete(wants, i, i+1)
	}
	for _, w := range wants {
		t.Errorf("%s: not found: %s", w.line, w.text)
	}
}
