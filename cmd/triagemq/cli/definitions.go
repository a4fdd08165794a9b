package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/text"
)

func definitionsCommand() Command {
	return Command{
		Name: "definitions", Args: "COMMAND", Summary: "export and import definitions in RabbitMQ's format",
		Commands: []Command{
			{Name: "export", Args: "[flags]", Summary: "print users, virtual hosts, queues, exchanges, bindings, policies and schedules as JSON", Example: "triagemq definitions export >definitions.json", Run: func(in *Invocation) error {
				cmd := in.newAPICommand()
				if _, err := cmd.open(0); err != nil {
					return err
				}
				var definitions json.RawMessage
				if err := cmd.Get(in.Context, api.Path("definitions"), &definitions); err != nil {
					return err
				}
				return output.PrintJSON(output.Data(in.Stdout), definitions)
			}},
			{
				Name: "import", Args: "FILE|- [flags]", Run: importDefinitions,
				Summary: "import definitions and merge them with the existing ones",
				Help: "Imports definitions. Existing queues, exchanges and bindings stay as they are, other objects " +
					"with the same names are replaced, and nothing is deleted.\n\n" +
					"The whole file is checked first. If any entry would be refused, nothing is imported, " +
					"unless you add --partial. A dry run has the same exit code as the import would have.",
				Example: "triagemq definitions import definitions.json --dry-run\n" +
					"triagemq definitions import definitions.json",
				Details: "If the check fails, the command lists the entries that would be refused. If the file's " +
					"settings would remove messages, it prints a warning, and on a terminal it asks first. It also " +
					"warns if the file has unknown keys such as a misspelled section, and if the runs of a schedule " +
					"would reach no queue. Those warnings do not stop an import.",
			},
		},
	}
}

func importDefinitions(in *Invocation) error {
	cmd := in.newAPICommand()
	dryRun := cmd.fs.Bool("dry-run", false, "only show what would be created, changed, left unchanged or refused")
	partial := cmd.fs.Bool("partial", false, "import the valid entries even if others are refused, or if the check fails")
	var yes bool
	addYesFlag(cmd.fs, &yes)
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	source := words[0]
	if source == "-" {
		source = "standard input"
	}
	b, err := readText(in, words[0])
	if err != nil {
		return exit.UsageErrorf("%s: %w", source, err)
	}
	// Check only the JSON syntax here. The node reports all other errors.
	if err := explainSyntax(b, json.Unmarshal(b, &struct{}{})); err != nil {
		return exit.UsageErrorf("%s: %w", source, err)
	}
	if *dryRun {
		return cmd.previewDefinitions(b, source)
	}
	asks := !yes && words[0] != "-" && output.IsTerminal(in.Stdin)
	var printed []string
	switch {
	case !*partial:
		printed, err = cmd.confirmDefinitions(b, !asks)
	case asks:
		printed, err = cmd.confirmPartialImport(b)
	}
	if err != nil {
		return err
	}
	return cmd.sendDefinitions(b, source, printed)
}

// sendDefinitions imports the entries of a file that the node accepts, and reports the others. It
// does not repeat the warnings in printed.
func (cmd *apiCommand) sendDefinitions(b []byte, source string, printed []string) error {
	in := cmd.in
	ctx, cancel := context.WithTimeout(in.Context, api.ImportTimeout)
	defer cancel()
	var report importReport
	err := cmd.Call(ctx, http.MethodPost, api.Path("definitions")+"?report=true", b, &report)
	if respErr := (*api.ResponseError)(nil); errors.As(err, &respErr) && json.Unmarshal(respErr.Body, &report) == nil && len(report.Refused) > 0 {
		err = &exit.Error{Code: exit.Refused, Err: report.refusals(respErr.Reason)}
	} else if err != nil {
		return err
	}
	for _, warning := range report.Warnings {
		if !slices.Contains(printed, warning) {
			in.warn(warning)
		}
	}
	if err != nil && report.Imported == nil {
		return err
	}
	_, printErr := output.Println(in.Stdout, report.summary(source))
	return errors.Join(err, printErr)
}

// explainSyntax adds the line and column to a syntax error in the JSON text b. It returns nil for
// any other error.
func explainSyntax(b []byte, err error) error {
	if syntax := (*json.SyntaxError)(nil); errors.As(err, &syntax) {
		return fmt.Errorf("invalid JSON at %s: %w", text.Position(b, int(syntax.Offset)-1), syntax)
	}
	return nil
}

// importReport is a node's response to an import. Nodes before version 0.4 send no counts.
type importReport struct {
	Imported, Existing map[string]int // by section
	Warnings           []string
	Refused            []struct{ Definition, Reason string }
}

func (r *importReport) summary(source string) string {
	var summary string
	switch imported := sectionCounts(r.Imported); {
	case r.Imported == nil:
		summary = fmt.Sprintf("Imported definitions from %s.", source)
	case imported != "":
		summary = fmt.Sprintf("Imported definitions from %s (%s).", source, imported)
	default:
		summary = fmt.Sprintf("Imported nothing from %s.", source)
	}
	if existing := sectionCounts(r.Existing); existing != "" {
		summary += fmt.Sprintf(" Objects that already exist were left unchanged (%s).", existing)
	}
	return summary
}

// refusals returns an error with one line for each refused entry. The node's reason starts with the
// number of refusals, which can be larger than the number that it lists.
func (r *importReport) refusals(reason string) error {
	count, _, _ := strings.Cut(reason, ":")
	errs := []error{errors.New(count + ":")}
	for _, entry := range r.Refused {
		errs = append(errs, fmt.Errorf("  %s: %s", entry.Definition, entry.Reason))
	}
	return errors.Join(errs...)
}

// sectionCounts formats the counts that are not zero, as in "users: 1, queues: 2".
func sectionCounts(bySection map[string]int) string {
	var counts []string
	for _, key := range slices.Concat(api.DefinitionKeys, []string{"parameters", "global_parameters", "vhost_defaults"}) {
		if n := bySection[key]; n > 0 {
			counts = append(counts, fmt.Sprintf("%s: %d", key, n))
		}
	}
	return strings.Join(counts, ", ")
}
