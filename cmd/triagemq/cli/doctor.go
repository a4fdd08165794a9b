package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// Doctor returns the doctor command, which diagnoses problems and suggests fixes.
func Doctor() Command {
	return Command{
		Name: "doctor", Args: "[flags]", Summary: "diagnose problems and suggest fixes", Run: doctor,
		Help: "Checks the cluster and reports each problem with its impact on messages and a suggested action. It " +
			"changes nothing. It looks for:\n\n" +
			"  - memory and disk alarms\n" +
			"  - virtual hosts that use 80% of a quota or more, and quotas that the nodes cannot hold\n" +
			"  - postponed messages, and reindexing that an alarm has paused\n" +
			"  - unreachable or lagging nodes, and a quorum that cannot tolerate another failure\n" +
			"  - clock differences and mixed versions\n" +
			"  - time zone data that is old or differs between nodes\n" +
			"  - certificates that expire within 30 days\n" +
			"  - jobs that failed and are waiting to be retried, with the last error\n" +
			"  - queues that are paused, have no consumers, or have stuck or slow consumers\n" +
			"  - queues that are working off a spike\n" +
			"  - consumer names of a stream that retention has overtaken\n" +
			"  - messages that were dead-lettered in the last hour\n" +
			"  - schedules whose last run failed, or whose cron expression is ambiguous or has changed its meaning\n" +
			"  - subscriptions of SNS topics whose filter policy is invalid\n" +
			"  - paused keys, and key settings that have no effect\n" +
			"  - consumers whose prefetch or acknowledgement mode defeats a queue's fairness, order or limits\n\n" +
			"Scheduled jobs, delay queues and jobs that a limit holds back are not problems. A job that has been running for a long time while no " +
			"others wait gets a note, which does not affect the exit code or the JSON output. " +
			"Findings about time zone data are also only notes, unless a schedule depends on that data.\n\n" +
			"The exit code is 0 if there are no problems, 4 if there are, and 1 if a check could not be completed.",
		Example: "triagemq doctor\ntriagemq doctor --json | jq -r '.[].code' | sort | uniq -c",
	}
}

// finding is one problem that doctor reports.
type finding struct {
	Code     string `json:"code"` // a cluster warning's code, or one of doctor's own
	Node     string `json:"node,omitempty"`
	VHost    string `json:"vhost,omitempty"`
	Queue    string `json:"queue,omitempty"`
	Schedule string `json:"schedule,omitempty"`
	What     string `json:"what"`
	Means    string `json:"means"` // the impact on messages
	Do       string `json:"do"`
	// Commands holds the shell commands that Do mentions.
	Commands []string `json:"commands,omitempty"`

	advice []string // the text that introduces each of Commands
}

// withCommand returns f with a further action, which consists of advice and a command to paste.
func (f finding) withCommand(advice, command string) finding {
	if f.Do != "" {
		f.Do += "\n"
	}
	f.Do += advice + ": " + command
	f.advice, f.Commands = append(slices.Clip(f.advice), advice), append(slices.Clip(f.Commands), command)
	return f
}

// doctorRun collects the findings of one run of doctor.
type doctorRun struct {
	*api.Client
	ctx      context.Context
	findings []finding
	notes    []finding // observations that may be normal
	// connection holds the connection flags that suggested commands must repeat.
	connection   string
	lookups      int // requests for single messages so far
	ruleLookups  int // requests for the rules of single queues so far
	featureLevel uint32
	members      []api.Member
	hasAlarm     bool // a node has a memory or disk alarm
	queuesSeen   int  // queues that the user may list
	// holdsDeadLetters is the set of queues that store dead letters, keyed by virtual host and
	// name. Such queues are not expected to have consumers.
	holdsDeadLetters map[[2]string]bool
}

const (
	certificateWarningDays = 30 // warn this long before a certificate expires
	// deadLetterMaxAge is the age above which dead letters are not reported, because the operator
	// has presumably seen them.
	deadLetterMaxAge   = time.Hour
	findingsPerCodeMax = 5 // further findings with the same code are only counted
)

func doctor(in *Invocation) error {
	fs := in.Flags()
	flags := in.ClientFlags(fs)
	asJSON := fs.Bool("json", false, "print the findings as JSON")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	d := &doctorRun{Client: c, ctx: in.Context, findings: []finding{}, connection: connectionFlags(flags, in.Getenv), holdsDeadLetters: map[[2]string]bool{}}
	if err := d.checkCluster(); err != nil { // no node responds, so the other checks are pointless
		return err
	}
	err = joinDistinct(d.checkCertificates(), d.checkQuotas(), d.checkDeadLetters(), d.checkQueues(),
		d.checkSchedules(), d.checkZoneData(time.Now()))
	d.diagnoseSubscriptions()
	if *asJSON {
		err = errors.Join(err, output.PrintJSON(in.Stdout, d.findings))
	} else {
		allClear := err == nil && len(d.findings)+len(d.notes) == 0
		if allClear && !d.sawAllQueues() {
			output.Println(in.Stdout, "No problems found in the virtual hosts that you can access.")
		} else {
			printFindings(in.Stdout, d.findings, allClear)
		}
		printNotes(in.Stdout, d.notes)
	}
	switch {
	case err != nil:
		return &exit.Error{Code: exit.Failed, Err: fmt.Errorf("some checks could not be completed: %w", err)}
	case len(d.findings) > 0:
		return &exit.Error{Code: exit.Unhealthy}
	}
	return nil
}

// sawAllQueues reports whether no queue of the cluster is hidden from the user.
func (d *doctorRun) sawAllQueues() bool {
	totals, err := getOverview(d.ctx, d.Client)
	return err == nil && d.queuesSeen >= totals.Objects.Queues
}

// joinDistinct joins errors and omits repeated causes. For example, a failed login fails every
// check in the same way.
func joinDistinct(errs ...error) error {
	var distinct []error
	for _, err := range errs {
		if err != nil && !slices.ContainsFunc(distinct, func(seen error) bool { return strings.HasSuffix(err.Error(), seen.Error()) }) {
			distinct = append(distinct, err)
		}
	}
	return errors.Join(distinct...)
}

// checkCluster collects the warnings of the nodes in --url and of every other member that responds.
// It also reports mixed versions.
func (d *doctorRun) checkCluster() error {
	named := slices.Clone(d.URLs)
	known, err := api.GetCluster(d.ctx, d.Client)
	if err != nil {
		d.ResetNode()
		if known, err = api.GetCluster(d.ctx, d.Client); err != nil {
			return err
		}
	}
	d.AddURLs(known.OtherURLs(d.Client, ""))
	status, err := api.GetClusterFromAll(d.ctx, d.Client)
	if err != nil {
		return err
	}
	d.featureLevel, d.members = status.FeatureLevel, status.Nodes
	versions := map[string][]string{}
	for _, m := range status.Nodes {
		versions[m.Version] = append(versions[m.Version], m.ID)
	}
	for _, w := range status.Warnings {
		if w.Code == "no_answer" && !slices.Contains(named, w.Node) {
			// The member's peers can reach it, so its management port may just be bound to
			// loopback.
			continue
		}
		d.hasAlarm = d.hasAlarm || w.Code == "alarm"
		d.findings = append(d.findings, finding{Code: string(w.Code), Node: w.Node, What: w.Text, Means: w.Means, Do: w.Do})
	}
	if len(versions) > 1 {
		var parts []string
		for version, nodes := range versions {
			parts = append(parts, fmt.Sprintf("%s on %s", cmp.Or(version, "unknown version"), strings.Join(nodes, ", ")))
		}
		slices.Sort(parts)
		d.findings = append(d.findings, finding{
			Code: "versions", What: "nodes run different versions: " + strings.Join(parts, "; "), Means: "messages are safe, but new features stay disabled until every node is upgraded", Do: "finish the upgrade, one node at a time",
		})
	}
	return nil
}

// checkCertificates reports certificates that expire soon or cannot be read.
func (d *doctorRun) checkCertificates() error {
	var respErr *api.ResponseError
	err := d.Get(d.ctx, fmt.Sprintf("/api/health/checks/certificate-expiration/%d/days", certificateWarningDays), nil)
	if !errors.As(err, &respErr) || respErr.Status != http.StatusServiceUnavailable {
		return err
	}
	var bad struct {
		Expired []struct {
			Node, Protocol string
			Own            json.RawMessage `json:"certfile_expires_on"`
			Authorities    json.RawMessage `json:"cacertfile_expires_on"`
			File           string          `json:"certfile"`
		}
	}
	if json.Unmarshal(respErr.Body, &bad) != nil || len(bad.Expired) == 0 {
		return err
	}
	for _, c := range bad.Expired {
		d.findings = append(d.findings, finding{
			Code: "certificate", Node: c.Node, What: fmt.Sprintf("a certificate of node %s for %s expires within %d days or cannot be read (node certificate: %s, CA certificates: %s)", c.Node, c.Protocol, certificateWarningDays, c.Own, c.Authorities),
			Means: "clients that use TLS cannot connect after the certificate expires", Do: "replace " + cmp.Or(c.File, "the certificate") + "; the node reloads it automatically",
		})
	}
	return nil
}

// checkDeadLetters reports recent dead letters. It fills in holdsDeadLetters, so it must run before
// checkQueues.
func (d *doctorRun) checkDeadLetters() error {
	var vhosts []struct{ Name string }
	if err := d.Get(d.ctx, "/api/vhosts?columns=name", &vhosts); err != nil {
		return err
	}
	if len(vhosts) == 0 {
		return d.checkHiddenQueues()
	}
	var errs []error
	for _, v := range vhosts {
		var resp struct{ Groups []schema.DeadGroup }
		if err := d.Get(d.ctx, api.Path("dead-letters", v.Name), &resp); err != nil {
			errs = append(errs, fmt.Errorf("listing dead letters in virtual host %s: %w", v.Name, err))
		}
		for _, g := range resp.Groups {
			d.holdsDeadLetters[[2]string{v.Name, g.Queue}] = true
			if time.Since(g.Last) > deadLetterMaxAge {
				continue
			}
			why := g.Reason
			if g.Failure != "" {
				why += ": " + output.OneLine(g.Failure, 100)
			}
			d.findings = append(d.findings, finding{
				Code: "dead_letters", VHost: v.Name, Queue: g.DiedIn, What: fmt.Sprintf("queue %s dead-lettered %s (%s), most recently %s ago", queueLabel(v.Name, g.DiedIn), output.Messages(g.Count), why, output.Duration(time.Since(g.Last))),
				Means: fmt.Sprintf("the messages are stored in %s and have not been processed", output.OneLine(g.Queue, 100)),
			}.withCommand("look at the newest message", d.command("message show", v.Name, []string{g.Queue, g.Example})).
				withCommand("fix the cause, then replay the messages", d.replayCommand(v.Name, &g)))
		}
	}
	return errors.Join(errs...)
}

// checkHiddenQueues is for a user who sees no virtual host. It returns an error if the cluster has
// queues, because the API gives this user empty lists, which would pass for a healthy cluster.
func (d *doctorRun) checkHiddenQueues() error {
	totals, err := getOverview(d.ctx, d.Client)
	if err != nil || totals.Objects.Queues == 0 {
		return err
	}
	return errors.New("no queue was checked, because the user has no access to any virtual host")
}
