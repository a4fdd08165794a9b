package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func standbyStatus(in *Invocation) error {
	cmd := in.newAPICommand()
	asJSON := cmd.fs.Bool("json", false, "print the status as JSON")
	views, err := cmd.openSites()
	if err != nil {
		return err
	}
	status := combineViews(views)
	if *asJSON {
		err = output.PrintJSON(in.Stdout, status)
	} else {
		printSites(in.Stdout, &status)
	}
	if err == nil && len(status.Problems) > 0 {
		return &exit.Error{Code: exit.Unhealthy}
	}
	return err
}

// combineViews returns the best view, with the problems that only other nodes can see.
func combineViews(views api.SiteViews) api.SiteView {
	status := *views.Best()
	status.Problems = slices.Clone(status.Problems)
	for i := range views {
		for _, p := range problemsSeenBy(&views[i], &status, views) {
			isSame := func(x api.Warning) bool { return x.Code == p.Code && x.Node == p.Node }
			if !slices.ContainsFunc(status.Problems, isSame) {
				status.Problems = append(status.Problems, p)
			}
		}
	}
	if len(problemsWithCode(&status, broker.WarnSuperseded)) > 0 { // It gives the same advice.
		isNoStandby := func(p api.Warning) bool { return p.Code == broker.NoticeNoStandby }
		status.Problems = slices.DeleteFunc(status.Problems, isNoStandby)
	}
	return status
}

// problemsSeenBy returns what the view v adds to the best one.
func problemsSeenBy(v, best *api.SiteView, views api.SiteViews) []api.Warning {
	switch {
	case len(v.Nodes) == 0 || best.Fence != nil && v.Cluster == best.Cluster:
		return nil
	case v.Cluster == best.Cluster:
		return problemsWithCode(v, broker.WarnStandbyNoContact)
	case !views.IsSuperseded(v):
		return []api.Warning{{
			Code: broker.WarnClaimed, Node: v.URL,
			Text:  fmt.Sprintf("%s (node %s) belongs to a different cluster than node %s", v.URL, v.Asked, best.Asked),
			Means: "its clients see different queues and messages", Do: "check the addresses in --url",
		}}
	case v.Site == best.ActiveSite: // It rejoins by itself.
		return nil
	case v.Fence != nil:
		return problemsWithCode(v, broker.WarnSuperseded, broker.WarnFenced)
	}
	return []api.Warning{{
		Code: api.WarnNotFenced, Node: v.Asked,
		Text: fmt.Sprintf("%s in the site %s has not heard that the site %s was promoted",
			v.Asked, v.Site, best.ActiveSite),
		Means: "both sites may serve clients and run schedules",
		Do:    "restore the link between the sites, or run triagemq standby fence --url " + v.URL,
	}}
}

func problemsWithCode(v *api.SiteView, codes ...broker.WarningCode) (problems []api.Warning) {
	for _, p := range v.Problems {
		if p.Code == broker.WarnFenced {
			p.Do = "restore the link between the sites. Then run triagemq standby copy and triagemq standby rejoin"
		}
		if slices.Contains(codes, p.Code) {
			problems = append(problems, p)
		}
	}
	return problems
}

func printSites(w io.Writer, s *api.SiteView) {
	facts := output.NewFields()
	if len(s.Nodes) > 0 {
		facts.Row("Reported by", fmt.Sprintf("%s, a %s in the site %s", s.Asked, s.Role, s.Site))
		facts.Row("Cluster", s.Cluster)
		facts.Row("Active site", activeSiteText(&s.SiteState))
		facts.Row("Leader", cmp.Or(s.Leader, "none"))
	}
	if last := s.LastSwitch; last != nil {
		outcome := "finished"
		if last.Error != "" {
			outcome = "undone"
		}
		facts.Row("Last switch", fmt.Sprintf("from %s to %s, %s at %s",
			last.From, last.To, outcome, millisText(last.AtMillis)))
	}
	if len(s.Forks) > 0 {
		fork := s.Forks[len(s.Forks)-1]
		facts.Row("Last promotion", fmt.Sprintf("replaced the site %s at %s, after log entry %d",
			fork.Site, millisText(fork.AtMillis), fork.Index))
	}
	facts.Print(w)
	if len(s.Nodes) > 0 {
		output.Println(w)
		siteTable(s.Nodes).Print(w)
	}
	for _, p := range s.Problems {
		output.Println(w)
		printLabeled(w, "Problem:", p.Text)
		printLabeled(w, "Impact:", p.Means)
		printLabeled(w, "Action:", p.Do)
	}
	if len(s.Problems) == 0 {
		output.Printf(w, "\nThe standby site is ready to take over.\n")
	}
}

func activeSiteText(s *broker.SiteState) string {
	switch {
	case s.Successor() != nil:
		return fmt.Sprintf("%s; this cluster in the site %s is fenced", s.Successor().Site, s.ActiveSite)
	case s.Fence != nil:
		return s.ActiveSite + " (fenced)"
	case s.Switch != nil:
		return fmt.Sprintf("%s (switching to %s)", s.ActiveSite, s.Switch.To)
	}
	return s.ActiveSite
}

func siteTable(nodes []api.Member) *output.Table {
	t := output.NewTable("NODE", "SITE", "ROLE", "STATE", "LAG", "LAG IN BYTES", "LAST CONTACT")
	for _, m := range nodes {
		role, lag, behind, contact := string(m.Role), "", "", ""
		if m.IsStandby() && m.Voter {
			role += " (votes)"
		}
		if m.Lag != nil {
			lag, behind = ageText(m.Lag.Millis), phrase.Size(m.Lag.Bytes)
		}
		if millis := cmp.Or(m.LeaderContactMillis, m.LastContactMillis); millis != nil {
			contact = ageText(*millis) + " ago"
		}
		t.Row(m.ID, m.Site, role, strings.Replace(m.State, "candidate", "no leader", 1), lag, behind, contact)
	}
	return t
}

// ageText formats a number of milliseconds, with tenths of a second if it is short.
func ageText(millis int64) string {
	age := max(time.Duration(millis)*time.Millisecond, 0)
	if age < 10*time.Second {
		return fmt.Sprintf("%.1fs", age.Seconds())
	}
	return output.Duration(age)
}

// millisText formats a Unix time. It names the zone, because the sites may be in different ones.
func millisText(unixMillis int64) string {
	return time.UnixMilli(unixMillis).Format(time.DateTime + " MST")
}

// standbyNote says that a node is a standby. It returns "" for any other node.
func standbyNote(s *api.ClusterStatus) string {
	own := s.Own()
	if !own.IsStandby() {
		return ""
	}
	return fmt.Sprintf("%s is a standby in the site %s and serves no clients", own.ID, own.Site)
}

// addSiteRows adds the active site and the standbys to a summary, if the cluster has sites.
func addSiteRows(t *output.Table, s *api.ClusterStatus) {
	if !s.HasSites() {
		return
	}
	standbys, lagMillis := 0, int64(-1)
	for _, m := range s.Nodes {
		if m.IsStandby() {
			standbys++
		}
		if m.Lag != nil {
			lagMillis = max(lagMillis, m.Lag.Millis)
		}
	}
	text := activeSiteText(&s.SiteState)
	if standbys > 0 {
		text += "; " + output.Count(standbys, "standby node")
	}
	if lagMillis >= 0 {
		text += ", at most " + ageText(lagMillis) + " behind"
	}
	t.Row("Active site", text)
	if note := standbyNote(s); note != "" {
		t.Row("This node", note)
	}
}
