package lint

import (
	"fmt"
	"slices"
)

// arrow is an import rule for the packages in and below the directory From. These packages may
// always import each other and the standard library.
type arrow struct {
	From string
	// Ours lists the other directory trees of this module that they may import.
	Ours []string
	// External lists the third-party packages that they may import. If it is nil, any are allowed.
	External []string
	// Tests lists further third-party packages that only their tests may import.
	Tests []string
}

// arrows are the import rules of docs/design/architecture.md. The first rule that matches a
// package applies.
var arrows = []arrow{
	{From: ".", External: []string{}}, // only the root itself, which embeds the manual
	{From: "fsm", External: []string{}},
	{From: "broker/stall", External: []string{}},
	{From: "broker/datafile", Ours: []string{"broker/stall"}, External: []string{}},
	{From: "broker/replicated", Ours: []string{"broker/datafile", "broker/stall"}, External: []string{}},
	{From: "cluster/sites", Ours: []string{"broker/replicated", "cluster/datadir", "cluster/membership"}, External: []string{}},
	{From: "cluster", Ours: []string{"broker/datafile", "broker/stall", "broker/replicated", "fsm/crc32c", "fsm/piecewise", "transport/mux"}},
	{From: "broker", Ours: []string{"fsm"}},
	{From: "transport/mux"},
	{From: "transport/wire", Ours: []string{"broker", "fsm"}},
	{From: "transport/amqp", Ours: []string{"broker", "fsm", "transport/descriptor", "transport/subscription", "transport/text", "transport/wire"}},
	{From: "transport/metrics", Ours: []string{"broker", "fsm"}},
	{From: "transport/manual", Ours: []string{"broker/phrase"}},
	{From: "transport/text", External: []string{}},
	{From: "transport/http", Ours: []string{"broker", "fsm", "transport/httpport", "transport/metrics", "transport/subscription", "transport/text", "transport/wire"}},
	{From: "transport/descriptor"},
	{From: "transport/httpport", Ours: []string{"transport/descriptor"}},
	{From: "transport/sqs", Ours: []string{"broker", "fsm", "transport/descriptor", "transport/httpport", "transport/subscription", "transport/text"}},
	{From: "transport/kafka", Ours: []string{"broker", "fsm", "transport/descriptor", "transport/text"}},
	{From: "transport/subscription", Ours: []string{"fsm", "transport/sqs/filter"}, External: []string{}},
	{From: "client/clienttest", Ours: []string{"client", "cmd/triagemq/node"}, External: []string{}},
	{From: "client/idempotency/redisstore", Ours: []string{"client"}, External: []string{"github.com/redis/go-redis/v9"}},
	{From: "client/idempotency/sqlstore", Ours: []string{"client"}, External: []string{}, Tests: []string{"github.com/go-sql-driver/mysql", "github.com/jackc/pgx/v5/stdlib"}},
	{From: "client/otel", Ours: []string{"client"}}, // a separate module, limited by its go.mod
	{From: "client/outbox", Ours: []string{"client"}, External: []string{}, Tests: []string{
		"github.com/go-sql-driver/mysql", "github.com/jackc/pgx/v5", "github.com/jackc/pgx/v5/stdlib", "github.com/rabbitmq/amqp091-go",
	}},
	{From: "client/idempotency", Ours: []string{"client"}, External: []string{}},
	{From: "client", Ours: []string{"transport/wire", "fsm/content"}, External: []string{}},
	{From: "docs/examples", Ours: []string{"client"}, External: []string{}, Tests: []string{"github.com/rabbitmq/amqp091-go"}},
	{From: "cmd", Ours: []string{".", "fsm", "cluster", "broker", "transport", "client", "testing"}},
	{From: "testing", Ours: []string{".", "fsm", "cluster", "broker", "transport", "client", "cmd"}},
}

// testLibraries may be imported by any test.
var testLibraries = []string{"pgregory.net/rapid", "go.uber.org/goleak"}

// Arrows reports imports that break the rules in arrows. Tests follow the same rules, but may also
// import the packages below testing and those in testLibraries.
func Arrows(t *Tree) []Finding {
	var found []Finding
	for p, f := range t.files {
		i := slices.IndexFunc(arrows, func(a arrow) bool { return below(p.Dir, a.From) })
		if i < 0 {
			found = append(found, t.at(f.AST.Package, fmt.Sprintf("folder %s has no place in the architecture", p.Dir)))
			continue
		}
		for _, spec := range f.AST.Imports {
			if !arrows[i].allows(importPath(spec), f.Test) {
				found = append(found, t.at(spec.Pos(), fmt.Sprintf("%s must not import %s", arrows[i].From, importPath(spec))))
			}
		}
	}
	return found
}

func (a arrow) allows(path string, test bool) bool {
	if dir, ok := localDir(path); ok {
		return below(dir, a.From) || below(dir, a.Ours...) || test && below(dir, "testing")
	}
	return standard(path) || a.External == nil || slices.Contains(a.External, path) ||
		test && (slices.Contains(testLibraries, path) || slices.Contains(a.Tests, path))
}
