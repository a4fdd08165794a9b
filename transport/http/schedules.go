package http

import (
	"context"
	"encoding/base64"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/cron"
	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves /api/schedules. The state machine decides who may change a schedule and who may
// see its message (see fsm/internal/schedule). schedules_jobs.go adds the jobs of the runs.

const (
	nextRunsListed = 5
)

var scheduleActions = []string{"pause", "resume", "run"}

// shownSchedule is a schedule with the requesting user's access to it.
type shownSchedule struct {
	fsm.ScheduleView
	mayRead, mayChange bool
}

func (r *request) showSchedule(s *fsm.State, view *fsm.ScheduleView) shownSchedule {
	mayRead, mayChange := s.ScheduleAccess(r.principal(view.VHost), view.Name)
	return shownSchedule{*view, mayRead, mayChange}
}

// listSchedules leaves out the messages and the recent runs, which could make the list very large.
func listSchedules(r *request) (response, error) {
	vhosts := []string{r.vhost()}
	if r.vhost() == "" {
		vhosts = r.visibleVHosts()
	}
	var items []object
	for _, vhost := range vhosts {
		var shown []shownSchedule
		r.view(func(s *fsm.State) {
			for _, view := range s.Schedules(vhost) {
				shown = append(shown, r.showSchedule(s, &view))
			}
		})
		for i := range shown {
			items = append(items, objectOf(r.scheduleOf(&shown[i])))
		}
	}
	return r.respondList(items)
}

func (r *request) findSchedule() (sc shownSchedule, found bool) {
	r.view(func(s *fsm.State) {
		sc.ScheduleView, found = s.Schedule(r.vhost(), r.pathArgs["schedule"])
		sc = r.showSchedule(s, &sc.ScheduleView)
	})
	return sc, found
}

func (h *jobHandlers) getSchedule(r *request) (response, error) {
	sc, found := r.findSchedule()
	if !found {
		return response{}, notFound()
	}
	out := r.scheduleOf(&sc)
	h.addRecentRuns(r, &out, &sc.ScheduleView)
	if sc.mayRead {
		out.ScheduleMessage = new(scheduleMessageOf(&sc.ScheduleDefinition))
	}
	return r.respondObject(objectOf(out))
}

func (r *request) scheduleOf(sc *shownSchedule) schema.Schedule {
	runs, zone := []time.Time(nil), time.UTC
	var warnings []cron.Warning
	plan, err := cron.Parse(sc.Cron, sc.Zone)
	if err == nil {
		warnings = plan.Warnings()
		if zone = plan.Zone(); !sc.Paused {
			runs = nextRuns(plan, &sc.ScheduleView)
		}
	}
	overdue := findings.IsOverdue(&sc.ScheduleView, plan, time.Now())
	return schema.Schedule{
		ScheduleSettings: scheduleSettingsOf(&sc.ScheduleView), PayloadBytes: len(sc.Body),
		ContentHidden: !sc.mayRead, CanChange: sc.mayChange && r.hasVHostAccess(sc.VHost),
		NextRuns: timesJSON(runs), Overdue: overdue, LastRun: runOf(&sc.Last, zone),
		Runs: sc.Runs, Failed: sc.Failed, Missed: sc.Missed, Warnings: cronWarningsOf(warnings),
	}
}

func scheduleSettingsOf(sc *fsm.ScheduleView) schema.ScheduleSettings {
	s := schema.ScheduleSettings{
		Name: sc.Name, VHost: sc.VHost, User: sc.Owner, Cron: sc.Cron, Zone: sc.Zone,
		Exchange: sc.Exchange, RoutingKey: sc.RoutingKey, Paused: sc.Paused,
	}
	if sc.LateLimitMillis > 0 {
		s.LateLimit = durationText(time.Duration(sc.LateLimitMillis) * time.Millisecond)
	}
	return s
}

func scheduleMessageOf(d *command.ScheduleDefinition) schema.ScheduleMessage {
	payload, encoding := string(d.Body), "string"
	if !utf8.Valid(d.Body) {
		payload, encoding = base64.StdEncoding.EncodeToString(d.Body), "base64"
	}
	properties, _ := propertiesJSON(d.Properties, 0).(object)
	return schema.ScheduleMessage{Payload: payload, PayloadEncoding: encoding, Properties: properties}
}

// durationText formats a duration without the zero units at its end, as in "1h" for "1h0m0s".
func durationText(d time.Duration) string {
	return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
}

func nextRuns(plan *cron.Plan, sc *fsm.ScheduleView) (runs []time.Time) {
	for t := broker.NextRun(plan, sc); !t.IsZero(); t = plan.Next(time.UnixMilli(sc.StartMillis), t) {
		if runs = append(runs, t); len(runs) == nextRunsListed {
			break
		}
	}
	return runs
}

func timesJSON(times []time.Time) []string {
	texts := []string{}
	for _, t := range times {
		texts = append(texts, t.Format(time.RFC3339))
	}
	return texts
}

// scheduleZone returns the time zone of a schedule, or UTC if this node cannot compute its runs.
func scheduleZone(sc *fsm.ScheduleView) *time.Location {
	plan, err := cron.Parse(sc.Cron, sc.Zone)
	if err != nil {
		return time.UTC
	}
	return plan.Zone()
}

// runOf describes a run, or returns nil if there has been none.
func runOf(run *fsm.ScheduleRun, zone *time.Location) *schema.ScheduleRun {
	if run.Outcome == fsm.RunNone {
		return nil
	}
	return new(pastRunOf(run, zone))
}

func pastRunOf(run *fsm.ScheduleRun, zone *time.Location) schema.ScheduleRun {
	text := func(millis int64) string { return time.UnixMilli(millis).In(zone).Format(time.RFC3339Nano) }
	return schema.ScheduleRun{
		Due: text(run.DueMillis), At: text(run.AtMillis), JobID: run.JobID,
		Outcome: run.Outcome.String(), Reason: run.Reason, Manual: run.Manual,
	}
}

func deleteSchedule(r *request) (response, error) {
	name := r.pathArgs["schedule"]
	if err := r.operateSchedule(r.vhost(), name, func(ref command.Ref) command.Command {
		return &command.DeleteSchedule{Ref: ref, VHost: r.vhost(), Name: name, Actor: r.identity.User}
	}); err != nil {
		return response{}, err
	}
	return noContent()
}

func postScheduleAction(r *request) (response, error) {
	action, _ := r.fields["action"].(string)
	if len(r.fields) != 1 || !slices.Contains(scheduleActions, action) {
		return response{}, badRequest(`the body must be {"action": "pause"}, {"action": "resume"} or {"action": "run"}`)
	}
	if action == "run" {
		return runSchedule(r)
	}
	name := r.pathArgs["schedule"]
	if err := r.operateSchedule(r.vhost(), name, func(ref command.Ref) command.Command {
		return &command.PauseSchedule{Ref: ref, VHost: r.vhost(), Name: name, Actor: r.identity.User, Resume: action == "resume"}
	}); err != nil {
		return response{}, err
	}
	return noContent()
}

// runSchedule runs a schedule now, and responds with its last run. Like any other publish, it waits
// while an alarm blocks publishers.
func runSchedule(r *request) (response, error) {
	name := r.pathArgs["schedule"]
	if err := r.withSession(r.vhost(), func(ctx context.Context, s *session) error { return s.awaitPublish(ctx) }); err != nil {
		return response{}, err
	}
	if err := r.operateSchedule(r.vhost(), name, func(ref command.Ref) command.Command {
		return &command.RunSchedule{Ref: ref, VHost: r.vhost(), Name: name, Actor: r.identity.User}
	}); err != nil {
		return response{}, err
	}
	sc, found := r.findSchedule()
	if !found {
		return response{}, notFound()
	}
	run := runOf(&sc.Last, scheduleZone(&sc.ScheduleView))
	if run == nil { // The schedule has just been deleted and created again.
		return ok(nil)
	}
	return ok(objectOf(*run))
}

func (r *request) operateSchedule(vhost, name string, build func(ref command.Ref) command.Command) error {
	if err := r.checkScheduleLevel(); err != nil {
		return err
	}
	return r.operate([]string{vhost, name}, func(ref command.Ref) command.Command {
		return command.WithScopes(build(ref), r.principal(vhost).Scopes)
	})
}

func (r *request) checkScheduleLevel() error {
	var level uint32
	r.view(func(s *fsm.State) { level = s.FeatureLevel() })
	if needed := command.KindPutSchedule.Level(); level < needed {
		return &broker.Refusal{Code: fsm.NotYet, Text: feature.NotYet("a schedule", needed, level)}
	}
	return nil
}
