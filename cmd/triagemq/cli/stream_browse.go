package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
)

func browseCommand() Command {
	return Command{
		Name: "browse", Args: "STREAM [flags]", Summary: "list a stream's messages by offset or time", Run: browseStream,
		Help: "Lists the messages of a stream in order. Browsing changes no stored offset. Long bodies are truncated. " +
			"To see a whole message, run \"triagemq message show STREAM OFFSET\". To follow a stream, use \"triagemq consume\".\n\n" + positionHelp,
		Example: "triagemq stream browse signups --from -10\ntriagemq stream browse signups --from 2h --until 1h --filter eu --limit 100 --json",
		Details: rangeDetails,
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
	for _, partition := range partitions {
		page, err := cmd.readPartition(partition, selected, *limit)
		if err != nil {
			return err
		}
		messages = append(messages, page.Messages...)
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
	for _, hint := range hints {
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

func printStreamMessages(w io.Writer, messages []json.RawMessage, partitioned bool) error {
	head := []string{"PARTITION", "OFFSET", "APPENDED", "EXCHANGE", "ROUTING KEY", "BYTES", "BODY"}
	first := 1
	if partitioned {
		first = 0
	}
	t := output.NewTable(head[first:]...).Truncate("BODY").Optional("BYTES", "EXCHANGE", "ROUTING KEY")
	for _, raw := range messages {
		var m streamMessage
		if err := json.Unmarshal(raw, &m); err != nil {
			return err
		}
		row := []any{
			m.Partition, m.Offset, localTime(m.Appended), output.OneLine(m.Exchange, 40),
			output.OneLine(m.RoutingKey, 40), m.Bytes, output.OneLine(m.body(), 60),
		}
		t.Row(row[first:]...)
	}
	t.Print(w)
	return nil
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
