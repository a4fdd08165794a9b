package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
)

const (
	sitePollInterval = 200 * time.Millisecond
	// siteChangeTimeout is longer than the time that a node allows for a change of the sites.
	siteChangeTimeout = 40 * time.Second
	// switchSlack allows for elections, after each of which the current stage begins again.
	switchSlack = time.Minute
	// votesTimeout limits the wait for the last votes, which need every node of the active site.
	votesTimeout   = 20 * time.Second
	switchAttempts = 3
)

// siteSwitch is one run of "standby switch".
type siteSwitch struct {
	*apiCommand
	to             string
	drain, timeout time.Duration
	force          bool

	progress io.Writer
	stage    string       // the one that was printed last
	view     api.SiteView // the latest
}

func switchSite(in *Invocation) error {
	s := &siteSwitch{apiCommand: in.newAPICommand(), progress: in.Stdout}
	s.fs.StringVar(&s.to, "to", "", "`site` that becomes active")
	s.fs.DurationVar(&s.drain, "drain", 10*time.Second, "how long consumers may take to finish their messages")
	s.fs.DurationVar(&s.timeout, "timeout", time.Minute,
		"how long the votes may take to move before the switch is undone")
	s.fs.BoolVar(&s.force, "force", false, "switch even if the new site has an alarm or fewer than three nodes")
	abort := s.fs.Bool("abort", false, "undo the switch that is in progress")
	asJSON := s.fs.Bool("json", false, "print the final status as JSON, and the stages on standard error")
	if _, err := s.open(0); err != nil {
		return err
	}
	switch {
	case *abort == (s.to != ""):
		return exit.UsageErrorf("give either --to SITE or --abort")
	case s.drain < 0 || s.drain > time.Hour:
		return exit.UsageErrorf("--drain %v: must be from 0 to 1h", s.drain)
	case s.timeout < time.Millisecond || s.timeout > time.Hour:
		return exit.UsageErrorf("--timeout %v: must be from 1ms to 1h", s.timeout)
	}
	views, err := api.GetSiteViews(in.Context, s.Client)
	if err != nil {
		return err
	}
	s.view = *views.Best()
	if *asJSON {
		s.progress = in.Stderr
	}
	if *abort {
		err = s.abort()
	} else {
		err = s.run()
	}
	if *asJSON {
		err = cmp.Or(err, output.PrintJSON(in.Stdout, s.view))
	}
	return err
}

func (s *siteSwitch) run() error {
	if err := s.checkLeader(); err != nil {
		return err
	}
	from, before := s.view.ActiveSite, s.view.LastSwitch
	if from == s.to && s.view.Switch == nil {
		output.Printf(s.progress, "The site %s is already active.\n", s.to)
		return nil
	}
	if err := s.begin(); err != nil {
		return err
	}
	limit := s.timeout + s.drain + switchSlack
	if running := s.view.Switch; running != nil { // It keeps its own limits.
		limit = time.Duration(running.TimeoutMillis+running.DrainMillis)*time.Millisecond + switchSlack
	}
	if !s.await(limit, func() bool { return s.view.Switch == nil && isLater(s.view.LastSwitch, before) }) {
		return &exit.Error{Code: exit.Unknown, Err: errors.New(
			`the switch has not ended in time, but it may still finish. Run "triagemq standby status" to check`)}
	}
	if s.view.ActiveSite != s.to {
		return fmt.Errorf("the switch was undone, and the site %s is still active: %s", from, s.view.LastSwitch.Error)
	}
	output.Printf(s.progress, "The site %s is active, and %s is its standby. Clients must connect to %s.\n",
		s.to, from, s.to)
	s.awaitVotes()
	return nil
}

// isLater reports whether another switch has ended since the one before.
func isLater(last, before *replicated.SwitchResult) bool {
	return last != nil && (before == nil || *last != *before)
}

func (s *siteSwitch) checkLeader() error {
	if s.view.Fence != nil {
		return api.Refusal("refused", `the cluster is fenced. Run "triagemq standby status" for instructions`)
	}
	if s.view.Leader == "" && !s.await(5*time.Second, func() bool { return s.view.Leader != "" }) {
		return fmt.Errorf(`a switch needs a leader, but %s sees none. `+
			`If the active site is lost, see "triagemq standby promote --help"`,
			s.view.Asked)
	}
	return nil
}

// begin starts the switch. A repeated request does nothing, so it is sent again if its outcome is
// unknown.
func (s *siteSwitch) begin() (err error) {
	body := map[string]any{
		"to": s.to, "drain_ms": s.drain.Milliseconds(), "timeout_ms": s.timeout.Milliseconds(), "force": s.force,
	}
	for range switchAttempts {
		ctx, cancel := context.WithTimeout(s.in.Context, siteChangeTimeout)
		err = s.at(&s.view).Post(ctx, "/api/standby/switch", body, nil)
		cancel()
		if !api.IsOutcomeUnknown(err) {
			return err
		}
		s.refresh(s.in.Context)
	}
	return unknownOutcome(err)
}

func unknownOutcome(err error) error {
	return &exit.Error{Code: exit.Unknown, Err: fmt.Errorf(
		`the outcome is unknown. Run "triagemq standby status" to check: %w`, err)}
}

func (s *siteSwitch) abort() error {
	if err := s.checkLeader(); err != nil {
		return err
	}
	running := s.view.Switch
	if running == nil {
		output.Println(s.progress, "No switch is in progress.")
		return nil
	}
	ctx, cancel := context.WithTimeout(s.in.Context, siteChangeTimeout)
	defer cancel()
	err := s.at(&s.view).Call(ctx, http.MethodDelete, "/api/standby/switch", nil, nil)
	if err != nil && !api.IsOutcomeUnknown(err) {
		return err
	}
	if !s.await(votesTimeout, func() bool { return s.view.Switch == nil }) {
		return unknownOutcome(cmp.Or(err, errors.New("the switch has not ended yet")))
	}
	if s.view.ActiveSite == running.To {
		return api.Refusal("refused", "the switch had already finished, so the site %s is active", running.To)
	}
	output.Printf(s.progress, "Aborted the switch. The site %s is still active.\n", s.view.ActiveSite)
	s.awaitVotes()
	return nil
}

// awaitVotes waits until the active site no longer depends on the other one.
func (s *siteSwitch) awaitVotes() {
	active := s.view.ActiveSite
	if s.await(votesTimeout, func() bool { return slices.Equal(broker.VotingSites(s.view.Nodes), []string{active}) }) {
		output.Printf(s.progress, "All voters are in the site %s.\n", active)
		return
	}
	s.in.warn(`the votes are still divided between the sites. Run "triagemq standby status" to check`)
}

// await polls the nodes and prints each new stage, until isDone returns true or the time is up.
func (s *siteSwitch) await(limit time.Duration, isDone func() bool) bool {
	ctx, cancel := context.WithTimeout(s.in.Context, limit)
	defer cancel()
	for ctx.Err() == nil {
		s.refresh(ctx)
		s.printStage()
		if isDone() {
			return true
		}
		sleep.For(ctx, sitePollInterval)
	}
	return false
}

// refresh updates the view. It asks the same node as before, so that the view never goes back in
// time, unless that node has stopped responding or has lost its leader.
func (s *siteSwitch) refresh(ctx context.Context) {
	views, err := api.GetSiteViews(ctx, s.at(&s.view))
	if err != nil || views[0].Leader == "" {
		views, err = api.GetSiteViews(ctx, s.Client)
	}
	if err == nil && views.Best().Cluster == s.view.Cluster {
		s.view = *views.Best()
	}
}

func (s *siteSwitch) printStage() {
	running := s.view.Switch
	if running == nil || s.to == "" {
		return
	}
	stage := fmt.Sprintf("Moving the votes to the site %s. The site %s keeps serving clients.",
		running.To, s.view.ActiveSite)
	if running.Draining {
		stage = fmt.Sprintf("Deliveries have stopped. Waiting up to %v for consumers to finish their messages.",
			time.Duration(running.DrainMillis)*time.Millisecond)
	}
	if stage != s.stage {
		output.Println(s.progress, stage)
	}
	s.stage = stage
}
