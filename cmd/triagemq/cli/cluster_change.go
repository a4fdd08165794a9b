package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// clusterChange holds the flags and the result of a command that changes the leader or the
// membership of the cluster.
type clusterChange struct {
	in      *Invocation
	fs      *flag.FlagSet
	client  *api.Options
	timeout time.Duration
	yes     bool
	asJSON  bool
	report  changeReport
}

// changeReport is the --json output of a clusterChange, for success and failure alike. Every field
// is always present. The fields are documented in changeJSONDetails.
type changeReport struct {
	Command  string `json:"command"` // transfer-leader, remove, leave or set-clock
	ExitCode int    `json:"exit_code"`
	// Error is empty on success. Otherwise it is the API's name for the error if a node refused the
	// request, or else the name of the exit code.
	Error        string   `json:"error"`
	Reason       string   `json:"reason"`        // the error message
	Asked        string   `json:"asked"`         // the node that received the request, if any
	Node         string   `json:"node"`          // the new leader, or the departing node
	Server       string   `json:"server"`        // the server ID of Node
	LeaderBefore string   `json:"leader_before"` // empty if unknown
	Leader       string   `json:"leader"`        // as last observed; empty if unknown
	Term         uint64   `json:"term"`          // as last observed
	Members      []string `json:"members"`       // node names, as last observed
}

// errorNames maps exit codes to names, for errors that did not come with a name from a node.
var errorNames = map[int]string{exit.Failed: "failed", exit.Usage: "usage", exit.Refused: "refused", exit.Unknown: "outcome_unknown"}

func (in *Invocation) newClusterChange(timeout time.Duration) *clusterChange {
	fs := in.Flags()
	ch := &clusterChange{in: in, fs: fs, client: in.ClientFlags(fs), report: changeReport{Command: in.Command.Name, Members: []string{}}}
	fs.DurationVar(&ch.timeout, "timeout", timeout, "how long to wait for the change to take effect")
	fs.BoolVar(&ch.asJSON, "json", false, "print the result as JSON, including errors")
	return ch
}

func (ch *clusterChange) addYesFlag() {
	addYesFlag(ch.fs, &ch.yes)
}

// run calls work and prints the text that work returns. With --json it prints the report instead.
func (ch *clusterChange) run(work func() (string, error)) error {
	text, err := work()
	switch {
	case errors.Is(err, flag.ErrHelp):
		return err
	// Parsing may have failed at an earlier flag, before it reached --json.
	case !ch.asJSON && !slices.Contains(ch.in.Args, "--json"):
		if err == nil {
			_, err = output.Println(ch.in.Stdout, text)
		}
		return err
	}
	ch.report.setError(err)
	ch.report.Reason = ch.in.redact(ch.report.Reason)
	if printErr := output.PrintJSON(ch.in.Stdout, ch.report); printErr != nil || err == nil {
		return printErr
	}
	return &exit.Error{Code: ch.report.ExitCode}
}

func (r *changeReport) setError(err error) {
	if err == nil {
		return
	}
	r.ExitCode, r.Reason = exit.CodeOf(err), err.Error()
	r.Error = errorNames[r.ExitCode]
	var respErr *api.ResponseError
	if errors.As(err, &respErr) && respErr.Name != "" {
		r.Error = respErr.Name
	}
}

// setCluster records the current leader, term and members.
func (r *changeReport) setCluster(status *api.ClusterStatus) {
	r.Leader, r.Term, r.Members = status.Leader, status.Term, []string{}
	for _, m := range status.Nodes {
		r.Members = append(r.Members, m.ID)
	}
}

// setNode records the node that the change applies to.
func (r *changeReport) setNode(m *api.Member) { r.Node, r.Server = m.ID, m.Server }

// open creates the client and returns the status of the cluster before the change. It fails if the
// cluster has no quorum to carry out a change. Sending the request anyway could produce a
// misleading login error, because a node that started without a quorum has not loaded its users.
func (ch *clusterChange) open() (*api.Client, api.ClusterStatus, error) {
	if ch.timeout <= 0 {
		return nil, api.ClusterStatus{}, exit.UsageErrorf("--timeout %v: must be greater than 0", ch.timeout)
	}
	c, err := ch.client.Open()
	if err != nil {
		return nil, api.ClusterStatus{}, err
	}
	status, err := api.GetCluster(ch.in.Context, c)
	if err != nil {
		return nil, status, err
	}
	ch.report.setCluster(&status)
	ch.report.Asked, ch.report.LeaderBefore = status.Asked, status.Leader
	return c, status, status.CheckAvailable()
}

func (ch *clusterChange) confirm(question string) error { return ch.in.confirm(ch.yes, question) }

// submit posts the change through c, and then polls through watcher until observed returns true. It
// also polls if the response was lost or the node reported an unknown outcome. If watcher is nil,
// the node's response decides the result.
func (ch *clusterChange) submit(c, watcher *api.Client, body any, observed func(status *api.ClusterStatus) bool) error {
	start := time.Now()
	ctx, cancel := context.WithTimeout(ch.in.Context, ch.timeout)
	err := c.Post(ctx, "/api/cluster/"+ch.report.Command, body, nil)
	cancel()
	if err != nil && !api.IsOutcomeUnknown(err) {
		return err
	}
	if watcher == nil && err != nil {
		return &exit.Error{Code: exit.Unknown, Err: fmt.Errorf("the outcome is unknown. Run \"triagemq cluster status\" against another node to check: %w", err)}
	}
	if watcher == nil {
		return nil
	}
	// Poll for the rest of --timeout, but long enough for at least one request.
	waitErr := awaitCluster(ch.in.Context, watcher, max(ch.timeout-time.Since(start), api.ProbeTimeout+api.ClusterTimeout), func(status *api.ClusterStatus) bool {
		ch.report.setCluster(status)
		return observed(status)
	})
	if waitErr != nil {
		return errors.Join(waitErr, err)
	}
	return nil
}

// awaitCluster polls the status of the cluster until observed returns true. After the timeout it
// returns an error with the exit code exit.Unknown.
func awaitCluster(ctx context.Context, c *api.Client, timeout time.Duration, observed func(status *api.ClusterStatus) bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		status, err := api.GetCluster(ctx, c)
		if err != nil {
			c.ResetNode() // the selected node may be the departing one
		} else if observed(&status) {
			return nil
		}
		select {
		case <-ctx.Done():
			return &exit.Error{Code: exit.Unknown, Err: errors.New("the change was not observed within --timeout, but it may still take effect. Run \"triagemq cluster status\" to check")}
		case <-tick.C:
		}
	}
}

// changeJSONDetails documents the --json output of transfer-leader, remove and leave.
const changeJSONDetails = "With --json, the command prints one object, even if it fails. Every field is always present.\n\n" +
	"  command, exit_code      the name of the command and its exit code\n" +
	"  error                   empty on success, and otherwise an error name of the API, or failed,\n" +
	"                          usage, refused or outcome_unknown\n" +
	"  reason                  the error message\n" +
	"  asked                   the node that received the request\n" +
	"  node, server            the name and the unique server ID, such as n1-211aaaad, of the node\n" +
	"                          that becomes the leader or is removed\n" +
	"  leader_before           the leader before the change\n" +
	"  leader, term, members   the leader, its term and the members when the command last checked"
