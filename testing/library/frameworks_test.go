package library

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestFrameworkGuidesShowTestedCode checks that the guides for Rails and Laravel show the code of
// the applications in frameworks_ha_test.go. Those tests run each guide's sh block themselves.
func TestFrameworkGuidesShowTestedCode(t *testing.T) {
	sources := map[string]string{"ruby": "config/environment.rb", "php": "config/queue.php", "procfile": "Procfile"}
	indentation := regexp.MustCompile(`(?m)^ +`)
	for _, name := range []string{"rails", "laravel"} {
		blocks := frameworkGuideBlocks(t, name)
		delete(blocks, "sh")
		expectEqual(t, "the number of languages for "+name, len(blocks), 2)
		for language, snippets := range blocks {
			path := filepath.Join("testdata", name, sources[language])
			code := string(must(os.ReadFile(path))(t))
			for _, snippet := range snippets {
				if !strings.Contains(indentation.ReplaceAllString(code, ""), indentation.ReplaceAllString(snippet, "")) {
					t.Errorf("this snippet is not in %s:\n%s", path, snippet)
				}
			}
		}
	}
}

// frameworkGuideBlocks returns the code blocks in a guide for each language.
func frameworkGuideBlocks(t *testing.T, name string) map[string][]string {
	page := must(os.ReadFile("../../docs/clients/" + name + ".md"))(t)
	blocks := map[string][]string{}
	for _, match := range regexp.MustCompile("(?s)```(\\w*)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		blocks[match[1]] = append(blocks[match[1]], match[2])
	}
	return blocks
}
