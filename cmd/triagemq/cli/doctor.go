package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// Doctor returns the doctor command, which shows the cluster's findings with their remedies.
func Doctor() Command {
	return Command{
		Name: "doctor", Args: "[flags]", Summary: "diagnose problems and suggest fixes", Run: doctor,
		Help: "Reports each problem of the cluster and its work, with its impact on messages and a suggested action. " +
			"It changes nothing. The nodes make the diagnosis, so the web UI and Prometheus show the same findings. " +
			"They cover nodes, quotas, lost publishes, queues, keys, streams and schedules, and " +
			"docs/reference/findings.md lists them. The most harmful come first. Repeats are folded, and a cause is " +
			"shown with its effect. The command also asks each node for its view of the cluster, which works without a quorum.\n\n" +
			"A finding that may be normal, such as a long job, is a note. Notes do not affect the exit code or the " +
			"JSON output.\n\n" +
			"The exit code is 0 if there are no problems, 4 if there are, and 1 if a check could not be completed.",
		Example: "triagemq doctor\ntriagemq doctor --json | jq -r '.[].code' | sort | uniq -c",
	}
}

func doctor(in *Invocation) error {
	cmd := in.newAPICommand()
	asJSON := cmd.fs.Bool("json", false, "print the findings as JSON")
	_, err := cmd.open(0)
	if err != nil {
		return err
	}
	cluster, err := cmd.statusOfAllNodes()
	if err != nil { // No node responds.
		return err
	}
	var found []finding
	err = askNewerNode(cmd.Client, func(node *api.Client) (err error) {
		found, err = getFindings(in.Context, node, api.Path("findings"))
		return err
	})
	if err == nil {
		err = cmd.checkAccess()
	}
	found = withWarnings(found, cluster.Warnings)
	note := standbyNote(&cluster)
	if note != "" && !*asJSON {
		output.Printf(in.Stdout, "Node %s. The active site is %s.\n\n", note, activeSiteText(&cluster.SiteState))
	}
	switch {
	case *asJSON:
		err = errors.Join(err, output.PrintJSON(in.Stdout, cmd.problemsAsJSON(found)))
	case err == nil && len(found) == 0 && note != "":
		output.Println(in.Stdout, standbyAllClear)
	case err == nil && len(found) == 0:
		output.Println(in.Stdout, allClear(cmd.seesAllQueues()))
	default:
		cmd.printFindings(found)
	}
	switch {
	case err != nil:
		return &exit.Error{Code: exit.Failed, Err: fmt.Errorf("some checks could not be completed: %w", err)}
	case slices.ContainsFunc(found, func(f finding) bool { return isProblem(f.Severity) }):
		return &exit.Error{Code: exit.Unhealthy}
	}
	return nil
}

// statusOfAllNodes returns the cluster's status with the warnings of the nodes in --url and of
// every other member that responds. During a partition, each side has its own.
func (cmd *apiCommand) statusOfAllNodes() (api.ClusterStatus, error) {
	ctx, named := cmd.in.Context, slices.Clone(cmd.URLs)
	known, err := api.GetCluster(ctx, cmd.Client)
	if err != nil {
		cmd.ResetNode()
		known, err = api.GetCluster(ctx, cmd.Client)
	}
	if err != nil {
		return known, err
	}
	cmd.AddURLs(known.OtherURLs(cmd.Client, ""))
	status, err := api.GetClusterFromAll(ctx, cmd.Client)
	// If its peers can reach a member, its management port may just be bound to loopback.
	status.Warnings = slices.DeleteFunc(status.Warnings, func(w api.Warning) bool {
		return w.Code == api.WarnNoAnswer && !slices.Contains(named, w.Node)
	})
	return status, err
}

// withWarnings puts the warnings that the findings lack in front of them.
func withWarnings(found []finding, warnings []api.Warning) []finding {
	var added []finding
	for _, w := range warnings {
		if slices.ContainsFunc(found, func(f finding) bool { return f.repeats(w) }) {
			continue
		}
		kind := findings.KindNode
		if w.Node == "" {
			kind = findings.KindCluster
		}
		var f finding
		f.Finding = schema.Finding{
			Code: string(w.Code), Severity: warningSeverity(w.Code).String(), Kind: string(kind),
			Name: w.Node, Summary: w.Text, Impact: w.Means, Actions: []schema.Action{{Text: w.Do}},
			Docs: w.Docs,
		}
		added = append(added, f)
	}
	return append(added, found...)
}

// warningSeverity returns the severity that a cluster warning has as a finding.
func warningSeverity(code broker.WarningCode) findings.Severity {
	if code == api.WarnNoAnswer || code == api.WarnOldVersion { // Only the CLI raises these.
		return findings.Warning
	}
	return findings.WarningSeverity(code)
}

// checkAccess returns an error if the cluster has queues and the user sees no virtual host. This
// user gets no findings about work, which would pass for a healthy cluster.
func (cmd *apiCommand) checkAccess() error {
	var vhosts []struct{ Name string }
	err := cmd.Get(cmd.in.Context, "/api/vhosts?columns=name", &vhosts)
	if err != nil || len(vhosts) > 0 {
		return err
	}
	totals, err := getOverview(cmd.in.Context, cmd.Client)
	if err != nil || totals.Objects.Queues == 0 {
		return err
	}
	return errors.New("no queue was checked, because the user has no access to any virtual host")
}

// seesAllQueues reports whether no queue of the cluster is hidden from the user.
func (cmd *apiCommand) seesAllQueues() bool {
	var visible queuePage
	err := cmd.Get(cmd.in.Context, api.Path("queues")+"?page=1&page_size=1&columns=name", &visible)
	if err != nil {
		return false
	}
	totals, err := getOverview(cmd.in.Context, cmd.Client)
	return err == nil && visible.Total >= totals.Objects.Queues
}

// problemJSON is an element of the output of doctor --json.
type problemJSON struct {
	Code      string `json:"code"`
	Severity  string `json:"severity"`
	Kind      string `json:"kind"`
	KindLabel string `json:"kind_label"`
	Name      string `json:"name,omitempty"`
	Path      string `json:"path,omitempty"` // of the object's page in the web UI

	// Node, Queue, Schedule and Feed are older than Kind and Name. A new kind needs no such field.
	Node     string `json:"node,omitempty"`
	VHost    string `json:"vhost,omitempty"`
	Queue    string `json:"queue,omitempty"`
	Schedule string `json:"schedule,omitempty"`
	Feed     string `json:"feed,omitempty"`

	Since time.Time `json:"since,omitzero"`
	What  string    `json:"what"`
	Means string    `json:"means"` // the impact on messages
	Do    string    `json:"do"`
	// Commands holds the shell commands that Do mentions.
	Commands []string        `json:"commands,omitempty"`
	Evidence json.RawMessage `json:"evidence,omitempty"`
	Docs     string          `json:"docs,omitempty"` // the section of the manual about the code

	Cause   *schema.FindingCause `json:"cause,omitempty"`
	IsCause bool                 `json:"is_cause,omitempty"`
	Fold    *schema.FindingFold  `json:"fold,omitempty"`
}

func (cmd *apiCommand) problemsAsJSON(found []finding) []problemJSON {
	connection := connectionFlags(cmd.client, cmd.in.Getenv)
	problems := []problemJSON{}
	for _, f := range found {
		if isProblem(f.Severity) {
			problems = append(problems, f.asJSON(connection))
		}
	}
	return problems
}

func (f *finding) asJSON(connection string) problemJSON {
	p := problemJSON{
		Code: f.Code, Severity: f.Severity, VHost: f.VHost, Since: f.Since, What: f.Summary, Means: f.Impact,
		Evidence: f.Evidence, Kind: f.Kind, Name: f.Name,
		Docs: findings.Code(f.Code).Docs(), Cause: f.Cause, IsCause: f.IsCause, Fold: f.Fold,
	}
	// A warning has no label and no path, and neither has the finding of a node before 0.6.0.
	object := findings.Object{Kind: findings.Kind(f.Kind), VHost: f.VHost, Name: f.Name}
	p.KindLabel = cmp.Or(f.KindLabel, object.Kind.Traits().Label)
	p.Path = cmp.Or(f.Path, object.Path())

	var evidence struct {
		Node     string
		StoredIn string `json:"stored_in"`
	}
	_ = json.Unmarshal(f.Evidence, &evidence) // A warning has no evidence.
	switch object.Kind {
	case findings.KindCluster:
		p.Node = evidence.Node
	case findings.KindNode:
		p.Node = f.Name
	case findings.KindQueue, findings.KindStream:
		p.Queue = f.Name
	case findings.KindExchange:
		p.Queue = evidence.StoredIn
	case findings.KindSchedule:
		p.Schedule = f.Name
	case findings.KindFeed:
		p.Feed = f.Name
	}
	var steps []string
	for _, a := range f.Actions {
		step := a.Text
		if a.Command != "" {
			command := withFlags(a.Command, connection)
			step += ": " + command
			p.Commands = append(p.Commands, command)
		}
		steps = append(steps, step)
	}
	p.Do = strings.Join(steps, "\n")
	return p
}
