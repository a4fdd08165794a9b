package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func browseCommand() Command {
	return Command{
		Name: "browse", Args: "STREAM [flags]", Summary: "list a stream's messages by offset or time", Run: browseStream,
		Help: "Lists the messages of a stream in order. Browsing changes no stored offset. Long bodies are truncated. " +
			"To see a whole message, run \"triagemq message show STREAM OFFSET\". To follow a stream, use \"triagemq consume\".\n\n" + positionHelp,
		Example: "triagemq stream browse signups --from -10\ntriagemq stream browse signups --from 2h --until 1h --filter eu --limit 100 --json",
		Details: rangeDetails + "\n\nThe column KEY appears if a message has a Kafka key. The list ends before the first " +
			"record of an open transaction, and the command then says so.",
	}
}

// streamMessage is a message of a stream as the management API returns it.
type streamMessage struct {
	messageInfo
	Partition int        `json:"partition"`
	Offset    uint64     `json:"offset"`
	Appended  *time.Time `json:"appended_at"`
}

// streamPage is one page of the messages of a stream.
type streamPage struct {
	Messages []json.RawMessage
	Next     uint64 `json:"next_offset"`
	More     bool
}

func browseStream(in *Invocation) error {
	cmd := in.newStreamCommand()
	selected := addRangeFlags(cmd.fs, "start at this `position`; by default first")
	limit := cmd.fs.Int("limit", 20, "maximum `number` of messages from each partition")
	addPartitionFlag(cmd.fs, &cmd.partition)
	if _, err := cmd.open(1); err != nil {
		return err
	}
	if *limit < 1 {
		return exit.UsageErrorf("--limit %d: must be at least 1", *limit)
	}
	q, err := cmd.get()
	if err != nil {
		return err
	}
	partitions, err := cmd.choosePartitions(q.Stream, selected.from, selected.until)
	if err != nil {
		return err
	}
	messages := []json.RawMessage{}
	var hints []string
	ends := map[int]uint64{} // where the listing of each partition stops
	for _, partition := range partitions {
		page, err := cmd.readPartition(partition, selected, *limit)
		if err != nil {
			return err
		}
		messages = append(messages, page.Messages...)
		ends[partition.index] = page.Next
		if page.More {
			hints = append(hints, fmt.Sprintf("There may be more messages. To see them, use %s--from %d.",
				partition.flag(), page.Next))
		}
	}
	if cmd.asJSON {
		return output.PrintJSON(in.Stdout, messages)
	}
	if len(messages) == 0 && len(hints) == 0 {
		hints = []string{"No messages found."}
	}
	err = printStreamMessages(in.Stdout, messages, q.Stream.partitions() > 1)
	for _, hint := range append(hints, cmd.transactionHints(ends)...) {
		output.Println(in.Stderr, hint)
	}
	return err
}

// readPartition fetches up to limit messages of a range.
func (cmd *streamCommand) readPartition(p partitionChoice, selected *streamRange, limit int) (streamPage, error) {
	fields := selected.bounds()
	p.addTo(fields)
	query := url.Values{"filter": selected.filter}
	for name, value := range fields {
		query.Set(name, fmt.Sprint(value))
	}
	all := streamPage{More: true}
	for all.More && len(all.Messages) < limit {
		query.Set("limit", fmt.Sprint(min(limit-len(all.Messages), pageSizeMax)))
		var page streamPage
		if err := cmd.Get(cmd.in.Context, cmd.path("messages")+"?"+query.Encode(), &page); err != nil {
			return all, err
		}
		all = streamPage{append(all.Messages, page.Messages...), page.Next, page.More}
		query.Set("offset", fmt.Sprint(page.Next))
	}
	return all, nil
}

// transactionHints has a sentence for each partition whose listing has stopped at an open
// transaction. ends has the offset after each listing.
func (cmd *streamCommand) transactionHints(ends map[int]uint64) (hints []string) {
	var topic schema.Topic
	if cmd.Get(cmd.in.Context, cmd.path(), &topic) != nil {
		return nil // An older node has no transactions, and neither has a stream that is no topic.
	}
	for _, p := range topic.Partitions {
		if end, isListed := ends[p.Partition]; !isListed || p.Transaction == nil || end < p.ReadableEnd {
			continue
		}
		where := partitionChoice{index: p.Partition, given: len(topic.Partitions) > 1}
		hints = append(hints, fmt.Sprintf("An open transaction hides the messages from offset %d%s on. "+
			"To see which one, run: triagemq stream show %s%s",
			p.ReadableEnd, where.suffix(), output.ShellWord(cmd.name), vhostSuffix(cmd.vhost)))
	}
	return hints
}

func printStreamMessages(w io.Writer, raw []json.RawMessage, partitioned bool) error {
	messages := make([]streamMessage, len(raw))
	hasKeys := false
	for i := range raw {
		if err := json.Unmarshal(raw[i], &messages[i]); err != nil {
			return err
		}
		hasKeys = hasKeys || messages[i].header(kafkabatch.HeaderKey) != nil
	}
	head := []string{"PARTITION", "OFFSET", "APPENDED", "EXCHANGE", "ROUTING KEY", "KEY", "BYTES", "BODY"}
	hidden := map[string]bool{"PARTITION": !partitioned, "KEY": !hasKeys}
	shown := slices.DeleteFunc(slices.Clone(head), func(name string) bool { return hidden[name] })
	t := output.NewTable(shown...).Truncate("BODY").Optional("BYTES", "EXCHANGE", "ROUTING KEY")
	for _, m := range messages {
		var row []any
		for i, cell := range m.cells() {
			if !hidden[head[i]] {
				row = append(row, cell)
			}
		}
		t.Row(row...)
	}
	t.Print(w)
	return nil
}

// cells returns the message's value for each column that printStreamMessages can show.
func (m *streamMessage) cells() []any {
	key, _ := m.header(kafkabatch.HeaderKey).(string)
	size, body := any(m.Bytes), output.OneLine(m.body(), 60)
	if m.Bytes == 0 && m.header(kafkabatch.HeaderTombstone) == true {
		size, body = "-", "(tombstone)"
	}
	return []any{
		m.Partition, m.Offset, localTime(m.Appended), output.OneLine(m.Exchange, 40),
		output.OneLine(m.RoutingKey, 40), output.OneLine(key, 40), size, body,
	}
}

// header returns the value of a header, or nil.
func (m *streamMessage) header(name string) any {
	var properties struct{ Headers map[string]any }
	_ = json.Unmarshal(m.Properties, &properties) // Empty properties can be an array.
	return properties.Headers[name]
}

func (m *streamMessage) print(w io.Writer) error {
	t := output.NewFields()
	t.Row("Offset", m.Offset)
	t.Row("Appended", localTime(m.Appended))
	t.Row("Exchange", output.OneLine(m.Exchange, 255))
	t.Row("Routing key", output.OneLine(m.RoutingKey, 255))
	t.Print(w)
	return m.printContent(w)
}
