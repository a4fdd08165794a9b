package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// Status returns the status command, which summarizes the cluster and its queues.
func Status() Command {
	return Command{
		Name: "status", Args: "[flags]", Summary: "summarize the cluster, its jobs and the queues in trouble", Run: showStatus,
		Help: "Shows the health of the cluster, the number of jobs in each state, and the queues that need attention. " +
			"As for \"triagemq cluster status\", the exit code is 4 if the cluster has warnings. The state of the " +
			"queues does not affect the exit code. For a check that includes them, use \"triagemq doctor\".",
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

// statusQueuesMax is the number of queues in trouble that status shows.
const statusQueuesMax = 10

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
	page, err := queueQuery{order: troubleFirst, limit: statusQueuesMax + 1}.fetch(in.Context, cmd.Client)
	if err != nil {
		return err
	}
	troubled, items := []queueInfo{}, []json.RawMessage{}
	for i, q := range page.queues {
		if q.isInTrouble() {
			troubled, items = append(troubled, q), append(items, page.Items[i])
		}
	}
	if !*asJSON {
		printJobSummary(in.Stdout, &totals, troubled, page.Total)
		if len(troubled)+len(cluster.Warnings) > 0 {
			output.Println(in.Stdout, "For advice: triagemq doctor")
		}
	} else if err := output.PrintJSON(in.Stdout, map[string]any{"cluster": cluster.Raw, "overview": totals.raw, "queues": items[:min(len(items), statusQueuesMax)]}); err != nil {
		return err
	}
	return healthError(&cluster)
}

func printClusterSummary(w io.Writer, s *api.ClusterStatus) {
	t := output.NewFields()
	t.Row("Cluster", fmt.Sprintf("%d of %d voters reachable, leader %s; tolerates %s",
		s.Quorum.Reachable, s.Quorum.Voters, cmp.Or(s.Leader, "none"), output.Count(s.Quorum.MayFail, "node failure")))
	for _, warning := range s.Warnings {
		t.Row("WARNING", warning.Text)
	}
	t.Print(w)
}

// printJobSummary prints the totals and the queues in trouble. The totals other than the jobs cover
// the whole cluster, and visible is the number of queues that the user can see.
func printJobSummary(w io.Writer, o *overview, troubled []queueInfo, visible int) {
	t := output.NewFields()
	t.Row("Clients", output.Count(o.Objects.Connections, "connection")+", "+output.Count(o.Objects.Consumers, "consumer"))
	t.Row("Queues", o.Objects.Queues)
	if o.Jobs != nil && visible < o.Objects.Queues {
		t.Row("Jobs", o.jobs()+" (in your virtual hosts)")
	} else {
		t.Row("Jobs", o.jobs())
	}
	t.Row("Rates", o.rates())
	t.Print(w)
	output.Println(w)
	if len(troubled) > 0 {
		queueTable(troubled[:min(len(troubled), statusQueuesMax)], output.Width(w), false).Print(w)
		if len(troubled) > statusQueuesMax {
			output.Println(w, "and more: triagemq queue list")
		}
		output.Printf(w, "\nFor details: triagemq queue show %s%s\n", output.ShellWord(troubled[0].Name), vhostSuffix(troubled[0].VHost))
		return
	}
	if visible < o.Objects.Queues {
		output.Println(w, "No queue that you can access has a backlog or retrying jobs.")
	} else {
		output.Println(w, "No queue has a backlog or retrying jobs.")
	}
	if o.Jobs != nil && o.Jobs.Limited > 0 {
		output.Println(w, "Limited jobs do not count as a backlog. To see them: triagemq queue list --sort ready")
	}
	if o.Jobs != nil && o.Jobs.Dead > 0 {
		output.Println(w, "To see the dead letters: triagemq dead list")
	}
}
