package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
)

const dataLossFlag = "yes-i-may-lose-data"

// unconfirmedTimeout limits the wait for a promotion that may never have begun.
const unconfirmedTimeout = time.Minute

// promotion is the response of /api/standby/promotion, and the --json output of "standby promote".
type promotion struct {
	replicated.Promotion
	NowMillis int64  `json:"now_ms"`
	Refused   string `json:"refused,omitempty"`
	// NewCluster is the ID of the promoted site's cluster. It is set once that site serves clients.
	NewCluster string `json:"new_cluster,omitempty"`
}

func promoteSite(in *Invocation) error {
	cmd := in.newAPICommand()
	confirmed := cmd.fs.Bool(dataLossFlag, false, "promote the site; without this flag, only show what may be lost")
	force := cmd.fs.Bool("force", false, "promote even if most nodes of the standby site do not answer")
	timeout := cmd.fs.Duration("timeout", 10*time.Minute, "how long to wait for the site to serve clients")
	asJSON := cmd.fs.Bool("json", false, "print the plan and the result as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	if *timeout <= 0 {
		return exit.UsageErrorf("--timeout %v: must be greater than 0", *timeout)
	}
	views, err := api.GetSiteViews(in.Context, cmd.Client)
	if err != nil {
		return err
	}
	standby, err := standbyToPromote(views)
	if err != nil {
		return err
	}
	var plan promotion
	err = cmd.at(standby).Get(in.Context, fmt.Sprint("/api/standby/promotion?force=", *force), &plan)
	if err != nil {
		return err
	}
	progress := in.Stdout
	if *asJSON {
		progress = in.Stderr
	}
	if standby.Role == broker.RoleStandby || plan.Refused == "" { // Halfway through a switch, either site will do.
		plan.print(progress, standby.Fence != nil)
	}
	switch {
	case plan.Refused != "":
		err = api.Refusal("refused", "nothing was changed: %s", plan.Refused)
	case !*confirmed:
		err = exit.UsageErrorf("nothing was changed. To promote the site %s, run the command again with --%s",
			plan.Site, dataLossFlag)
	default:
		cmd.URLs = urlsOfSite(views, standby.Site) // The old site may be slow to fail.
		err = cmd.promote(standby, &plan, *force, *timeout, progress)
	}
	if *asJSON {
		err = cmp.Or(err, output.PrintJSON(in.Stdout, plan))
	}
	return err
}

// standbyToPromote returns a standby of the current cluster. If there is none, it returns another
// node, which explains why it cannot be promoted.
func standbyToPromote(views api.SiteViews) (*api.SiteView, error) {
	best := views.Best()
	isCandidate := func(v *api.SiteView) bool { return v.Cluster == best.Cluster && v.Role == broker.RoleStandby }
	chosen := views.Prefer(isCandidate, func(v *api.SiteView) bool { return v.Cluster == best.Cluster })
	for _, v := range views {
		if isCandidate(&v) && v.Site != chosen.Site {
			return nil, exit.UsageErrorf("--url has standbys of the sites %s and %s; give only those of one site",
				chosen.Site, v.Site)
		}
	}
	return chosen, nil
}

func urlsOfSite(views api.SiteViews, site string) (urls []string) {
	for _, v := range views {
		if v.Site == site {
			urls = append(urls, v.URL)
		}
	}
	return urls
}

func (p *promotion) print(w io.Writer, isFenced bool) {
	t := output.NewTable("NODE", "SITE", "LAST ENTRY", "WRITTEN", "LAST CONTACT WITH A LEADER")
	var silent []string
	var oldSite string
	for _, n := range p.Nodes {
		if n.Voter && n.Site != p.Site {
			oldSite = n.Site
		}
		if !n.Reachable {
			t.Row(n.Name, n.Site, "no answer", "", "")
			if n.Site == p.Site {
				silent = append(silent, n.Name)
			}
			continue
		}
		t.Row(n.Name, n.Site, n.Index, p.timeText(n.EntryAtMillis, "unknown"),
			p.timeText(n.ContactAtMillis, "none since it started"))
	}
	t.Print(w)
	if p.Refused != "" {
		return
	}
	chosen := p.chosen()
	losses := []string{
		fmt.Sprintf("Everything that the site %s wrote after log entry %d would be lost, including confirmed messages. "+
			"That entry's time is %s. If the cluster was idle since then, nothing is lost.",
			oldSite, chosen.Index, p.timeText(chosen.EntryAtMillis, "unknown")),
		"Acknowledgements after that entry would be lost too, so consumers would get those messages again.",
		"All messages are marked as redelivered. Queues that are not durable are deleted.",
	}
	if !isFenced {
		losses = append(losses, fmt.Sprintf("The site %s may still be serving clients and running schedules. "+
			"It stops when the sites can reach each other again. "+
			"If you can reach it, stop it first with \"triagemq standby fence\".", oldSite))
	}
	if len(silent) > 0 {
		names := strings.Join(silent, ", ")
		losses = append(losses, "These standbys did not answer, and may have more data: "+names+".")
	}
	output.Printf(w, "\nA promotion makes the site %s active with the data of %s.\n\nWARNING:\n", p.Site, chosen.Name)
	for _, loss := range losses {
		prefix := " - "
		for line := range strings.SplitSeq(wrapText(loss, findingsWidth(w)-len(prefix)), "\n") {
			output.Println(w, prefix+line)
			prefix = "   "
		}
	}
}

func (p *promotion) chosen() replicated.Position {
	i := slices.IndexFunc(p.Nodes, func(n replicated.Position) bool { return n.Server == p.Chosen })
	if i < 0 {
		return replicated.Position{Name: p.Chosen}
	}
	return p.Nodes[i]
}

func (p *promotion) timeText(unixMillis int64, ifUnknown string) string {
	if unixMillis == 0 {
		return ifUnknown
	}
	return fmt.Sprintf("%s (%s ago)", millisText(unixMillis), ageText(p.NowMillis-unixMillis))
}

// promote makes the promotion, and waits through the restarts of the site's nodes.
func (cmd *apiCommand) promote(
	standby *api.SiteView, plan *promotion, force bool, timeout time.Duration, progress io.Writer,
) error {
	ctx, cancel := context.WithTimeout(cmd.in.Context, siteChangeTimeout)
	defer cancel()
	postErr := cmd.at(standby).Post(ctx, "/api/standby/promotion", map[string]bool{"force": force}, plan)
	// The restart may cut the connection, either to this command or between the nodes.
	if postErr != nil && !api.IsOutcomeUnknown(postErr) && !isNotNow(postErr) {
		return postErr
	}
	if postErr != nil {
		cmd.in.warn("the node did not report whether the promotion began: " + postErr.Error())
		timeout = min(timeout, unconfirmedTimeout)
	}
	output.Printf(progress, "\nWaiting for %s to restart and for the site %s to serve clients.\n",
		plan.chosen().Name, plan.Site)
	ctx, cancel = context.WithTimeout(cmd.in.Context, timeout)
	defer cancel()
	for ctx.Err() == nil {
		views, _ := api.GetSiteViews(ctx, cmd.Client) // The nodes do not respond while they restart.
		for _, v := range views {
			if v.Serving && v.Site == plan.Site && v.Cluster != plan.Cluster {
				plan.NewCluster = v.Cluster
				output.Printf(progress, "The site %s is active. Clients must connect to it.\n", plan.Site)
				output.Println(progress, `Its other nodes join by themselves. Next, run "triagemq standby status".`)
				return nil
			}
		}
		sleep.For(ctx, sitePollInterval)
	}
	return unknownOutcome(fmt.Errorf("the site %s did not serve clients within %v; see the log of %s",
		plan.Site, timeout, plan.chosen().Name))
}

func isNotNow(err error) bool {
	refusal, isRefusal := errors.AsType[*api.ResponseError](err)
	return isRefusal && refusal.Name == "not_now"
}
