package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// Schedule returns the schedule command, which manages the schedules that publish recurring jobs.
func Schedule() Command {
	return Command{
		Name: "schedule", Args: "COMMAND", Summary: "publish messages on a cron schedule",
		Commands: []Command{
			{Name: "list", Args: "[flags]", Summary: "list schedules with their next and last runs", Run: listSchedules},
			{Name: "show", Args: "SCHEDULE [flags]", Summary: "show a schedule, its message, and its next and recent runs", Run: showSchedule,
				Example: "triagemq schedule show nightly-report",
				Details: "The command lists the last ten runs with their outcomes, and shows the schedule's " +
					"findings. It warns if other dialects of cron read the expression differently, and shows " +
					"a clear spelling for each meaning."},
			{Name: "add", Args: "NAME --cron EXPRESSION [flags]", Summary: "create or replace a schedule", Run: putSchedule,
				Help: "Creates a schedule, or replaces the one with that name. The cluster publishes the message once for each run, " +
					"with your permissions. After an outage, it publishes one message for all the runs that it missed.\n\n" +
					"The expression has five fields: minute, hour, day of the month, month and day of the week. It can also be " +
					"@hourly, @daily, @weekly, @monthly, @yearly, or an interval such as \"@every 90s\". Use --dry-run to see " +
					"when an expression would run. If other dialects of cron read it differently, " +
					"the command warns and shows a clear spelling for each meaning.",
				Example: `triagemq schedule add nightly-report --cron '30 2 * * *' --zone Europe/Berlin --queue reports --body '{"kind":"daily"}'
triagemq schedule add poll --cron '@every 30s' --exchange jobs --key feeds.poll --late-limit 1m
triagemq schedule add test --cron '0 9 * * MON-FRI' --zone America/New_York --dry-run`,
				Details: "The command prints the next five runs in the schedule's time zone. The units of an " +
					"interval are s, m, h and d, as in \"@every 3d\". A day is always 24 hours."},
			{Name: "set", Args: "SCHEDULE [flags]", Summary: "change some settings of a schedule", Run: putSchedule,
				Help:    "Changes the settings that you give, and keeps the others. If the schedule does not exist, the command creates it.",
				Example: "triagemq schedule set nightly-report --cron '0 4 * * *'",
				Details: "The command prints the next five runs in the schedule's time zone. It warns if other " +
					"dialects of cron read the expression differently."},
			{Name: "run", Args: "SCHEDULE [flags]", Summary: "publish a schedule's message now", Run: runSchedule,
				Help: "Publishes the message of a schedule now, even if the schedule is paused. The regular runs do not change. " +
					"The exit code is 3 if the message was not published."},
			{Name: "pause", Args: "SCHEDULE [flags]", Summary: "stop a schedule until you resume it", Run: pauseSchedule},
			{Name: "resume", Args: "SCHEDULE [flags]", Summary: "resume a paused schedule from its next run", Run: pauseSchedule},
			{Name: "delete", Args: "SCHEDULE [flags]", Summary: "delete a schedule", Run: deleteSchedule},
		},
	}
}

// scheduleInfo is a schedule as the management API returns it. Lists omit the message and the
// recent runs.
type scheduleInfo struct {
	Name, VHost, User, Cron, Zone, Exchange string
	RoutingKey                              string `json:"routing_key"`
	LateLimit                               string `json:"late_limit"`
	Paused, Overdue                         bool
	NextRuns                                []time.Time   `json:"next_runs"`
	LastRun                                 *scheduleRun  `json:"last_run"`
	RecentRuns                              []scheduleRun `json:"recent_runs"`
	JobsComplete                            bool          `json:"jobs_complete"`
	Runs, Failed, Missed                    uint64
	Warnings                                []cronWarning

	Payload       string
	Encoding      string `json:"payload_encoding"`
	PayloadBytes  int    `json:"payload_bytes"`
	Properties    json.RawMessage
	ContentHidden bool `json:"content_hidden"`
}

// scheduleRun is the result of one run of a schedule.
type scheduleRun struct {
	Due, At         time.Time
	Outcome, Reason string
	Manual          bool
	JobID           string       `json:"job_id"`
	Jobs            []schema.Job // only in the recent runs, and only with the queue, the state and the error
}

// failed reports whether the run should have published a message and could not.
func (r *scheduleRun) failed() bool {
	return r != nil && r.Outcome != "published" && r.Outcome != "duplicate" && r.Outcome != "skipped"
}

// result describes the outcome of the run, with the node's reason if there is one.
func (r *scheduleRun) result() string {
	result := strings.ReplaceAll(r.Outcome, "_", " ")
	if r.failed() {
		return "failed: " + cmp.Or(r.Reason, result)
	}
	if r.Reason != "" {
		result += ": " + r.Reason
	}
	return result
}

// trigger says why the run happened, and how late it was if that is more than an election explains.
func (r *scheduleRun) trigger() string {
	const lateAfter = 10 * time.Second
	if r.Manual {
		return "manual"
	}
	if delay := r.At.Sub(r.Due); delay > lateAfter {
		return "regular, " + output.Duration(delay) + " late"
	}
	return "regular"
}

func (s *scheduleInfo) state() string {
	switch {
	case s.Paused:
		return "paused"
	case s.Overdue:
		return "overdue"
	case s.LastRun.failed():
		return "failing"
	}
	return "active"
}

func (s *scheduleInfo) destination() string {
	switch {
	case s.Exchange == "":
		return "queue " + s.RoutingKey
	case s.RoutingKey == "":
		return "exchange " + s.Exchange
	}
	return "exchange " + s.Exchange + ", key " + s.RoutingKey
}

func (s *scheduleInfo) lastRun() string {
	if s.LastRun == nil {
		return "never"
	}
	when := output.Duration(max(time.Since(s.LastRun.At), 0)) + " ago"
	if s.LastRun.Manual {
		when += " (manual)"
	}
	return when + ", " + s.LastRun.result()
}

// runTimeLayout shows a run in the schedule's own zone. The offset reveals daylight saving time.
const runTimeLayout = "Mon 2006-01-02 15:04:05 -07:00"

func formatRunTime(at time.Time) string {
	if wait := time.Until(at); wait > 0 {
		return at.Format(runTimeLayout) + " (in " + output.Duration(wait) + ")"
	}
	return at.Format(runTimeLayout)
}

func printNextRuns(in *Invocation, runs []time.Time) {
	if len(runs) > 0 {
		output.Println(in.Stdout, "Next runs:")
	}
	for _, at := range runs {
		output.Println(in.Stdout, "  "+formatRunTime(at))
	}
}

// scheduleCommand is a command that acts on one schedule.
type scheduleCommand struct {
	*apiCommand
	vhost, name string
}

func (in *Invocation) newScheduleCommand() *scheduleCommand {
	cmd := &scheduleCommand{apiCommand: in.newAPICommand()}
	addVHostFlag(cmd.fs, &cmd.vhost)
	return cmd
}

// parse parses the command line, whose only argument is the name of the schedule.
func (cmd *scheduleCommand) parse() error {
	words, err := cmd.open(1)
	if err == nil {
		cmd.name = words[0]
	}
	return err
}

func (cmd *scheduleCommand) path() string { return api.Path("schedules", cmd.vhost, cmd.name) }

// explain replaces the node's generic "not found" error, which can mean that the schedule or the
// virtual host does not exist, or that the node is too old to have schedules.
func (cmd *scheduleCommand) explain(err error) error {
	if err != nil && strings.HasSuffix(err.Error(), "name one as the schedule's user") {
		return fmt.Errorf("%w with --owner", err)
	}
	if !isGenericNotFound(err) {
		return err
	}
	if _, _, err := cmd.getSchedules(cmd.vhost); err != nil {
		return err
	}
	return nameMissing(err, doesNotExist("schedule", cmd.name, cmd.vhost))
}

// getSchedules fetches the schedules of a virtual host, or all of them if vhost is empty.
func (cmd *apiCommand) getSchedules(vhost string) (all []scheduleInfo, raw json.RawMessage, err error) {
	const action = "run schedules"
	switch err = cmd.Get(cmd.in.Context, api.ListPath("schedules", vhost), &raw); {
	case isNotFound(err) && vhost == "":
		return nil, nil, tooOldTo(action)
	case err != nil:
		return nil, nil, cmd.explainNotFound(err, vhost, action)
	}
	err = json.Unmarshal(raw, &all)
	return all, raw, err
}

func listSchedules(in *Invocation) error {
	cmd := in.newAPICommand()
	vhost := addVHostFilter(cmd.fs)
	asJSON := cmd.fs.Bool("json", false, "print the schedules as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	all, raw, err := cmd.getSchedules(*vhost)
	if err != nil {
		return err
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, raw)
	}
	t := output.NewTable("SCHEDULE", "VHOST", "STATE", "CRON", "ZONE", "DESTINATION", "NEXT RUN IN", "LAST RUN").Wrap("DESTINATION", "LAST RUN")
	for _, s := range all {
		next := ""
		if len(s.NextRuns) > 0 {
			next = output.Duration(max(time.Until(s.NextRuns[0]), 0))
		}
		t.Row(s.Name, s.VHost, s.state(), s.Cron, s.Zone, s.destination(), next, s.lastRun())
	}
	t.Print(in.Stdout)
	return nil
}

func showSchedule(in *Invocation) error {
	cmd := in.newScheduleCommand()
	asJSON := cmd.fs.Bool("json", false, "print all fields as JSON")
	if err := cmd.parse(); err != nil {
		return err
	}
	var raw json.RawMessage
	if err := cmd.Get(in.Context, cmd.path()+"?jobs=true", &raw); err != nil {
		return cmd.explain(err)
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, raw)
	}
	var s scheduleInfo
	if err := json.Unmarshal(raw, &s); err != nil {
		return fmt.Errorf("the response is not the expected JSON: %w", err)
	}
	t := output.NewFields()
	t.Row("Schedule", s.Name)
	t.Row("Virtual host", s.VHost)
	t.Row("State", s.state())
	t.Row("Cron", s.Cron)
	t.Row("Zone", s.Zone)
	addRow(t, "Late limit", s.LateLimit)
	t.Row("Destination", s.destination())
	s.addMessage(t)
	t.Row("Owner", s.User)
	t.Row("Last run", s.lastRun())
	t.Row("Runs", fmt.Sprintf("%d published, %d failed, %d missed", s.Runs, s.Failed, s.Missed))
	t.Print(in.Stdout)
	if len(s.NextRuns) > 0 {
		output.Println(in.Stdout)
	}
	printNextRuns(in, s.NextRuns)
	cmd.printRecentRuns(&s)
	if s.Paused {
		output.Printf(in.Stdout, "\nTo resume it: triagemq schedule resume %s%s\n", output.ShellWord(s.Name), vhostSuffix(s.VHost))
	}
	cmd.printFindingsBelow(cmd.findingsAbout(findings.KindSchedule, s.VHost, s.Name))
	return nil
}

func (s *scheduleInfo) addMessage(t *output.Table) {
	const bodyRunesMax = 300
	if s.ContentHidden {
		t.Row("Body", output.Count(s.PayloadBytes, "byte")+" (hidden because you have no read permission on the destination)")
		return
	}
	m := messageInfo{Payload: s.Payload, Encoding: s.Encoding}
	t.Row("Body", output.OneLine(m.body(), bodyRunesMax))
	addRow(t, "Properties", apiObject{"properties": map[string]any(s.properties())}.settings("properties"))
}

// properties returns the properties of the schedule's message.
func (s *scheduleInfo) properties() apiObject {
	properties := apiObject{}
	_ = json.Unmarshal(s.Properties, &properties) // as in RabbitMQ, no properties are an empty array
	return properties
}

func runSchedule(in *Invocation) error {
	cmd := in.newScheduleCommand()
	if err := cmd.parse(); err != nil {
		return err
	}
	var run scheduleRun
	if err := cmd.Post(in.Context, cmd.path()+"/actions", map[string]string{"action": "run"}, &run); err != nil {
		return cmd.explain(err)
	}
	if run.Outcome != "published" {
		return api.Refusal("bad_request", "the message of schedule %q was not published: %s", cmd.name, cmp.Or(run.Reason, run.Outcome))
	}
	_, err := output.Printf(in.Stdout, "Published the message of schedule %s.\n", cmd.name)
	if run.JobID != "" {
		output.Printf(in.Stdout, "To follow its job: %s\n", cmd.jobCommand().suggest(cmd.vhost, "job find", run.JobID, ""))
	}
	return err
}

// pauseSchedule implements both pause and resume. The API action has the same name as the command.
func pauseSchedule(in *Invocation) error {
	cmd := in.newScheduleCommand()
	if err := cmd.parse(); err != nil {
		return err
	}
	action := in.Command.Name
	return cmd.explain(cmd.do(http.MethodPost, cmd.path()+"/actions", map[string]string{"action": action},
		resultTexts{done: asSentence(action + "d schedule " + cmd.name + ".")}))
}

func deleteSchedule(in *Invocation) error {
	cmd := in.newScheduleCommand()
	var yes bool
	addYesFlag(cmd.fs, &yes)
	if err := cmd.parse(); err != nil {
		return err
	}
	if err := in.confirm(yes, "This will delete schedule "+cmd.name+". Continue?"); err != nil {
		return err
	}
	return cmd.explain(cmd.do(http.MethodDelete, cmd.path(), nil, resultTexts{done: "Deleted schedule " + cmd.name + "."}))
}
