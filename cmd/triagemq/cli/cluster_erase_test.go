package cli

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func TestErasureOutcome(t *testing.T) {
	for name, c := range map[string]struct {
		requested, completed uint64
		node                 schema.NodeErasure
		code                 int
		want                 string
	}{
		"complete":        {10, 10, schema.NodeErasure{State: "done"}, exit.OK, "n2: done"},
		"a later one":     {20, 10, schema.NodeErasure{State: "working"}, exit.OK, "n2: done"},
		"an earlier one":  {5, 5, schema.NodeErasure{State: "done"}, exit.Unknown, "not complete on n1, n2,"},
		"not confirmed":   {10, 5, schema.NodeErasure{State: "done"}, exit.Unknown, "has not confirmed"},
		"working":         {10, 5, schema.NodeErasure{State: "working", Activity: "copying"}, exit.Unknown, "n2: copying"},
		"down":            {10, 5, schema.NodeErasure{State: "unreachable"}, exit.Unknown, "when it returns"},
		"old":             {10, 5, schema.NodeErasure{State: "old_version"}, exit.Unknown, "when it has been upgraded"},
		"down afterward":  {10, 10, schema.NodeErasure{State: "unreachable"}, exit.Unknown, "cannot ask n2"},
		"data left aside": {10, 10, schema.NodeErasure{State: "done", SetAside: []string{"/d"}}, exit.Unhealthy, "n2:/d"},
	} {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			c.node.Name = "n2"
			e := erasure{
				apiCommand: &apiCommand{in: &Invocation{Stderr: &out}}, index: 10, progress: &out, shown: map[string]string{},
				status: schema.ErasureStatus{
					RequestedIndex: c.requested, CompletedIndex: c.completed,
					Nodes: []schema.NodeErasure{{Name: "n1", State: "done"}, c.node},
				},
			}
			e.printProgress()
			code := exit.OK
			if failure, ok := errors.AsType[*exit.Error](e.outcome()); ok {
				code = failure.Code
				out.WriteString(failure.Error())
			}
			if code != c.code {
				t.Errorf("exit code = %d, want %d", code, c.code)
			}
			if !strings.Contains(out.String(), c.want) {
				t.Errorf("the output %q lacks %q", out.String(), c.want)
			}
		})
	}
}
