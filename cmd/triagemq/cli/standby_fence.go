package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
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

// oldSiteCommand is a command that acts on the site that a promotion replaces.
type oldSiteCommand struct {
	*apiCommand
	yes, asJSON bool
}

func (in *Invocation) newOldSiteCommand() *oldSiteCommand {
	cmd := &oldSiteCommand{apiCommand: in.newAPICommand()}
	addYesFlag(cmd.fs, &cmd.yes)
	cmd.fs.BoolVar(&cmd.asJSON, "json", false, "print the nodes that were reached and missed as JSON")
	return cmd
}

func isInOwnActiveSite(v *api.SiteView) bool { return v.Role != broker.RoleStandby && len(v.Nodes) > 0 }

func fenceSite(in *Invocation) error {
	cmd := in.newOldSiteCommand()
	lift := cmd.fs.Bool("lift", false, "remove the fence, so that the site serves clients again")
	views, err := cmd.openSites()
	if err != nil {
		return err
	}
	if *lift {
		return cmd.liftFence(views)
	}
	target := views.Prefer(views.IsSuperseded, isInOwnActiveSite)
	if site := missingOldSite(target); site != "" && !views.IsSuperseded(target) && len(views) < len(cmd.URLs) {
		return fmt.Errorf("no node of the old site %s answered, so nothing was changed. To fence the promoted site %s "+
			"instead, give --url only one of its nodes", site, target.ActiveSite)
	}
	const question = "Close all client connections of the site %s, and stop its schedules?"
	err = in.confirm(cmd.yes, fmt.Sprintf(question, target.ActiveSite))
	if err != nil {
		return err
	}
	reach, err := cmd.send(target, http.MethodPut, "fence", "{}")
	if err != nil {
		return err
	}
	return cmd.report(target, reach, "Fenced these nodes: %s.",
		"These nodes did not answer, and may serve clients until they reach a fenced node: %s.")
}

// missingOldSite returns the site that the last promotion replaced, or "" if it has rejoined.
func missingOldSite(v *api.SiteView) string {
	if len(v.Forks) == 0 {
		return ""
	}
	site := v.Forks[len(v.Forks)-1].Site
	if slices.ContainsFunc(v.Nodes, func(m api.Member) bool { return m.Site == site }) {
		return ""
	}
	return site
}

func (cmd *oldSiteCommand) liftFence(views api.SiteViews) error {
	target := views.Prefer(func(v *api.SiteView) bool { return v.Fence != nil }, isInOwnActiveSite)
	if views.IsSuperseded(target) { // The node itself may not know that yet.
		return api.Refusal("refused", "the fence cannot be lifted, because another site has been promoted")
	}
	reach, err := cmd.send(target, http.MethodDelete, "fence", "{}")
	if err != nil {
		return err
	}
	return cmd.report(target, reach, "Lifted the fence on these nodes: %s.",
		"These nodes did not answer, and stay fenced until they reach one of the others: %s.")
}

func rejoinSite(in *Invocation) error {
	cmd := in.newOldSiteCommand()
	wait := cmd.fs.Duration("wait", 30*time.Second, "how long to wait for the nodes to join; they keep joining "+
		"after the command exits")
	abandon := cmd.fs.Bool("abandon-messages", false, "give up the messages that only the old site has, "+
		"instead of copying them first")
	views, err := cmd.openSites()
	if err != nil {
		return err
	}
	knowsSuccessor := func(v *api.SiteView) bool { return v.Successor() != nil }
	target := views.Prefer(views.IsSuperseded, isInOwnActiveSite, knowsSuccessor)
	body, question := "{}", `Move the data of the site %s aside, and replace it with a copy of the promoted site's data?`
	if *abandon {
		body = `{"abandon_messages": true}`
		question = `Give up the messages that only the site %s has, and replace its data with the promoted site's?`
	}
	if views.IsSuperseded(target) {
		if err := in.confirm(cmd.yes, fmt.Sprintf(question, target.Site)); err != nil {
			return err
		}
	}
	reach, err := cmd.send(target, http.MethodPost, "rejoin", body)
	if rejectsRejoinFields(err) {
		return needsVersion("0.6.0", "support --abandon-messages")
	}
	if err != nil {
		return err
	}
	reach.Missed = slices.DeleteFunc(reach.Missed, func(name string) bool { // It may have rejoined earlier.
		return slices.ContainsFunc(views, func(v api.SiteView) bool {
			return v.Asked == name && v.Cluster != target.Cluster
		})
	})
	outcome := "These nodes are moving their data aside and joining as standbys: %s.\n" +
		"To watch their progress, run \"triagemq standby status\"."
	if cmd.awaitRejoined(target.Cluster, reach.Reached, *wait) {
		outcome = "These nodes have moved their data aside and are standbys: %s."
	}
	return cmd.report(target, reach, outcome, "These nodes did not answer. Run the command again when they are back: %s.")
}

// rejectsRejoinFields reports whether a node has refused a rejoin because the request body is not
// empty. Version 0.5 accepts no fields in that body.
func rejectsRejoinFields(err error) bool {
	response, ok := errors.AsType[*api.ResponseError](err)
	return ok && response.Reason == "the body of this request must be empty or {}"
}

// awaitRejoined reports whether the nodes follow the leader of another cluster within the limit.
func (cmd *oldSiteCommand) awaitRejoined(oldCluster string, names []string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(cmd.in.Context, limit)
	defer cancel()
	for ctx.Err() == nil {
		views, _ := api.GetSiteViews(ctx, cmd.Client) // The nodes do not respond while they restart.
		for _, v := range views {
			joined := 0
			for _, m := range v.Nodes {
				if m.State == "follower" && slices.Contains(names, m.ID) {
					joined++
				}
			}
			if v.Cluster != oldCluster && joined == len(names) {
				return true
			}
		}
		sleep.For(ctx, sitePollInterval)
	}
	return false
}

func (cmd *oldSiteCommand) send(
	target *api.SiteView, method, resource, body string,
) (reach replicated.Reach, err error) {
	ctx, cancel := context.WithTimeout(cmd.in.Context, siteChangeTimeout)
	defer cancel()
	err = cmd.at(target).Call(ctx, method, api.Path("standby", resource), []byte(body), &reach)
	if api.IsOutcomeUnknown(err) {
		err = unknownOutcome(err)
	}
	return reach, err
}

// report prints which nodes were reached. Its error has the exit code exit.Unhealthy if a node of
// the target's active site was missed. Standbys serve no clients either way.
func (cmd *oldSiteCommand) report(
	target *api.SiteView, reach replicated.Reach, reachedFormat, missedFormat string,
) error {
	missed := slices.DeleteFunc(slices.Clone(reach.Missed), func(name string) bool {
		return slices.ContainsFunc(target.Nodes, func(m api.Member) bool { return m.ID == name && m.IsStandby() })
	})
	var err error
	if cmd.asJSON {
		err = output.PrintJSON(cmd.in.Stdout, reach)
	} else {
		_, err = output.Printf(cmd.in.Stdout, reachedFormat+"\n", strings.Join(reach.Reached, ", "))
	}
	if err != nil || len(missed) == 0 {
		return err
	}
	output.Printf(cmd.in.Stderr, missedFormat+"\n", strings.Join(missed, ", "))
	return &exit.Error{Code: exit.Unhealthy}
}
