package cli

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// scheduleFlags holds the settings that a command line gives for a schedule.
type scheduleFlags struct {
	fields                map[string]any // by their names in the API
	queue, body, bodyFile *optionalValue
	jobType               *optionalValue
	properties            json.RawMessage // nil unless given
	headers               map[string]any
}

func addScheduleFlags(fs *flag.FlagSet) *scheduleFlags {
	f := &scheduleFlags{fields: map[string]any{}, headers: map[string]any{}}
	text := func(name, field, usage string) {
		fs.Func(name, usage, func(value string) error {
			if value == "" && field != "routing_key" {
				return errors.New("must not be empty")
			}
			f.fields[field] = value
			return nil
		})
	}
	text("cron", "cron", "cron `expression`, such as '30 2 * * *' or '@every 90s'; an interval can also be in days, as in '@every 3d'")
	text("zone", "zone", "time `zone` of the expression, such as Europe/Berlin (initially UTC)")
	text("exchange", "exchange", "`exchange` to publish to, instead of --queue")
	text("key", "routing_key", "routing `key`; requires --exchange. To give the job a fair-share key in a header, use --header")
	text("owner", "user", "`user` whose permissions apply to the runs (initially the user who creates the schedule); only administrators may name another user")
	f.queue = optionalFlag(fs, "queue", "`queue` to publish to")
	f.body = optionalFlag(fs, "body", "`text` of the message (initially empty)")
	f.bodyFile = optionalFlag(fs, "body-file", "`file` with the body of the message, or - for standard input")
	f.jobType = optionalFlag(fs, "type", "`name` of the job type, for the statistics of \"triagemq job types\"; '' removes it")
	jsonFlag(fs, &f.properties, "properties", "all properties of the message as a JSON `object`, such as {\"content_type\": \"application/json\", \"priority\": 5}")
	f.properties = nil // to recognize an absent flag
	fs.Func("header", "set a header of the message, as `NAME=VALUE`; can be repeated", func(value string) error {
		name, text, ok := strings.Cut(value, "=")
		if !ok || name == "" {
			return errors.New("expected NAME=VALUE")
		}
		f.headers[name] = text
		return nil
	})
	fs.Func("late-limit", "skip a run that is late by more than this `duration`; 0 means no limit (initially 0)", func(value string) error {
		limit, err := phrase.ParseDuration(value)
		if err != nil || limit < 0 {
			return errors.New("expected a duration such as 90s, 2h or 1d")
		}
		f.fields["late_limit"] = limit.String() // Older nodes do not accept days.
		if limit == 0 {
			f.fields["late_limit"] = nil
		}
		return nil
	})
	boolFlag(fs, "paused", "pause the schedule; --paused=false resumes it", func(paused bool) { f.fields["paused"] = paused })
	return f
}

// resolve checks the combination of flags, and turns the queue and the body into fields.
func (f *scheduleFlags) resolve(in *Invocation) error {
	switch {
	case f.queue.given && (f.fields["exchange"] != nil || f.fields["routing_key"] != nil):
		return exit.UsageErrorf("give either --queue or --exchange and --key, not both")
	case f.queue.given && f.queue.value == "":
		return exit.UsageErrorf("--queue must not be empty")
	case f.body.given && f.bodyFile.given:
		return exit.UsageErrorf("give either --body or --body-file, not both")
	case f.queue.given:
		f.fields["exchange"], f.fields["routing_key"] = "", f.queue.value
	}
	body := []byte(f.body.value)
	if f.bodyFile.given {
		var err error
		if body, err = readBytes(in, f.bodyFile.value); err != nil {
			return exit.UsageErrorf("--body-file %s: %w", f.bodyFile.value, err)
		}
	}
	if !utf8.Valid(body) {
		f.fields["payload"], f.fields["payload_encoding"] = base64.StdEncoding.EncodeToString(body), "base64"
	} else if f.body.given || f.bodyFile.given {
		f.fields["payload"], f.fields["payload_encoding"] = string(body), "string"
	}
	return nil
}

// request returns the body of the request that applies the flags to a schedule, which is nil if
// there is none to keep settings from.
func (f *scheduleFlags) request(current *scheduleInfo, dryRun bool) (map[string]any, error) {
	body, properties := map[string]any{}, apiObject{}
	if s := current; s != nil {
		body = map[string]any{
			"cron": s.Cron, "zone": s.Zone, "exchange": s.Exchange, "routing_key": s.RoutingKey, "late_limit": s.LateLimit,
			"user": s.User, "payload": s.Payload, "payload_encoding": cmp.Or(s.Encoding, "string"),
		}
		properties = s.properties()
	}
	maps.Copy(body, f.fields)
	exchange, _ := body["exchange"].(string)
	switch {
	case body["cron"] == nil:
		return nil, exit.UsageErrorf("the schedule does not exist, so it needs --cron, such as --cron '30 2 * * *'")
	case exchange == "" && f.fields["routing_key"] != nil && !f.queue.given:
		return nil, exit.UsageErrorf("--key requires --exchange; to publish to a queue, use --queue")
	case exchange == "" && body["routing_key"] == nil && !dryRun:
		return nil, exit.UsageErrorf("the schedule needs a destination: give --queue or --exchange")
	}
	if f.properties != nil {
		properties = (&scheduleInfo{Properties: f.properties}).properties()
	}
	switch {
	case f.jobType.value != "":
		properties["type"] = f.jobType.value
	case f.jobType.given:
		delete(properties, "type")
	}
	if len(f.headers) > 0 {
		headers := map[string]any{}
		earlier, _ := properties["headers"].(map[string]any)
		maps.Copy(headers, earlier)
		maps.Copy(headers, f.headers)
		properties["headers"] = headers
	}
	if len(properties) > 0 {
		body["properties"] = properties
	}
	return body, nil
}

// putSchedule implements add and set. The API always replaces a whole schedule, so set first reads
// the settings that it must keep.
func putSchedule(in *Invocation) error {
	cmd := in.newScheduleCommand()
	flags := addScheduleFlags(cmd.fs)
	dryRun := cmd.fs.Bool("dry-run", false, "only validate the schedule and show its next runs")
	if err := cmd.parse(); err != nil {
		return err
	}
	if err := flags.resolve(in); err != nil {
		return err
	}
	var current *scheduleInfo
	verb := "Replaced"
	if in.Command.Name == "set" {
		err := cmd.Get(in.Context, cmd.path(), &current)
		if isNotFound(err) { // set creates a missing schedule, unless the node cannot have one
			_, _, err = cmd.getSchedules(cmd.vhost)
		}
		if err != nil {
			return err
		}
		if verb = "Changed"; current != nil && current.ContentHidden {
			return api.Refusal("not_authorised", "changing part of schedule %q requires permission to read its message; replace the whole schedule with \"triagemq schedule add\"", cmd.name)
		}
	}
	body, err := flags.request(current, *dryRun)
	if err != nil {
		return err
	}
	if *dryRun {
		return cmd.preview(body)
	}
	if err := cmd.do(http.MethodPut, cmd.path(), body, resultTexts{created: "Created schedule " + cmd.name + ".", done: verb + " schedule " + cmd.name + "."}); err != nil {
		return cmd.explain(err)
	}
	cmd.printResult()
	return nil
}

func (cmd *scheduleCommand) preview(body map[string]any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	var s scheduleInfo
	if err := cmd.Call(cmd.in.Context, http.MethodPut, cmd.path()+"?dry_run=true", b, &s); err != nil {
		return cmd.explain(err)
	}
	output.Printf(cmd.in.Stdout, "Dry run: schedule %s was not set.\n", cmd.name)
	printNextRuns(cmd.in, s.NextRuns)
	printCronWarnings(cmd.in, s.Warnings)
	return nil
}

// printResult says when a schedule that has just been set will run, and warns about its expression
// and a missing queue. It ignores errors, because the change itself has succeeded.
func (cmd *scheduleCommand) printResult() {
	var s scheduleInfo
	if cmd.Get(cmd.in.Context, cmd.path(), &s) != nil {
		return
	}
	if s.Paused {
		output.Println(cmd.in.Stdout, "It is paused.")
	}
	printNextRuns(cmd.in, s.NextRuns)
	printCronWarnings(cmd.in, s.Warnings)
	if s.Exchange == "" && isNotFound(cmd.Get(cmd.in.Context, api.Path("queues", cmd.vhost, s.RoutingKey)+"?columns=name", nil)) {
		cmd.in.warn(fmt.Sprintf("The %s, so runs will fail until it is created.", doesNotExist("queue", s.RoutingKey, cmd.vhost)))
	}
}
