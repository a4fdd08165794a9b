package node

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/issuer"
)

func TestRecipesForIdentityProviders(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operations/identity-providers.md")
	if err != nil {
		t.Fatal(err)
	}
	tomlBlock := regexp.MustCompile("(?s)```toml\n(.*?)```")
	withoutRecipe := issuer.Discoveries()
	for section := range strings.SplitSeq(string(page), "\n## ") {
		provider, _, _ := strings.Cut(section, "\n")
		for _, block := range tomlBlock.FindAllStringSubmatch(section, -1) {
			delete(withoutRecipe, provider)
			if _, err := parseFile(t, block[1]); err != nil {
				t.Errorf("%s: %v", provider, err)
			}
		}
	}
	for provider := range withoutRecipe {
		t.Errorf("the page has no table for %s", provider)
	}
}
