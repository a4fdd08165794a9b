package cli

import (
	"encoding/json"
	"fmt"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// Job returns the job command, which finds jobs and manages the records of finished ones.
func Job() Command {
	const recordHelp = "RECORD is the ID of a record, such as 12.3456, as \"triagemq job find\" and " +
		"\"triagemq job list\" show it. The record has the message only if bodies were kept when the job finished."
	const idHelp = "\n\nID is any ID that \"triagemq job find\" takes, except a trace ID. If no job with that ID is in a state " +
		"that allows the action, the exit code is 3."
	const severalHelp = " If several jobs qualify, the command acts on all of them, and on a terminal it asks first."
	return Command{
		Name: "job", Args: "COMMAND", Summary: "find, list, cancel and replay jobs, and keep finished ones",
		Commands: []Command{
			{Name: "find", Args: "ID [flags]", Summary: "find a job in any queue, and show its history", Run: findJob,
				Help: "Finds the jobs that have this message ID, correlation ID, SQS message ID or Celery task ID, in " +
					"all queues that you may read. ID can also be a trace ID or a traceparent, which finds all jobs of " +
					"that trace. It shows each job's history with its errors and stack traces, and the commands that fit its " +
					"state. A finished job is found only if \"triagemq job keep\" or a policy has kept its " +
					"record.\n\n" +
					"If no job is found, the exit code is 3. It is 4 if the search also could not cover everything.",
				Example: "triagemq job find welcome-17",
				Details: "The command covers every virtual host unless you pass --vhost. It shows times in the " +
					"local time zone, and names anything that the search could not cover."},
			{Name: "list", Args: "[flags]", Summary: "list finished, running, retrying or scheduled jobs", Run: listJobs,
				Help: "Lists finished jobs, newest first. With --state, it lists the running, retrying or scheduled " +
					"jobs of all queues that you may read. To list the ready jobs of a queue, run " +
					"\"triagemq message list\".",
				Example: "triagemq job list --queue emails --failed\ntriagemq job list --state running",
				Details: "The command lists at most 500 jobs."},
			{Name: "cancel", Args: "ID [flags]", Summary: "cancel a job, whether it is waiting or running", Run: cancelJob,
				Help: "Cancels every job that has this ID. A waiting job or a dead letter is removed at once. A running " +
					"job is not retried and does not become a dead letter, and its worker learns of the " +
					"cancellation at its next progress report. This cannot be undone, so on a terminal the " +
					"command shows the jobs and asks first." + idHelp,
				Example: "triagemq job cancel export-17 --yes"},
			{Name: "run-now", Args: "ID [flags]", Summary: "end the wait of a scheduled or retrying job", Run: runNowAction.run,
				Help: "Makes a scheduled or retrying job ready for a worker now. A header that names a later due time, " +
					"such as x-run-at or Celery's eta, is set to the present." + idHelp + severalHelp,
				Example: "triagemq job run-now reminder-17",
				Details: jobActionDetails},
			{Name: "replay", Args: "ID [flags]", Summary: "send a dead letter back to its queue", Run: replayAction.run,
				Help:    "Sends a dead letter back to the queue in which it failed." + idHelp + severalHelp,
				Example: "triagemq job replay welcome-17",
				Details: jobActionDetails + " A replayed job also has the field move, which is the name to " +
					"pass to \"triagemq message undo\"."},
			{Name: "types", Args: "[flags]", Summary: "show the run time and failure rate of each type of job",
				Run: listJobTypes,
				Help: "Shows the attempts of the last hour for each queue and type of job. The type is a message's " +
					"type property or its Celery task name. P50 and P95 are estimates. This command needs no records.",
				Example: "triagemq job types --queue emails",
				Details: "The types with the most failures come first. The command covers every virtual host " +
					"unless you pass --vhost."},
			{Name: "show", Args: "RECORD [flags]", Summary: "show the properties and body of a finished job",
				Run: showJob, Help: "Shows the message of a finished job, and its result or error. " + recordHelp},
			{Name: "run-again", Args: "RECORD [flags]", Summary: "publish a finished job to its queue again",
				Run: runJobAgain,
				Help: "Publishes the message of a finished job to its queue, and to no other. The new job has the " +
					"same IDs, so \"triagemq job find\" shows both runs.\n\n" + recordHelp},
			{Name: "keep", Args: "[flags]", Summary: "show or set how long finished jobs are kept", Run: keepJobs,
				Help: "Sets how long a virtual host keeps the records of finished jobs. Settings that you do not " +
					"give stay as they are. Without any, the command shows the settings and the state of the " +
					"records.\n\n" +
					"A new period applies to new records. The existing ones stay for the period under which they " +
					"were written, unless you give --shorten-existing. If a change would delete records, the " +
					"command says so, and on a terminal it asks first.\n\n" +
					"At the size limit, the oldest records are deleted. A policy with --keep-jobs-for or " +
					"--keep-job-bodies overrides the settings for its queues. Exclusive and auto-delete queues are " +
					"recorded only through a policy. A queue with the argument x-job-records, which the job libraries " +
					"set, keeps records for a day even after --off, unless a policy says otherwise.",
				Example: "triagemq job keep --for 7d\ntriagemq job keep --bodies --max-size 10GiB\n" +
					"triagemq job keep --for 1d --shorten-existing --dry-run\ntriagemq job keep --off",
				Details: "Without a setting, the command also shows the size and the age of the records, skipped " +
					"events, and the policies that override the settings. With --json, it prints the API's " +
					"object with the added field policies, which is null if you may not list policies. With " +
					"--dry-run and --json, it prints the field job_records of the API's dry run."},
			{Name: "export", Args: "[flags]", Summary: "print the records as JSON lines", Run: exportJobs,
				Help: "Prints the events from which the records are put together, oldest first, as one JSON object " +
					"for each line. It then prints a position on standard error. Pass that to --from to get only " +
					"the later events. Bodies are not exported.",
				Example: "triagemq job export >jobs.jsonl\ntriagemq job export --from 12.3456 >>jobs.jsonl",
				Details: "If the event at --from has been deleted in the meantime, the command prints a warning " +
					"and continues at the oldest event."},
			{Name: "forget", Args: "[flags]", Summary: "delete all records of finished jobs", Run: forgetJobs,
				Help: "Deletes all job records of a virtual host, including the bodies that they have kept. This " +
					"cannot be undone. The settings and the jobs that are still in queues do not change.",
				Details: "With --json, the command prints an object with the field vhost, and with the size of the " +
					"deleted records in the fields bytes and events."},
		},
	}
}

// jobCommand holds the flags that the job commands share.
type jobCommand struct {
	*apiCommand
	vhost  *string // empty for all virtual hosts
	asJSON bool
}

// newJobCommand returns a command that acts on one virtual host.
func (in *Invocation) newJobCommand() *jobCommand {
	cmd := &jobCommand{apiCommand: in.newAPICommand(), vhost: new(string)}
	addVHostFlag(cmd.fs, cmd.vhost)
	return cmd
}

// newJobSearchCommand returns a command that covers all virtual hosts by default.
func (in *Invocation) newJobSearchCommand() *jobCommand {
	cmd := &jobCommand{apiCommand: in.newAPICommand()}
	cmd.vhost = addVHostFilter(cmd.fs)
	return cmd
}

func (cmd *jobCommand) addJSONFlag() {
	cmd.fs.BoolVar(&cmd.asJSON, "json", false, "print the result as JSON")
}

// fetch decodes a response into the given value. With --json, it also prints the response.
func (cmd *jobCommand) fetch(path string, into any) error {
	var raw json.RawMessage
	err := cmd.get(path, &raw)
	if err != nil {
		return err
	}
	err = json.Unmarshal(raw, into)
	if err != nil {
		return fmt.Errorf("the response is not the expected JSON: %w", err)
	}
	if cmd.asJSON {
		return output.PrintJSON(cmd.in.Stdout, raw)
	}
	return nil
}

func (cmd *jobCommand) get(path string, into any) error {
	return cmd.explainMissing(cmd.Get(cmd.in.Context, path, into))
}

// explainMissing replaces the generic "not found" error. A node gives it both for an unknown
// virtual host and, if it has an older version, for every route about jobs.
func (cmd *jobCommand) explainMissing(err error) error {
	if !isGenericNotFound(err) {
		return err
	}
	probe := cmd.Get(cmd.in.Context, api.Path("job-records")+"?columns=vhost", nil)
	// A node can know the records, but not a route that came later.
	if isNotFound(probe) || *cmd.vhost != "" && cmd.Get(cmd.in.Context, api.Path("job-records", *cmd.vhost), nil) == nil {
		return nameMissing(err, "the node runs an older version, which does not support this command")
	}
	return nameMissing(err, doesNotExist("virtual host", *cmd.vhost, ""))
}

// suggest is like pasteable, and adds the flags that reach the same virtual host and cluster.
func (cmd *jobCommand) suggest(vhost, command, argument, flags string) string {
	return pasteable(command, argument, flags+vhostSuffix(vhost)+connectionFlags(cmd.client, cmd.in.Getenv))
}

// pasteable returns a command line with one argument, or with none if that is empty. The flags are
// quoted already, and begin with a space.
func pasteable(command, argument, flags string) string {
	switch {
	case argument == "":
		return "triagemq " + command + flags
	case argument[0] == '-': // It would be read as a flag.
		return "triagemq " + command + flags + " -- " + output.ShellWord(argument)
	}
	return "triagemq " + command + " " + output.ShellWord(argument) + flags
}

// jobActionDetails explains the result of run-now and replay.
const jobActionDetails = "The exit code is 4 if the command skipped some of the jobs, or if the search may have missed " +
	"some. With --json, the command prints an array with an object for each job. It has the fields " +
	"queue, id and done, and the field reason if the job was skipped."
