package scope

import (
	"regexp"
	"strings"
)

// Regexp returns a permission pattern that matches the same names as the rules, for display. Like
// the pattern of a stored user, it is empty if it allows nothing.
func (rules Rules) Regexp() string {
	if len(rules) == 0 {
		return ""
	}
	var alternatives []string
	for _, r := range rules {
		var texts []string
		for _, text := range r.name {
			texts = append(texts, regexp.QuoteMeta(text))
		}
		alternatives = append(alternatives, strings.Join(texts, ".*"))
	}
	return "^(" + strings.Join(alternatives, "|") + ")$"
}
