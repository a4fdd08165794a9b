package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// Stream returns the stream command, which inspects and manages streams.
func Stream() Command {
	return Command{
		Name: "stream", Args: "COMMAND", Summary: "create, browse and copy streams and topics, and manage their stored offsets",
		Commands: []Command{
			{Name: "list", Args: "[flags]", Summary: "list streams", Run: listStreams,
				Help:    "Lists streams. NAMES counts the consumer names that have a stored offset, and MAX LAG is the number of messages that the slowest of them has yet to process.",
				Example: "triagemq stream list\n# the streams with a reader that is far behind\ntriagemq stream list --json | jq -r '.[] | select(.stream.max_lag > 10000).name'"},
			{Name: "show", Args: "STREAM [flags]", Summary: "show a stream's range, size, retention and consumer names", Run: showStream,
				Help: "Shows a stream and its consumer names. OFFSET is the next message that a name will read, and LAG counts the messages from there to the end. " +
					"MISSED counts the messages that retention removed before they were processed.",
				Example: "triagemq stream show signups",
				Details: "The command also shows the stream's findings, the progress of its compaction, and the open " +
					"transactions for which its readers wait. With --json, it prints the API's object for the stream, " +
					"with the stored offsets in the field offsets, and the partitions in the field topic."},
			{Name: "add", Args: "NAME [flags]", Summary: "create a stream", Run: addStream,
				Help: "Creates a stream, which keeps its messages after they have been read. Bind it and publish to it like a queue. " +
					"Without --max-age and --max-bytes, it grows until the disk is full.\n\n" +
					"A client that also declares the stream must use the same arguments. A policy with max-age or max-length-bytes avoids that, and can be changed later.",
				Example: "triagemq stream add signups --max-age 90D --max-bytes 20GiB\ntriagemq binding add user.signed_up signups",
				Details: "If the stream exists, --partitions and --config change it as \"triagemq stream set\" does, " +
					"and the command lists what has changed. " + topicChangeDetails},
			setStreamCommand(), browseCommand(), copyCommand(), offsetCommand(),
			{Name: "delete", Args: "STREAM [flags]", Summary: "delete a stream, its messages and its stored offsets", Run: deleteStream,
				Help:    "Deletes a stream with its messages and stored offsets, and cancels its consumers. This cannot be undone.",
				Example: "triagemq stream delete signups"},
		},
	}
}

// streamInfo adds the CLI's descriptions to the field "stream" of a queue.
type streamInfo schema.Stream

func (s *streamInfo) messages() int { return int(s.Next - s.First - s.Vacant) }

// offsets describes the range of the stream.
func (s *streamInfo) offsets() string {
	if s.partitions() > 1 {
		return "in " + output.Count(s.partitions(), "partition")
	}
	if s.Next == s.First {
		return fmt.Sprint("none, next is ", s.Next)
	}
	return fmt.Sprintf("%d to %d", s.First, s.Next-1)
}

func (s *streamInfo) retention() string {
	var limits []string
	if s.AgeMaxSeconds != 0 {
		limits = append(limits, output.Seconds(new(float64(s.AgeMaxSeconds))))
	}
	if s.BytesMax != 0 {
		limits = append(limits, phrase.Size(s.BytesMax))
	}
	if s.BytesMax != 0 && s.partitions() > 1 {
		limits[len(limits)-1] += " per partition"
	}
	text := strings.Join(limits, " or ")
	switch {
	case !s.Compacted:
		return cmp.Or(text, "unlimited")
	case text == "":
		return "compacted"
	}
	return text + ", compacted"
}

// summary describes the stream in a list of queues.
func (s *streamInfo) summary() string {
	text := "a stream that keeps " + output.Messages(s.messages())
	if s.LagMax > 0 {
		text += fmt.Sprint("; the highest lag is ", s.LagMax)
	}
	return text
}

// localTime formats a time, which may be nil.
func localTime(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Local().Format(time.DateTime)
}

// streamCommand holds the flags that the commands for one stream share.
type streamCommand struct {
	*apiCommand
	vhost, name string
	asJSON      bool
	partition   partitionChoice // for the commands that have the flag
}

func (in *Invocation) newStreamCommand() *streamCommand {
	cmd := &streamCommand{apiCommand: in.newAPICommand()}
	addVHostFlag(cmd.fs, &cmd.vhost)
	cmd.fs.BoolVar(&cmd.asJSON, "json", false, "print the result as JSON")
	return cmd
}

// open is like apiCommand.open. The first argument is the stream.
func (cmd *streamCommand) open(argCount int) (words []string, err error) {
	if words, err = cmd.apiCommand.open(argCount); err == nil {
		cmd.name = words[0]
	}
	return words, err
}

// path returns the API path of a resource of the stream.
func (cmd *streamCommand) path(parts ...string) string {
	return api.Path(append([]string{"streams", cmd.vhost, cmd.name}, parts...)...)
}

// get fetches the stream. It fails if the name is that of a queue.
func (cmd *streamCommand) get() (q queueDetail, err error) {
	switch q, _, err = cmd.getQueue(cmd.vhost, cmd.name); {
	case isNotFound(err):
		return q, api.Refusal("not_found", "%s", doesNotExist("stream", cmd.name, cmd.vhost))
	case err == nil && q.Stream == nil:
		return q, api.Refusal("bad_request", "%q is a queue, not a stream. To see it, run: triagemq queue show %s%s", cmd.name, output.ShellWord(cmd.name), vhostSuffix(cmd.vhost))
	}
	return q, err
}

// report prints the result of a change as JSON or as a sentence.
func (cmd *streamCommand) report(result any, format string, args ...any) error {
	if cmd.asJSON {
		return output.PrintJSON(cmd.in.Stdout, result)
	}
	_, err := output.Printf(cmd.in.Stdout, format+"\n", args...)
	return err
}

func listStreams(in *Invocation) error {
	cmd := in.newAPICommand()
	vhost := addVHostFilter(cmd.fs)
	asJSON := cmd.fs.Bool("json", false, "print the streams as JSON")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	var queues []json.RawMessage
	if err := cmd.Get(in.Context, api.ListPath("queues", *vhost)+"?columns=vhost,name,policy,consumers,stream", &queues); err != nil {
		return nameMissing(err, doesNotExist("virtual host", *vhost, ""))
	}
	streams := []json.RawMessage{}
	t := output.NewTable("STREAM", "VHOST", "MESSAGES", "OFFSETS", "SIZE", "OLDEST", "RETENTION", "CONSUMERS", "NAMES", "MAX LAG").Optional("OFFSETS", "OLDEST")
	for _, raw := range queues {
		var q queueInfo
		if err := json.Unmarshal(raw, &q); err != nil {
			return err
		}
		if s := q.Stream; s != nil {
			streams = append(streams, raw)
			t.Row(q.Name, q.VHost, s.messages(), s.offsets(), phrase.Size(s.Bytes), localTime(s.Oldest), s.retention(), q.Consumers, s.Names, s.LagMax)
		}
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, streams)
	}
	t.Print(in.Stdout)
	return nil
}

func showStream(in *Invocation) error {
	cmd := in.newStreamCommand()
	if _, err := cmd.open(1); err != nil {
		return err
	}
	q, err := cmd.get()
	if err != nil {
		return err
	}
	if !cmd.asJSON {
		return cmd.printStream(&q)
	}
	var offsets json.RawMessage
	if err := cmd.Get(in.Context, cmd.path("offsets"), &offsets); err != nil {
		return err
	}
	q.all["offsets"] = offsets
	var topic json.RawMessage
	if cmd.Get(in.Context, cmd.path(), &topic) == nil {
		q.all["topic"] = topic
	}
	return output.PrintJSON(in.Stdout, q.all)
}

// printStream prints a stream with its consumer names, consumers and bindings.
func (cmd *apiCommand) printStream(q *queueDetail) error {
	s, t, w := q.Stream, output.NewFields(), cmd.in.Stdout
	t.Row("Stream", q.Name)
	t.Row("Virtual host", q.VHost)
	t.Row("Messages", s.messages())
	t.Row("Offsets", s.offsets())
	addRow(t, "Oldest", localTime(s.Oldest))
	addRow(t, "Newest", localTime(s.Newest))
	t.Row("Size", phrase.Size(s.Bytes)+" in "+output.Count(s.Segments, "segment"))
	t.Row("Retention", s.retention())
	t.Row("Consumers", q.Consumers)
	t.Row("Rate", fmt.Sprintf("%.1f published/s", q.Stats.Publish.Rate))
	t.Row("Arguments", q.all.settings("arguments"))
	addRow(t, "Overrides", q.all.settings("overrides"))
	addRow(t, "Policy", q.all.cell("policy"))
	addRow(t, "Operator policy", q.all.cell("operator_policy"))
	addRow(t, "In effect", q.describeSettings())
	// An older node has no topics, and Kafka does not allow the names of some streams.
	var topic schema.Topic
	if err := cmd.Get(cmd.in.Context, api.Path("streams", q.VHost, q.Name), &topic); err != nil && s.partitions() > 1 {
		cmd.in.warn("cannot list the partitions: " + output.OneLine(err.Error(), 500))
	}
	addRow(t, "Kafka settings", ownSettings(&topic))
	t.Print(w)
	if len(topic.Partitions) > 1 {
		printPartitions(w, topic.Partitions)
	}
	printCompaction(w, topic.Partitions)
	printOpenTransactions(w, topic.Partitions)
	var offsets []schema.StoredOffset
	// A user may see a stream without the read permission that its consumer names need.
	switch err := cmd.Get(cmd.in.Context, api.Path("streams", q.VHost, q.Name, "offsets"), &offsets); {
	case err != nil:
		cmd.in.warn("cannot list the consumer names: " + output.OneLine(err.Error(), 500))
	case len(offsets) > 0:
		printOffsets(w, offsets, s.partitions() > 1)
	}
	err := cmd.printConsumersAndBindings(q)
	if err != nil {
		return err
	}
	cmd.printFindingsBelow(cmd.findingsAbout(findings.KindStream, q.VHost, q.Name))
	return nil
}

func printOffsets(w io.Writer, offsets []schema.StoredOffset, partitioned bool) {
	t := output.NewTable("CONSUMER NAME", "OFFSET", "LAG", "MISSED", "CONSUMERS", "UPDATED")
	for _, o := range offsets {
		name, offset := o.Name, any(o.Offset)
		if o.IsGroup {
			name += " (group)"
		}
		if partitioned { // The sum of the offsets is no position.
			offset = "-"
		}
		t.Row(name, offset, o.Lag, o.Missed, o.Consumers, localTime(o.Updated))
	}
	output.Println(w)
	t.Print(w)
}

func addStream(in *Invocation) error {
	cmd := in.newStreamCommand()
	arguments := map[string]any{"x-queue-type": "stream"}
	cmd.fs.Func("max-age", "remove messages after this `age`: a number followed by Y, M (30 days), D, h, m or s", func(value string) (err error) {
		arguments["x-max-age"], err = parseMaxAge(value)
		return err
	})
	for _, f := range [][3]string{
		{"max-bytes", "x-max-length-bytes", "remove the oldest messages when the stream exceeds this `size`, such as 500MiB or 20GB"},
		{"segment-bytes", "x-stream-max-segment-size-bytes", "`size` of the files that retention removes; by default 64MiB, or less with a small --max-bytes"},
	} {
		cmd.fs.Func(f[0], f[2], func(value string) (err error) {
			arguments[f[1]], err = parseSize(value)
			return err
		})
	}
	topic := addTopicFlags(cmd.fs)
	var yes bool
	addYesFlag(cmd.fs, &yes)
	if _, err := cmd.open(1); err != nil {
		return err
	}
	if err := cmd.putTopic(topic, "?dry_run=true"); err != nil {
		return err
	}
	before, err := cmd.topicBefore(topic)
	if err != nil {
		return err
	}
	if cmd.asJSON {
		cmd.in = in.withoutOutput()
	}
	body := map[string]any{"durable": true, "arguments": arguments}
	if err := cmd.do(http.MethodPut, api.Path("queues", cmd.vhost, cmd.name), body, declareTexts("stream", cmd.name, cmd.vhost)); err != nil {
		return err
	}
	if err := cmd.configureAdded(topic, before, arguments, yes); err != nil || !cmd.asJSON {
		return err
	}
	q, err := cmd.get()
	if err != nil {
		return err
	}
	return output.PrintJSON(in.Stdout, q.all)
}

// withoutOutput returns a copy of the invocation that discards its standard output.
func (in Invocation) withoutOutput() *Invocation {
	in.Stdout = io.Discard
	return &in
}

func deleteStream(in *Invocation) error {
	cmd := in.newStreamCommand()
	var yes bool
	addYesFlag(cmd.fs, &yes)
	if _, err := cmd.open(1); err != nil {
		return err
	}
	q, err := cmd.get()
	if err != nil {
		return err
	}
	if !cmd.asJSON {
		return cmd.confirmAndDelete(q, yes, nil)
	}
	cmd.in = in.withoutOutput()
	if err := cmd.confirmAndDelete(q, yes, nil); err != nil {
		return err
	}
	return output.PrintJSON(in.Stdout, q.all)
}

// explainStream replaces the refusal of an operation on messages if the queue is a stream. It
// returns other errors, and nil, unchanged.
func explainStream(ctx context.Context, c *api.Client, vhost, queue string, err error) error {
	if exit.CodeOf(err) == exit.Refused && isStream(ctx, c, vhost, queue) {
		return notForStreams(vhost, queue)
	}
	return err
}

// isStream reports whether a queue is known to be a stream.
func isStream(ctx context.Context, c *api.Client, vhost, queue string) bool {
	var q queueInfo
	return c.Get(ctx, api.Path("queues", vhost, queue)+"?columns=name,stream", &q) == nil && q.Stream != nil
}

// notForStreams returns the error of a command that works only on the messages of a queue.
func notForStreams(vhost, stream string) error {
	return api.Refusal("bad_request", "%q is a stream, so this command does not apply: its messages cannot be changed, and only retention removes them. "+
		"To see them, run \"triagemq stream browse %s%s\". To process them again, use \"triagemq stream copy\"", stream, output.ShellWord(stream), vhostSuffix(vhost))
}
