package outbox

import (
	"os/exec"
	"strings"
	"testing"
)

// This package imports client, so the list also covers the programs that import only that.
func TestNoDriverIsLinked(t *testing.T) {
	list := must(exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", ".").Output())(t)
	for module := range strings.FieldsSeq(string(list)) {
		expectEqual(t, "a linked module", module, "github.com/triagemq/triagemq")
	}
}
