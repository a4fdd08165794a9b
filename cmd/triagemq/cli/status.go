package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// Status returns the status command, which summarizes the cluster and its queues.
func Status() Command {
	return Command{
		Name: "status", Args: "[flags]", Summary: "summarize the cluster, its jobs and its problems", Run: showStatus,
		Help: "Shows the health of the cluster, the number of jobs in each state, and the most severe findings. " +
			"As for \"triagemq cluster status\", the exit code is 4 if the cluster has warnings. Other findings " +
			"do not affect the exit code. For a check that includes them, use \"triagemq doctor\".",
	}
}

// overview holds the totals of the cluster.
type overview struct {
	Jobs   *struct{ Ready, Limited, Unacked, Retrying, Scheduled, Dead int } `json:"job_totals"`
	Queues struct {
		Ready   int `json:"messages_ready"`
		Unacked int `json:"messages_unacknowledged"`
	} `json:"queue_totals"`
	Objects struct{ Queues, Connections, Consumers int } `json:"object_totals"`
	Stats   messageRates                                 `json:"message_stats"`
	raw     json.RawMessage
}

func getOverview(ctx context.Context, c *api.Client) (o overview, err error) {
	if err := c.Get(ctx, "/api/overview?columns=job_totals,queue_totals,object_totals,message_stats", &o.raw); err != nil {
		return o, err
	}
	err = json.Unmarshal(o.raw, &o)
	return o, err
}

// jobs describes how many jobs are in each state.
func (o *overview) jobs() string {
	j := o.Jobs
	if j == nil { // an older node
		return fmt.Sprintf("%d ready, %d unacked", o.Queues.Ready, o.Queues.Unacked)
	}
	limited := ""
	if j.Limited > 0 {
		limited = fmt.Sprintf(" (%d limited)", j.Limited)
	}
	return fmt.Sprintf("%d ready%s, %d unacked, %d retrying, %d scheduled, %d dead", j.Ready, limited, j.Unacked, j.Retrying, j.Scheduled, j.Dead)
}

func (o *overview) rates() string {
	return fmt.Sprintf("%.1f published/s, %.1f acked/s", o.Stats.Publish.Rate, o.Stats.Ack.Rate)
}

// standbyAllClear replaces allClear on a standby, which has no findings about work.
const standbyAllClear = "No problems found with the nodes. A standby does not check queues, so ask the active site too."

// statusRowsMax is the number of findings, and of queues with problems, that status shows.
const statusRowsMax = 10

func showStatus(in *Invocation) error {
	cmd := in.newAPICommand()
	asJSON := cmd.fs.Bool("json", false, "print the status as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	cluster, err := api.GetClusterFromAll(in.Context, cmd.Client)
	if err != nil {
		return err
	}
	// The cluster's health comes first, because it needs no login on the node's own machine.
	if !*asJSON {
		printClusterSummary(in.Stdout, &cluster)
	}
	totals, err := getOverview(in.Context, cmd.Client)
	if err != nil {
		return err
	}
	page, err := queueQuery{order: troubleFirst, limit: statusRowsMax}.fetch(in.Context, cmd.Client)
	if err != nil {
		return err
	}
	troubled, items := []queueInfo{}, []json.RawMessage{}
	for i, q := range page.queues {
		if q.hasProblem() {
			troubled, items = append(troubled, q), append(items, page.Items[i])
		}
	}
	var found findingPage
	err = askNewerNode(cmd.Client, func(node *api.Client) (err error) {
		if *asJSON {
			found, err = getFindingPage(in.Context, node, "", statusRowsMax)
		} else {
			found, err = getFindingRows(in.Context, node, statusRowsMax)
		}
		return err
	})
	isOlder := errors.Is(err, errNoFindings)
	if isOlder {
		in.warn(err.Error())
	} else if err != nil {
		return err
	}
	if *asJSON {
		all := map[string]any{"cluster": cluster.Raw, "overview": totals.raw, "queues": items, "findings": found.Items}
		return cmp.Or(output.PrintJSON(in.Stdout, all), healthError(&cluster))
	}
	seesAllQueues := page.Total >= totals.Objects.Queues
	printJobSummary(in.Stdout, labelWidthOf(&cluster), &totals, troubled, seesAllQueues)
	printFindingSummary(in.Stdout, &found, cluster.Warnings)
	switch {
	case found.Total+len(cluster.Warnings) > 0:
		output.Printf(in.Stdout, "\nFor advice: triagemq doctor\n")
	case cluster.Own().IsStandby():
		output.Printf(in.Stdout, "\n%s\n", standbyAllClear)
	case !isOlder:
		output.Printf(in.Stdout, "\n%s\n", allClear(seesAllQueues))
	}
	if totals.Jobs != nil && totals.Jobs.Limited > 0 {
		output.Println(in.Stdout, "To see the queues with limited jobs: triagemq queue list --sort ready")
	}
	if totals.Jobs != nil && totals.Jobs.Dead > 0 {
		output.Println(in.Stdout, "To see the dead letters: triagemq dead list")
	}
	return healthError(&cluster)
}

func printClusterSummary(w io.Writer, s *api.ClusterStatus) {
	t := output.NewFields()
	t.Row("Cluster", fmt.Sprintf("%d of %d voters reachable, leader %s; tolerates %s",
		s.Quorum.Reachable, s.Quorum.Voters, cmp.Or(s.Leader, "none"), output.Count(s.Quorum.MayFail, "node failure")))
	addSiteRows(t, s)
	for _, warning := range s.Warnings {
		t.Row("WARNING", warning.Text)
	}
	t.Print(w)
}

// labelWidthOf returns the length of the longest label that printClusterSummary prints.
func labelWidthOf(s *api.ClusterStatus) int {
	if s.HasSites() {
		return len("Active site")
	}
	return len("Cluster")
}

// printJobSummary prints the totals and the queues with problems. The totals other than the jobs
// cover the whole cluster. They line up with the cluster's summary, which has been printed.
func printJobSummary(w io.Writer, labelWidth int, o *overview, troubled []queueInfo, seesAllQueues bool) {
	t := output.NewFields()
	t.Row(fmt.Sprintf("%-*s", labelWidth, "Clients"), output.Count(o.Objects.Connections, "connection")+", "+output.Count(o.Objects.Consumers, "consumer"))
	t.Row("Queues", o.Objects.Queues)
	if o.Jobs != nil && !seesAllQueues {
		t.Row("Jobs", o.jobs()+" (in your virtual hosts)")
	} else {
		t.Row("Jobs", o.jobs())
	}
	t.Row("Rates", o.rates())
	t.Print(w)
	if len(troubled) > 0 {
		output.Println(w)
		queueTable(troubled, output.Width(w), false).Print(w)
	}
}

// printFindingSummary prints the summary of each finding, except for the warnings that
// printClusterSummary has printed.
func printFindingSummary(w io.Writer, page *findingPage, printed []api.Warning) {
	rows := slices.DeleteFunc(slices.Clone(page.Items), func(f finding) bool {
		return slices.ContainsFunc(printed, f.repeats)
	})
	if len(rows) > 0 {
		t := output.NewTable("SEVERITY", "FINDING").Wrap("FINDING")
		for _, f := range rows {
			t.Row(f.Severity, f.headline())
		}
		output.Println(w)
		t.Print(w)
	}
	rest := page.Total - len(page.Items)
	if rest > 0 {
		output.Printf(w, "and %d more\n", rest)
	}
}
