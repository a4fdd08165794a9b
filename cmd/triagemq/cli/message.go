package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// Message returns the message command, which inspects, moves, edits and deletes messages.
func Message() Command {
	const filtered = "\n\n" +
		"The filter flags select messages. A message must match all of them.\n\n" +
		"Messages that were published with a delay wait in an exchange, which \"triagemq exchange list\" shows. " +
		"To select them, use amq.delayed:EXCHANGE as the QUEUE."
	return Command{
		Name: "message", Args: "COMMAND", Summary: "inspect, move, edit and delete messages",
		Commands: []Command{
			{Name: "list", Args: "QUEUE [flags]", Summary: "list messages without consuming them", Run: listMessages,
				Help: "Lists ready messages in delivery order, then delayed messages, then unacked messages. Listing does not " +
					"change the order of messages or their delivery counts.\n\n" +
					"With --state retrying or --state scheduled, the list includes the jobs that wait for QUEUE in a delay " +
					"queue or a delayed exchange. STORED IN then shows the name to use with the other commands." + filtered,
				Example: "triagemq message list emails --header customer=17 --older 10m"},
			{Name: "show", Args: "QUEUE ID [flags]", Summary: "show a message's state, attempts, errors, properties and body", Run: showMessage,
				Help: "Shows a message's state, attempts, errors, properties and body. For a stream, ID is the message's offset.",
				Details: "This is the only message command that accepts a stream. The others refuse one with exit " +
					"code 3."},
			{Name: "move", Args: "QUEUE --to QUEUE [flags]", Summary: "move messages to another queue", Run: moveTo,
				Help: "Moves messages to the tail of another queue. Unacked messages are skipped. A scheduled job keeps its " +
					"due time. A job that waits for a retry or in a delay queue is ready at once." + filtered + undoHelp,
				Example: "triagemq message move emails --to emails.slow --body newsletter"},
			{Name: "delete", Args: "QUEUE [flags]", Summary: "delete messages; you can undo this for ten minutes", Run: deleteMessages,
				Help: "Deletes messages. Unacked messages are skipped. If you named such a message with --id or " +
					"--message-id, the exit code is 4. Deleted messages are kept in the queue triagemq.deleted " +
					"for ten minutes, unless you add --forever." + filtered + undoHelp,
				Example: "triagemq message delete emails --older 24h --dry-run"},
			{Name: "hurry", Args: "QUEUE [flags]", Summary: "deliver delayed messages now", Run: hurry,
				Help: "Ends the wait of retrying and scheduled messages, including those in a delayed exchange or a delay queue. " +
					"A completion job that is waiting for its batch is skipped, unless you name it with --id or --message-id." + filtered},
			{Name: "undo", Args: "NAME... [flags]", Summary: "undo a move, deletion, replay or edit", Run: undo,
				Help: "Moves messages back to the queues that they were taken from, and restores their headers. " +
					"They go to the tail, or to their old positions in an ordered queue. " +
					"NAME is the name that the original command printed, and \"triagemq message moves\" lists it too.\n\n" +
					"An undo cannot reverse work that a consumer has done. It reports how many messages were returned, how many " +
					"were already processed, how many have failed again, and why any others stay where they are."},
			editCommand(),
			{Name: "moves", Args: "[flags]", Summary: "list running moves and those of the last 24 hours", Run: listMoves,
				Help: "Lists the moves that the cluster runs in the background, and those that have ended in the last 24 hours. " +
					"The replays of \"triagemq job replay\" and \"triagemq batch replay\" are not listed. To undo one, use the " +
					"name that it printed."},
			{Name: "cancel", Args: "NAME [flags]", Summary: "cancel a running move, deletion, replay or undo", Run: cancelMove,
				Help: "Cancels a running operation. Messages that have already been moved stay where they are now, and the " +
					"rest are not moved. To cancel another user's operation, you need the permissions that it takes to start " +
					"it.\n\nTo cancel a job, use \"triagemq job cancel\"."},
		},
	}
}

const undoHelp = "\n\n" +
	"On a terminal, the command shows how many messages match and asks for confirmation. The cluster does " +
	"the work, and continues even if the command is killed. Ctrl-C cancels it. If the operation can be " +
	"undone, the command prints the undo command."

// messageInfo is a message as the management API returns it. Way is its dead-letter history: the
// queues that dead-lettered it, and why.
type messageInfo struct {
	ID          string          `json:"id"`
	State       string          `json:"state"`
	Age         *float64        `json:"age"`
	Priority    int             `json:"priority"`
	Failures    int             `json:"failures"`
	Failure     string          `json:"failure"`
	Exchange    string          `json:"exchange"`
	RoutingKey  string          `json:"routing_key"`
	Properties  json.RawMessage `json:"properties"`
	Bytes       int             `json:"payload_bytes"`
	Payload     string          `json:"payload"`
	Encoding    string          `json:"payload_encoding"`
	Due         string          `json:"due"`
	Expires     string          `json:"expires"`
	ConsumerTag string          `json:"consumer_tag"`
	HeldSeconds float64         `json:"held_for"`
	Way         []struct {
		Queue, Reason string
		Last          time.Time
		Count         int
	} `json:"way"`

	// Older nodes do not return the following fields.
	messageKey
	schema.JobEnd           // Only a kept message has an error and a result.
	Queue          string   `json:"queue"`
	JobState       string   `json:"job_state"`
	Postponed      string   `json:"postponed_reason"`
	BoundFor       []string `json:"bound_for"`
	Batch          string   `json:"batch"`
	AwaitedBatch   string   `json:"awaited_batch"`
	Debounced      bool     `json:"debounced"`
	DiedIn         string   `json:"died_in"`
	Reason         string   `json:"reason"`
	Attempts       *int     `json:"attempts"`
	AttemptsExact  bool     `json:"attempts_exact"`
	ErrorsComplete bool     `json:"errors_complete"`
	Errors         []struct {
		Attempt int
		Time    *time.Time
		Error   string
	} `json:"errors"`
}

// messagePage is one page of a list of messages.
type messagePage struct {
	Messages []json.RawMessage
	Next     *string
}

// waitingPlace is a delay queue or a delayed exchange that holds jobs for another queue.
type waitingPlace struct {
	Queue, State string
	Messages     int
}

func listMessages(in *Invocation) error {
	fs := in.Flags()
	flags, filter := in.ClientFlags(fs), addFilterFlags(fs)
	filter.addKeyFlag(fs)
	limit := fs.Int("limit", 20, "maximum `number` of messages")
	newest := fs.Bool("newest", false, "list the newest messages first")
	asJSON := fs.Bool("json", false, "print the messages as JSON")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return filter.pointToFind(err, connectionFlags(flags, in.Getenv))
	}
	if *limit < 1 {
		return exit.UsageErrorf("--limit %d: must be at least 1", *limit)
	}
	if *newest {
		filter.query.Set("order", "newest")
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	queue, state := words[0], filter.query.Get("state")
	if err := filter.checkKeyFlag(in.Context, c, queue); err != nil {
		return err
	}
	list := messageList{messages: []json.RawMessage{}, limit: *limit}
	if err := list.fetch(in.Context, c, filter.vhost, queue, filter.query); err != nil {
		return explainStream(in.Context, c, filter.vhost, queue, err)
	}
	var elsewhere struct {
		Waiting []waitingPlace `json:"waiting_in"`
		Dead    int            `json:"messages_dead"`
	}
	// A delayed exchange has no such object, and an older node has no such fields.
	_ = c.Get(in.Context, api.Path("queues", filter.vhost, queue)+"?columns=waiting_in,messages_dead", &elsewhere)
	unlisted := map[string]int{}
	for _, place := range elsewhere.Waiting {
		// A message has a key only once it is in the queue.
		if place.State != state || filter.query.Has("bound_for") || filter.query.Has("key") {
			unlisted[place.State] += place.Messages
			continue
		}
		query := maps.Clone(filter.query)
		query.Set("bound_for", queue)
		if err := list.fetch(in.Context, c, filter.vhost, place.Queue, query); err != nil {
			return err
		}
	}
	if len(list.messages) == 0 {
		if err := filter.checkNames(in.Context, c); err != nil {
			return err
		}
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, list.messages)
	}
	if err := list.print(in.Stdout, queue); err != nil {
		return err
	}
	if list.more {
		output.Printf(in.Stderr, "There may be more messages. To see them, use --limit %d.\n", 10**limit)
	} else if len(list.messages) == 0 {
		output.Printf(in.Stderr, "No messages found.\n")
	}
	name := output.ShellWord(queue)
	for _, waiting := range []string{"retrying", "scheduled"} {
		if n := unlisted[waiting]; n > 0 && state == "" {
			output.Printf(in.Stderr, "This queue also has %s jobs that wait elsewhere (%d). To list them, run: triagemq message list %s --state %s%s\n", waiting, n, name, waiting, vhostSuffix(filter.vhost))
		}
	}
	if elsewhere.Dead > 0 && state == "dead" {
		output.Printf(in.Stderr, "To list the dead letters that failed in this queue, run: triagemq dead list --died-in %s%s\n", name, vhostSuffix(filter.vhost))
	}
	return nil
}

// messageList collects messages up to a limit.
type messageList struct {
	messages []json.RawMessage
	limit    int
	more     bool // the limit may have cut the list short
}

// fetch adds the messages of a queue that match a query.
func (l *messageList) fetch(ctx context.Context, c *api.Client, vhost, queue string, query url.Values) error {
	query = maps.Clone(query)
	for l.more = true; l.more && len(l.messages) < l.limit; {
		query.Set("limit", fmt.Sprint(min(l.limit-len(l.messages), 500)))
		var page messagePage
		if err := c.Get(ctx, api.Path("queues", vhost, queue, "messages")+"?"+query.Encode(), &page); err != nil {
			return err
		}
		l.messages = append(l.messages, page.Messages...)
		if l.more = page.Next != nil; l.more {
			query.Set("after", *page.Next)
		}
	}
	return nil
}

// print prints the list as a table. If some messages are not in the given queue, an extra column
// says where they are.
func (l *messageList) print(w io.Writer, queue string) error {
	messages := make([]messageInfo, len(l.messages))
	for i, raw := range l.messages {
		if err := json.Unmarshal(raw, &messages[i]); err != nil {
			return err
		}
	}
	head := []string{"ID", "STATE", "AGE", "FAILURES", "LAST FAILURE", "ROUTING KEY", "BYTES", "BODY"}
	elsewhere := slices.ContainsFunc(messages, func(m messageInfo) bool { return m.Queue != "" && m.Queue != queue })
	keyed := slices.ContainsFunc(messages, func(m messageInfo) bool { return m.Key != nil })
	if keyed {
		head = slices.Insert(head, 1, "KEY")
	}
	if elsewhere {
		head = slices.Insert(head, 1, "STORED IN")
	}
	t := output.NewTable(head...).Wrap("STATE", "LAST FAILURE").Truncate("BODY").Optional("BYTES", "ROUTING KEY")
	for _, m := range messages {
		// Errors includes the failures in other queues, but only the recent ones.
		failures := fmt.Sprint(max(m.Failures, len(m.Errors)))
		if len(m.Errors) > m.Failures && !m.ErrorsComplete {
			failures += "+"
		}
		row := []any{m.ID, m.describeState(), output.Seconds(m.Age), failures, output.OneLine(m.Failure, 40), output.OneLine(m.RoutingKey, 40), m.Bytes, output.OneLine(m.body(), 60)}
		if keyed {
			row = slices.Insert(row, 1, any(m.keyText(40)))
		}
		if elsewhere {
			row = slices.Insert(row, 1, any(output.OneLine(m.Queue, 300)))
		}
		t.Row(row...)
	}
	t.Print(w)
	return nil
}

func showMessage(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	addVHostFlag(cmd.fs, &vhost)
	asJSON := cmd.fs.Bool("json", false, "print the message as JSON")
	var partition partitionChoice
	cmd.fs.Var(&partition, "partition", "`number` of the partition, in a stream that has several")
	words, err := cmd.open(2)
	if err != nil {
		return err
	}
	queue, id := words[0], words[1]
	if partition.given || isStream(in.Context, cmd.Client, vhost, queue) {
		return in.printMessage(cmd.Client, api.Path("streams", vhost, queue, "messages", id)+partition.query(), *asJSON)
	}
	err = in.printMessage(cmd.Client, api.Path("queues", vhost, queue, "messages", id), *asJSON)
	if !isAboutMessageID(err, id) {
		return err
	}
	find := pasteable("job find", id, vhostSuffix(vhost)+connectionFlags(cmd.client, in.Getenv))
	return fmt.Errorf("%w. To find the job, run: %s", err, find)
}

// brokerIDPattern matches the ID that the broker gives to a message in a queue.
var brokerIDPattern = regexp.MustCompile(`^\d+-\d+$`)

// isAboutMessageID reports whether an error says that a queue has no message with the given ID.
func isAboutMessageID(err error, id string) bool {
	var respErr *api.ResponseError
	if !errors.As(err, &respErr) {
		return false
	}
	isMalformed := respErr.Status == http.StatusBadRequest && !brokerIDPattern.MatchString(id)
	return isMalformed || strings.HasPrefix(respErr.Reason, "no message ")
}

// printMessage prints the message at an API path.
func (in *Invocation) printMessage(c *api.Client, path string, asJSON bool) error {
	var raw json.RawMessage
	if err := c.Get(in.Context, path, &raw); err != nil {
		return err
	}
	if asJSON {
		return output.PrintJSON(in.Stdout, raw)
	}
	var m streamMessage
	if err := json.Unmarshal(raw, &m); err != nil {
		return err
	}
	if m.Appended == nil { // it is in a queue
		return m.messageInfo.print(in.Stdout)
	}
	return m.print(in.Stdout)
}

// describeState returns the state of the job, with the end of its wait if that is known.
func (m *messageInfo) describeState() string {
	state := cmp.Or(m.JobState, m.State)
	due, err := time.Parse(time.RFC3339, m.Due)
	if err != nil {
		return state
	}
	until := " until " + due.Local().Format(time.DateTime)
	switch {
	case m.AwaitedBatch != "":
		return state + " after batch " + output.OneLine(m.AwaitedBatch, 255) + ", waiting at most" + until
	case m.Debounced:
		return state + until + " (debounced)"
	}
	return state + until
}

// terminalBodyBytes is how much of a body is shown on a terminal, where a long one would push the
// attempts and errors off the screen.
const terminalBodyBytes = 4 << 10

func (m *messageInfo) print(w io.Writer) error {
	t := output.NewFields()
	optional := func(label, value string) {
		if value != "" {
			t.Row(label, output.OneLine(value, 1024))
		}
	}
	t.Row("ID", m.ID)
	t.Row("State", strings.TrimSpace(m.describeState()+" "+m.ConsumerTag))
	if m.Postponed != "" {
		t.Row("Postponed", m.Postponed+", but an alarm or a quota keeps it from its destination")
	}
	optional("Stored in", m.Queue)
	addRow(t, "Key", m.keyText(1024))
	optional("Member of batch", m.Batch)
	optional("Bound for", strings.Join(m.BoundFor, ", "))
	if m.DiedIn != "" {
		optional("Died in", m.DiedIn+" ("+m.Reason+")")
	}
	if expires, err := time.Parse(time.RFC3339, m.Expires); err == nil {
		t.Row("TTL ends", expires.Local().Format(time.DateTime))
	}
	t.Row("Time in queue", output.Seconds(m.Age))
	switch {
	case m.Attempts == nil: // The node has an older version.
		t.Row("Failures in queue", m.Failures)
	case m.AttemptsExact:
		t.Row("Attempts", *m.Attempts)
	default:
		t.Row("Attempts", fmt.Sprint("at least ", *m.Attempts))
	}
	t.Row("Last failure", output.OneLine(m.Failure, 1024))
	t.Row("Exchange", output.OneLine(m.Exchange, 255))
	t.Row("Routing key", output.OneLine(m.RoutingKey, 255))
	addTraceRows(t, &m.JobTraces)
	t.Print(w)
	m.printErrors(w)
	printSection(w, "Stack trace of the last error", "", m.StackTrace, m.StackTraceCut)
	if len(m.Way) > 0 {
		output.Println(w)
		t := output.NewTable("DIED IN", "REASON", "COUNT", "LAST")
		for _, d := range m.Way {
			t.Row(output.OneLine(d.Queue, 255), d.Reason, d.Count, d.Last.Local().Format(time.DateTime))
		}
		t.Print(w)
	}
	return m.printContent(w)
}

// printContent prints the properties and the body.
func (m *messageInfo) printContent(w io.Writer) error {
	output.Printf(w, "\nProperties\n")
	if err := output.PrintJSON(w, m.Properties); err != nil {
		return err
	}
	output.Printf(w, "\nBody, %d bytes\n", m.Bytes)
	body := m.body()
	if len(body) > terminalBodyBytes && output.Width(w) > 0 {
		body = strings.ToValidUTF8(body[:terminalBodyBytes], "")
		defer output.Println(w, "\nThe body is truncated. To get all of it, redirect the output or add --json.")
	}
	lines, margin := strings.Split(strings.TrimSuffix(body, "\n"), "\n"), ""
	if len(lines) > 1 {
		margin = "| " // so that a line of the body cannot pass for a line of the report
	}
	for _, line := range lines {
		output.Println(w, margin+line)
	}
	return nil
}

func (m *messageInfo) printErrors(w io.Writer) {
	if len(m.Errors) > 0 {
		output.Println(w)
		t := output.NewTable("ATTEMPT", "FAILED AT", "ERROR").Wrap("ERROR")
		for _, e := range m.Errors {
			attempt, at := fmt.Sprint(e.Attempt), "unknown"
			if !m.AttemptsExact {
				attempt += "+"
			}
			if e.Time != nil {
				at = e.Time.Local().Format(time.DateTime)
			}
			t.Row(attempt, at, cmp.Or(output.OneLine(fsm.ErrorSummary(e.Error), 1024), "(none reported)"))
		}
		t.Print(w)
	}
	if m.Attempts != nil && !m.ErrorsComplete {
		output.Println(w, "Earlier errors may be missing. A node keeps only recent ones, in memory.")
	}
}

func (m *messageInfo) body() string {
	if m.Encoding == "base64" {
		return "base64: " + m.Payload
	}
	return m.Payload
}
