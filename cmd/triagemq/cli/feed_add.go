package cli

import (
	"errors"
	"flag"
	"net/http"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// feedKeySource is the key-from setting of a queue whose keys are those of a feed's records.
const feedKeySource = "header:x-kafka-key"

// addFeedFlags returns the fields of the request, which parsing the flags fills in.
func addFeedFlags(fs *flag.FlagSet) map[string]any {
	fields := map[string]any{}
	text := func(name, field, usage string) {
		fs.Func(name, usage, func(value string) error {
			if value == "" && field != "routing_key" {
				return errors.New("must not be empty")
			}
			fields[field] = value
			return nil
		})
	}
	toggle := func(name, field, usage string) { boolFlag(fs, name, usage, func(on bool) { fields[field] = on }) }
	text("topic", "topic", "`topic` or stream to read")
	text("queue", "queue", "`queue` for the jobs")
	text("exchange", "exchange", "`exchange` for the jobs, instead of --queue")
	text("key", "routing_key", "routing `key` of all jobs, not the key of a record; requires --exchange")
	text("owner", "user", "`user` whose permissions the feed has (default: you); only administrators may name another")
	toggle("route-by-key", "route_by_key", "use each record's key as the routing key; requires --exchange")
	toggle("skip-unroutable", "skip_unroutable", "skip a record that the exchange cannot route, instead of waiting")
	toggle("paused", "paused", "pause the feed; --paused=false resumes it")
	fs.Func("from", "`position` at which a new feed starts: first (default), next, an age such as 2h, or a time",
		func(value string) error {
			var from position
			err := from.Set(value)
			if err != nil || from.offset != "" && from.offset != "first" && from.offset != "next" {
				return errors.New("expected first, next, an age such as 2h, or a time such as 2026-12-24T12:00:00Z")
			}
			fields["from"] = from.String()
			return nil
		})
	return fields
}

func checkFeedFlags(fields map[string]any, ordered bool) error {
	toQueue, byKey := fields["queue"] != nil, fields["route_by_key"] == true
	switch {
	case toQueue == (fields["exchange"] != nil):
		return exit.UsageErrorf("the feed needs one destination: give either --queue or --exchange")
	case toQueue && (fields["routing_key"] != nil || byKey || fields["skip_unroutable"] == true):
		return exit.UsageErrorf("--key, --route-by-key and --skip-unroutable require --exchange")
	case byKey && fields["routing_key"] != nil:
		return exit.UsageErrorf("give either --key or --route-by-key, not both")
	case ordered && !toQueue:
		return exit.UsageErrorf("--ordered requires --queue")
	}
	return nil
}

func addFeed(in *Invocation) error {
	cmd := in.newFeedCommand()
	fields := addFeedFlags(cmd.fs)
	ordered := cmd.fs.Bool("ordered", false,
		"run the jobs of each record key in order: create the queue with ordered keys, or check that it has them")
	if err := cmd.parse(); err != nil {
		return err
	}
	if err := checkFeedFlags(fields, *ordered); err != nil {
		return err
	}
	topic, _ := fields["topic"].(string)
	queue, _ := fields["queue"].(string)
	var isNewQueue bool
	var err error
	if *ordered {
		if isNewQueue, err = cmd.ensureOrderedQueue(topic, queue); err != nil {
			return err
		}
	}
	err = cmd.explain(cmd.do(http.MethodPut, cmd.path(), fields, resultTexts{
		created: "Created feed " + cmd.name + ".",
		done:    "Changed feed " + cmd.name + ". It keeps its offsets.",
	}))
	if isNewQueue && exit.CodeOf(err) == exit.Refused {
		path := api.Path("queues", cmd.vhost, queue) + "?if-empty=true&if-unused=true"
		deleted := resultTexts{done: "Deleted queue " + queue + " again, because the feed was refused."}
		return errors.Join(err, cmd.do(http.MethodDelete, path, nil, deleted))
	}
	return err
}

// ensureOrderedQueue creates a queue that orders jobs by the key of their record, or checks that an
// existing queue does.
func (cmd *feedCommand) ensureOrderedQueue(topic, name string) (created bool, err error) {
	// A misspelled topic must not leave a queue behind.
	err = cmd.Get(cmd.in.Context, api.Path("queues", cmd.vhost, topic)+"?columns=name", nil)
	if err != nil {
		return false, nameMissing(err, doesNotExist("topic", topic, cmd.vhost))
	}
	var q struct{ Scheduling map[string]any }
	path := api.Path("queues", cmd.vhost, name)
	err = cmd.Get(cmd.in.Context, path, &q)
	switch {
	case isNotFound(err):
		arguments := map[string]any{"x-key-from": feedKeySource, "x-key-ordered": true}
		return true, cmd.do(http.MethodPut, path, map[string]any{"durable": true, "arguments": arguments},
			resultTexts{done: "Created queue " + name + " with ordered keys."})
	case err != nil:
		return false, err
	case q.Scheduling["key-from"] != feedKeySource || q.Scheduling["key-ordered"] != true:
		return false, api.Refusal("bad_request", "queue %s does not order jobs by their record's key; "+
			"set a policy for it with --key-from %s --key-ordered", output.ShellWord(name), feedKeySource)
	}
	return false, nil
}
