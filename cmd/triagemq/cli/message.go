package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"
)

// Message is the command that looks at the messages of queues and moves them.
func Message() Command {
	const filtered = "The flags say which messages are meant: all of them must fit. Those that were published with a delay wait in an exchange, which exchange list tells: QUEUE is amq.delayed:EXCHANGE for them."
	return Command{
		Name: "message", Args: "COMMAND", Summary: "look at the messages of a queue, move, delete or hurry them",
		Commands: []Command{
			{Name: "list", Args: "QUEUE [flags]", Summary: "list messages without touching them", Run: listMessages,
				Help:    "Lists messages as they would be delivered, then those that are delayed, then those that consumers have. Nothing changes by it: no order, no count. " + filtered,
				Example: "triagemq message list emails --header customer=17 --older 10m"},
			{Name: "show", Args: "QUEUE ID [flags]", Summary: "show one message with its headers, its way and its whole body", Run: showMessage},
			{Name: "move", Args: "QUEUE --to QUEUE [flags]", Summary: "move messages to another queue", Run: moveTo,
				Help:    "Moves messages to another queue, where they are the last. Those that a consumer has stay. " + filtered + undoHelp,
				Example: "triagemq message move emails --to emails.slow --body newsletter"},
			{Name: "delete", Args: "QUEUE [flags]", Summary: "delete messages, and keep them for ten minutes", Run: deleteMessages,
				Help:    "Deletes messages; those that a consumer has stay. For ten minutes they are in the queue triagemq.deleted. " + filtered + undoHelp,
				Example: "triagemq message delete emails --older 24h --dry-run"},
			{Name: "hurry", Args: "QUEUE [flags]", Summary: "have delayed messages delivered now", Run: hurry,
				Help: "Makes messages ready now that wait for their next attempt, or for their time. " + filtered},
			{Name: "undo", Args: "NAME [flags]", Summary: "take back what move, delete or dead replay did", Run: undo,
				Help: "Returns messages to the queues that they were taken from, with the headers that they had there; they are the last there. NAME is what the other command printed. What was consumed meanwhile stays away."},
			editCommand(),
			{Name: "moves", Args: "[flags]", Summary: "list what is being moved, and was within a day", Run: listMoves},
			{Name: "cancel", Args: "NAME [flags]", Summary: "end a move, a replay or an undo: the rest stays where it is", Run: cancelOne},
		},
	}
}

const undoHelp = "\n\nOn a terminal it says first how many messages it will move, and asks. The cluster then does it, also if this command is killed; Ctrl-C cancels. It ends by printing the command that takes it back."

// messageAnswer is a message as the API has it.
type messageAnswer struct {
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
	ConsumerTag string          `json:"consumer_tag"`
	Way         []struct {
		Queue, Reason string
		Last          time.Time
		Count         int
	} `json:"way"`
}

func listMessages(in *Invocation) error {
	fs := in.Flags()
	flags, filter := in.ClientFlags(fs), addFilter(fs)
	state := fs.String("state", "", "only those in this `state`: ready, delayed or unacked")
	limit := fs.Int("limit", 20, "at most this `number` of messages")
	newest := fs.Bool("newest", false, "list those first that came last")
	asJSON := fs.Bool("json", false, "print the messages as JSON")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	if *limit < 1 {
		return UsageErrorf("--limit %d: want at least 1", *limit)
	}
	switch *state {
	case "":
	case "ready", "delayed", "unacked":
		filter.query.Set("state", *state)
	default:
		return UsageErrorf("--state %s: want ready, delayed or unacked", *state)
	}
	if *newest {
		filter.query.Set("order", "newest")
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	all := []json.RawMessage{}
	more := true
	for more && len(all) < *limit {
		filter.query.Set("limit", fmt.Sprint(min(*limit-len(all), 500)))
		var page struct {
			Messages []json.RawMessage
			Next     *string
		}
		if err := c.Get(in.Context, apiPath("queues", filter.vhost, words[0], "messages")+"?"+filter.query.Encode(), &page); err != nil {
			return err
		}
		all = append(all, page.Messages...)
		if more = page.Next != nil; more {
			filter.query.Set("after", *page.Next)
		}
	}
	if *asJSON {
		return PrintJSON(in.Stdout, all)
	}
	t := NewTable("ID", "STATE", "AGE", "FAILURES", "LAST FAILURE", "ROUTING KEY", "BYTES", "BODY")
	for _, raw := range all {
		var m messageAnswer
		if err := json.Unmarshal(raw, &m); err != nil {
			return err
		}
		if due, err := time.Parse(time.RFC3339, m.Due); err == nil {
			m.State += " until " + due.Local().Format(time.DateTime)
		}
		t.Row(m.ID, m.State, spanOf(m.Age), m.Failures, oneLine(m.Failure, 40), oneLine(m.RoutingKey, 40), m.Bytes, oneLine(m.body(), 60))
	}
	t.Print(in.Stdout)
	if more {
		fmt.Fprintf(in.Stderr, "There may be more: --limit %d\n", 10**limit)
	}
	if len(all) == 0 && !strings.HasPrefix(words[0], "amq.delayed:") {
		fmt.Fprintln(in.Stderr, "None. What was published with a delay waits in an exchange: triagemq exchange list, then triagemq message list amq.delayed:EXCHANGE")
	}
	return nil
}

func showMessage(in *Invocation) error {
	v := in.newVerb()
	var vhost string
	addVHost(v.fs, &vhost)
	asJSON := v.fs.Bool("json", false, "print the message as JSON")
	words, err := v.open(2)
	if err != nil {
		return err
	}
	var raw json.RawMessage
	if err := v.Get(in.Context, apiPath("queues", vhost, words[0], "messages", words[1]), &raw); err != nil {
		return err
	}
	if *asJSON {
		return PrintJSON(in.Stdout, raw)
	}
	var m messageAnswer
	if err := json.Unmarshal(raw, &m); err != nil {
		return err
	}
	return m.print(in.Stdout)
}

func (m *messageAnswer) print(w io.Writer) error {
	t := NewTable("ID", m.ID)
	t.Row("State", strings.TrimSpace(strings.Join([]string{m.State, m.Due, m.ConsumerTag}, " ")))
	t.Row("In this queue for", spanOf(m.Age))
	t.Row("Failures here", m.Failures)
	t.Row("Last failure", oneLine(m.Failure, 1024))
	t.Row("Exchange", oneLine(m.Exchange, 255))
	t.Row("Routing key", oneLine(m.RoutingKey, 255))
	t.Print(w)
	if len(m.Way) > 0 {
		fmt.Fprintln(w)
		t := NewTable("DIED IN", "REASON", "TIMES", "LAST")
		for _, d := range m.Way {
			t.Row(oneLine(d.Queue, 255), d.Reason, d.Count, d.Last.Local().Format(time.DateTime))
		}
		t.Print(w)
	}
	fmt.Fprintln(w, "\nProperties")
	if err := PrintJSON(w, m.Properties); err != nil {
		return err
	}
	fmt.Fprintf(w, "\nBody, %d bytes\n%s\n", m.Bytes, printable(m.body()))
	return nil
}

func (m *messageAnswer) body() string {
	if m.Encoding == "base64" {
		return "base64: " + m.Payload
	}
	return m.Payload
}

// spanOf writes seconds for people, to two units at most: 3h12m.
func spanOf(seconds *float64) string {
	if seconds == nil {
		return "?"
	}
	d := time.Duration(*seconds * float64(time.Second))
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%dd", int(d.Hours()/24))
	case d >= time.Hour:
		return strings.TrimSuffix(d.Truncate(time.Minute).String(), "0s")
	}
	return d.Truncate(time.Second).String()
}

// oneLine shortens a text of others to runes for a table. A terminal obeys control characters: they are shown as spaces.
func oneLine(text string, runes int) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
	if cut := []rune(text); len(cut) > runes {
		return string(cut[:runes-1]) + "…"
	}
	return text
}

// printable leaves out control characters but for line ends and tabs.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return '\uFFFD'
		}
		return r
	}, text)
}
