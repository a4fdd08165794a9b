package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// importPlan is a node's answer to a check of a definitions file.
type importPlan struct {
	Counts    struct{ Create, Change, Unchanged, Refuse int }
	Entries   []struct{ Action, Definition, Detail string } // may list only some of those counted
	Warnings  []string
	RisksLoss bool `json:"risks_loss"`
}

// checkDefinitions asks what an import would do. A node before version 0.5.0 answers with 404.
func (cmd *apiCommand) checkDefinitions(b []byte) (*importPlan, error) {
	ctx, cancel := context.WithTimeout(cmd.in.Context, api.ImportTimeout)
	defer cancel()
	plan := &importPlan{}
	return plan, cmd.Call(ctx, http.MethodPost, api.Path("definitions-check"), b, plan)
}

// previewDefinitions prints what an import would do. It fails if the import would.
func (cmd *apiCommand) previewDefinitions(b []byte, source string) error {
	plan, err := cmd.checkDefinitions(b)
	if isNotFound(err) {
		return api.Refusal("not_found", "the node is too old for a dry run; upgrade it to version 0.5.0 or newer")
	}
	if err != nil {
		return err
	}
	n := plan.Counts
	lines := []string{fmt.Sprintf("Dry run: nothing was imported from %s.", source)}
	for _, e := range plan.Entries {
		line := fmt.Sprintf("  %-9s  %s", e.Action, e.Definition)
		if e.Detail != "" {
			line += ": " + e.Detail
		}
		lines = append(lines, line)
	}
	if unlisted := plan.total() - len(plan.Entries); unlisted > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", unlisted))
	}
	lines = append(lines, fmt.Sprintf("%d to create, %d to change, %d unchanged, %d refused.",
		n.Create, n.Change, n.Unchanged, n.Refuse))
	if err := printLines(cmd.in, lines); err != nil {
		return err
	}
	plan.printWarnings(cmd.in)
	if n.Refuse > 0 {
		err = fmt.Errorf("%d of %s would be refused, so an import without --partial would change nothing",
			n.Refuse, output.Count(plan.total(), "definition"))
		return &exit.Error{Code: exit.Refused, Err: err}
	}
	return nil
}

// confirmDefinitions returns an error if an import would refuse any entry. If it would put messages
// at risk, the command prints the warnings, asks whether to continue, and returns them.
func (cmd *apiCommand) confirmDefinitions(b []byte, yes bool) (printed []string, _ error) {
	plan, err := cmd.checkDefinitions(b)
	var respErr *api.ResponseError
	switch {
	case isNotFound(err):
		// Deployments must keep working during a rolling upgrade.
		cmd.in.warn("The node is too old to check the file first, so valid entries are imported even if others fail.")
		return nil, nil
	case errors.As(err, &respErr) && respErr.Status >= http.StatusInternalServerError:
		return nil, fmt.Errorf("%w. Nothing was imported. To import even if the check fails, add --partial", err)
	case err != nil:
		return nil, err
	case plan.Counts.Refuse == 0 && !plan.RisksLoss:
		return nil, nil // The import repeats the warnings.
	}
	plan.printWarnings(cmd.in)
	if plan.Counts.Refuse > 0 {
		return nil, &exit.Error{Code: exit.Refused, Err: plan.refusals()}
	}
	return plan.Warnings, cmd.in.confirm(yes, "Continue?")
}

// confirmPartialImport asks whether to continue if the valid entries would put messages at risk,
// and returns the warnings that it has printed. A check that fails does not stop the import.
func (cmd *apiCommand) confirmPartialImport(b []byte) (printed []string, _ error) {
	plan, err := cmd.checkDefinitions(b)
	if err != nil || !plan.RisksLoss {
		return nil, nil
	}
	plan.printWarnings(cmd.in)
	return plan.Warnings, cmd.in.confirm(false, "Continue?")
}

func (p *importPlan) total() int {
	return p.Counts.Create + p.Counts.Change + p.Counts.Unchanged + p.Counts.Refuse
}

func (p *importPlan) printWarnings(in *Invocation) {
	for _, warning := range p.Warnings {
		in.warn(warning)
	}
}

// refusals returns an error with one line for each entry that would be refused.
func (p *importPlan) refusals() error {
	heading := fmt.Sprintf("nothing was imported, because %d of %d definitions were refused:",
		p.Counts.Refuse, p.total())
	errs := []error{errors.New(heading)}
	unlisted := p.Counts.Refuse
	for _, e := range p.Entries {
		if e.Action == "refuse" {
			errs = append(errs, fmt.Errorf("  %s: %s", e.Definition, e.Detail))
			unlisted--
		}
	}
	if unlisted > 0 {
		errs = append(errs, fmt.Errorf("  and %d more", unlisted))
	}
	if p.Counts.Refuse < p.total() {
		errs = append(errs, errors.New("correct the file, or add --partial to import the other definitions"))
	}
	return errors.Join(errs...)
}
