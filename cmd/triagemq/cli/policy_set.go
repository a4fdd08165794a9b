package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// policySetCommand returns the set subcommand for policies or operator policies. The resource is
// their path in the API.
func policySetCommand(resource, noun string) Command {
	article, applyTo := "a ", "all"
	example := `triagemq policy set limits --pattern '^jobs\.' --apply-to queues --max-length 100000 --overflow reject-publish
triagemq policy set patient --pattern '^webhooks$' --min-delay 1m --max-delay 1h --delivery-limit 50
triagemq policy set fair --pattern '^imports$' --key-from header:tenant --key-rate 10/1s --key-rule acme:weight=5,rate=50/1s
triagemq policy set in-order --pattern '^accounts$' --key-from routing-key --key-ordered
triagemq policy set history --pattern '^payments$' --keep-jobs-for 30d --keep-job-bodies`
	if resource == "operator-policies" {
		article, applyTo = "an ", "queues"
		example = `triagemq operator-policy set cap --pattern '.*' --max-length 1000000`
	}
	return Command{
		Name: "set", Args: "NAME --pattern REGEX [--definition JSON] [flags]", Summary: "create or replace " + article + noun, Example: example,
		Help: "Creates or replaces " + article + noun + ". Only one " + noun + " applies to a queue: the matching one with the highest " +
			"priority or, if the priorities are equal, the first in alphabetical order. The command reports the others that " +
			"this one displaces, and those that outrank it. If it replaces a definition, it reports the settings that " +
			"the new one lacks. Use --dry-run to see that report first.\n\nFlags such as --delivery-limit and --key-from add their settings to the definition. " + schedulingHelp,
		Run: func(in *Invocation) error { return setPolicy(in, resource, noun, applyTo) },
		Details: "The command warns about settings that have no effect, for example because nothing sets " +
			"key-from. If the policy changes key-from or key-ordered on queues that hold messages, " +
			"the report shows the most memory that indexing those messages could need. It warns if a " +
			"node has less than that left below its watermark.\n\n" +
			"If setting or deleting a policy would remove messages or job records, the command prints a " +
			"warning, and on a terminal it asks first. docs/reference/queue-settings.md lists all settings.",
	}
}

// policyBody is the body of a request that sets a policy.
type policyBody struct {
	Pattern    string          `json:"pattern"`
	ApplyTo    string          `json:"apply-to"`
	Priority   int             `json:"priority"`
	Definition json.RawMessage `json:"definition"`
}

func setPolicy(in *Invocation, resource, noun, applyTo string) error {
	cmd := in.newAPICommand()
	var vhost string
	var body policyBody
	addVHostFlag(cmd.fs, &vhost)
	cmd.fs.StringVar(&body.Pattern, "pattern", "", "regular `expression` that selects queues or exchanges by name")
	cmd.fs.StringVar(&body.ApplyTo, "apply-to", applyTo, "`kind` of object that the policy applies to: all, queues, classic_queues, quorum_queues, streams or exchanges")
	cmd.fs.IntVar(&body.Priority, "priority", 0, "priority, a `number`; if several policies match, only the one with the highest priority applies")
	jsonFlag(cmd.fs, &body.Definition, "definition", "policy definition as a JSON `object`, such as {\"message-ttl\": 60000}")
	body.Definition = nil // to recognize an absent flag
	scheduling, retries := addSchedulingFlags(cmd.fs), addRetryFlags(cmd.fs, resource == "operator-policies")
	settings := addPolicySettingFlags(cmd.fs, resource == "operator-policies")
	records := jobRecordFlags{}
	records.add(cmd.fs)
	dryRun := cmd.fs.Bool("dry-run", false, "only report what the policy would apply to, displace and remove, and the memory that its keys need")
	var yes bool
	addYesFlag(cmd.fs, &yes)
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	if body.Definition == nil {
		if len(scheduling)+len(retries)+len(settings)+len(records) == 0 {
			return exit.UsageErrorf("--definition JSON is missing; give it, or a flag such as --delivery-limit or --key-from")
		}
		body.Definition = json.RawMessage("{}")
	}
	if body.Definition, err = scheduling.addTo(body.Definition, "definition", ""); err != nil {
		return err
	}
	if body.Definition, err = retries.addTo(body.Definition, "definition", ""); err != nil {
		return err
	}
	if body.Definition, err = settings.addTo(body.Definition, "definition", ""); err != nil {
		return err
	}
	if body.Definition, err = records.addTo(body.Definition); err != nil {
		return err
	}
	cmd.warnOfMissingBackOff(vhost, retries)
	if len(scheduling) > 0 {
		if err := cmd.checkSchedulingSupport(); err != nil {
			return err
		}
	}
	change := recordChange{
		vhost: vhost, method: http.MethodPut, path: api.Path(resource, vhost, words[0]), body: body,
		deletesMessages: true, isDryRun: *dryRun,
	}
	if err := cmd.confirmLoss(change, yes || *dryRun); err != nil {
		return err
	}
	return cmd.putPolicy(resource, noun, vhost, words[0], body, *dryRun)
}

// putPolicy sets a policy and reports its effects on other policies.
func (cmd *apiCommand) putPolicy(resource, noun, vhost, name string, body policyBody, dryRun bool) error {
	in := cmd.in
	path := api.Path(resource, vhost, name)
	query := url.Values{"pattern": {body.Pattern}, "apply-to": {body.ApplyTo}, "priority": {strconv.Itoa(body.Priority)}}
	var preview policyPreview
	previewErr := cmd.getPreview(path, query, body.Definition, &preview)
	if previewErr == nil {
		var earlier struct{ Definition map[string]json.RawMessage }
		if previewErr = cmd.Get(in.Context, path, &earlier); isNotFound(previewErr) {
			previewErr = nil
		}
		preview.lost = lostSettings(earlier.Definition, body.Definition)
	}
	if dryRun {
		if previewErr != nil {
			return cmd.explainNotFound(previewErr, vhost, "preview a policy")
		}
		return printLines(in, append([]string{fmt.Sprintf("Dry run: %s %s was not set.", noun, name)}, preview.describe(noun, body.Definition, true)...))
	}
	if respErr := (*api.ResponseError)(nil); previewErr != nil && !errors.As(previewErr, &respErr) {
		return previewErr // No node has responded.
	}
	// An older node has no preview, and the PUT explains an invalid request better.
	err := cmd.do(http.MethodPut, path, body, resultTexts{done: fmt.Sprintf("Set %s %s.", noun, name), missing: doesNotExist("virtual host", vhost, "")})
	if err != nil {
		return err
	}
	defer in.warnOfStreamPolicy(body)
	defer cmd.warnOfUnusedSettings(vhost, strings.ReplaceAll(noun, " ", "_"), name, body.Definition)
	switch {
	case previewErr != nil && !isNotFound(previewErr):
		_, err = output.Printf(in.Stderr, "Could not check which policies it displaces: %s\n", previewErr)
		return err
	case preview.KeyMemory.ExceedsFree:
	case len(preview.Displaces)+len(preview.LosesTo)+len(preview.lost) == 0 && preview.Leaves == policyCounts{}:
		return nil
	}
	return printLines(in, preview.describe(noun, body.Definition, false))
}

func printLines(in *Invocation, lines []string) error {
	for _, line := range lines {
		if _, err := output.Println(in.Stdout, line); err != nil {
			return err
		}
	}
	return nil
}

// policyPreview says which objects a policy applies to, and which policies it competes with.
type policyPreview struct {
	AppliesTo policyCounts `json:"applies_to"`
	Displaces []policyRival
	LosesTo   []policyRival `json:"loses_to"`
	Leaves    policyCounts
	KeyMemory keyMemory `json:"key_memory"`

	lost []string // the keys that only the policy's earlier definition has
}

type policyCounts struct{ Queues, Exchanges int }

type policyRival struct {
	Name       string
	Priority   int64
	Definition map[string]json.RawMessage
	policyCounts
}

func (c policyCounts) String() string {
	queues, exchanges := output.Count(c.Queues, "queue"), output.Count(c.Exchanges, "exchange")
	switch {
	case c.Exchanges == 0:
		return queues
	case c.Queues == 0:
		return exchanges
	}
	return queues + " and " + exchanges
}

// describe returns the report on a policy with the given definition, one sentence or two per line.
func (p *policyPreview) describe(noun string, definition json.RawMessage, dryRun bool) []string {
	verb := func(does, would string) string {
		if dryRun {
			return "It would " + would
		}
		return "It " + does
	}
	lines := []string{fmt.Sprintf("%s to %v.", verb("applies", "apply"), p.AppliesTo)}
	if len(p.lost) > 0 {
		lines = append(lines, fmt.Sprintf("%s the earlier definition. Settings lost: %s.", verb("replaces", "replace"), strings.Join(p.lost, ", ")))
	}
	for _, rival := range p.Displaces {
		line := fmt.Sprintf("%s %s %s on %v.", verb("displaces", "displace"), noun, rival.Name, rival.policyCounts)
		if lost := lostSettings(rival.Definition, definition); len(lost) > 0 {
			line += " Settings lost there: " + strings.Join(lost, ", ") + "."
		}
		lines = append(lines, line)
	}
	for _, rival := range p.LosesTo {
		lines = append(lines, fmt.Sprintf("%s to %s %s (priority %d) on %v.", verb("loses", "lose"), noun, rival.Name, rival.Priority, rival.policyCounts))
	}
	if p.Leaves != (policyCounts{}) {
		lines = append(lines, fmt.Sprintf("%s to %v.", verb("no longer applies", "no longer apply"), p.Leaves))
	}
	return append(lines, p.KeyMemory.describe()...)
}

// lostSettings returns the sorted keys of an earlier definition that a new definition lacks.
func lostSettings(earlier map[string]json.RawMessage, definition json.RawMessage) []string {
	var own map[string]json.RawMessage
	_ = json.Unmarshal(definition, &own) // The flag has checked it.
	return slices.DeleteFunc(slices.Sorted(maps.Keys(earlier)), func(key string) bool { return own[key] != nil })
}
