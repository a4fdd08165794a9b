package cli

import (
	"encoding/json"
	"errors"
	"flag"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file has the parts of the stream commands that concern partitions and Kafka's settings.

func setStreamCommand() Command {
	return Command{
		Name: "set", Args: "STREAM [flags]", Summary: "add partitions to a stream, or change its Kafka settings",
		Run: setStream,
		Help: "Changes the partitions or the settings of a stream that Kafka clients use as a topic. " +
			"Partitions cannot be removed. After their number has changed, a key may belong to another partition, " +
			"so its new messages can be read before its old ones.",
		Example: "triagemq stream set signups --partitions 6\n" +
			"triagemq stream set signups --config retention.ms=86400000",
		Details: topicChangeDetails,
	}
}

// topicFlags is the body of a request that changes a topic.
type topicFlags struct {
	Partitions uint           `json:"partitions,omitempty"`
	Config     map[string]any `json:"config,omitempty"`
}

func addTopicFlags(fs *flag.FlagSet) *topicFlags {
	f := &topicFlags{Config: map[string]any{}}
	fs.Func("partitions", "total `number` of partitions", func(value string) error {
		n, err := strconv.ParseUint(value, 10, 16)
		if err != nil || n == 0 {
			return errors.New("expected a number from 1")
		}
		f.Partitions = uint(n)
		return nil
	})
	fs.Func("config", "Kafka setting as `name=value`; can be repeated", func(setting string) error {
		name, value, found := strings.Cut(setting, "=")
		if !found {
			return errors.New("expected a name and a value, such as retention.ms=86400000")
		}
		f.Config[name] = value
		return nil
	})
	return f
}

func (f *topicFlags) isSet() bool { return f.Partitions != 0 || len(f.Config) > 0 }

// putTopic applies the flags, if there are any. query is empty or starts with a question mark.
func (cmd *streamCommand) putTopic(f *topicFlags, query string) error {
	if !f.isSet() {
		return nil
	}
	body, err := json.Marshal(f)
	if err != nil {
		return err
	}
	err = cmd.Call(cmd.in.Context, http.MethodPut, cmd.path()+query, body, nil)
	return cmd.explainNotFound(err, cmd.vhost, "manage topics")
}

func setStream(in *Invocation) error {
	cmd := in.newStreamCommand()
	f := addTopicFlags(cmd.fs)
	nonEmptyFlag(cmd.fs, "unset", "restore the default of the Kafka setting with this `name`; can be repeated",
		func(name string) { f.Config[name] = nil })
	var yes bool
	addYesFlag(cmd.fs, &yes)
	if _, err := cmd.open(1); err != nil {
		return err
	}
	if !f.isSet() {
		return exit.UsageErrorf("give --partitions, --config or --unset")
	}
	q, err := cmd.get()
	if err != nil {
		return err
	}
	if err := cmd.confirmTopicChange(f, q.Stream.partitions(), yes); err != nil {
		return err
	}
	if err := cmd.putTopic(f, ""); err != nil {
		return err
	}
	var raw json.RawMessage
	var topic schema.Topic
	if err = cmd.Get(in.Context, cmd.path(), &raw); err == nil {
		err = json.Unmarshal(raw, &topic)
	}
	if err != nil {
		in.warnOfUnreadSettings(err)
		return cmd.report(map[string]string{"vhost": cmd.vhost, "name": cmd.name}, "Changed stream %s.", cmd.name)
	}
	defer in.warnOfUnusedTopicSettings(&topic, f, nil)
	return cmd.report(raw, "Changed stream %s.", cmd.name)
}

// partitions returns the number of partitions, which older nodes do not report.
func (s *streamInfo) partitions() int { return max(s.Partitions, 1) }

// ownSettings lists the settings that were set for a topic.
func ownSettings(topic *schema.Topic) string {
	var settings []string
	for _, s := range topic.Settings {
		if s.Own {
			settings = append(settings, s.Name+"="+output.OneLine(s.Value, 100))
		}
	}
	return strings.Join(settings, ", ")
}

func printPartitions(w io.Writer, partitions []schema.Partition) {
	t := output.NewTable("PARTITION", "MESSAGES", "OFFSETS", "SIZE")
	for _, p := range partitions {
		s := streamInfo{First: p.First, Next: p.Next, Vacant: p.Vacant}
		t.Row(p.Partition, s.messages(), s.offsets(), phrase.Size(p.Bytes))
	}
	output.Println(w)
	t.Print(w)
}

// partitionChoice is a flag.Value for one partition. Without it, a command covers all of them.
type partitionChoice struct {
	index int
	given bool
}

func addPartitionFlag(fs *flag.FlagSet, p *partitionChoice) {
	fs.Var(p, "partition", "use only the partition with this `number`")
}

// String implements flag.Value.
func (p *partitionChoice) String() string {
	if !p.given {
		return ""
	}
	return strconv.Itoa(p.index)
}

// Set implements flag.Value.
func (p *partitionChoice) Set(text string) error {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return errors.New("expected a number from 0")
	}
	*p = partitionChoice{index: int(n), given: true}
	return nil
}

// query returns the query that selects the partition, with its question mark, or "".
func (p *partitionChoice) query() string {
	if !p.given {
		return ""
	}
	return "?partition=" + p.String()
}

// addTo adds the partition to the fields of an API request.
func (p *partitionChoice) addTo(fields map[string]any) {
	if p.given {
		fields["partition"] = p.index
	}
}

// flag returns the flag that selects the partition, followed by a space, or "".
func (p *partitionChoice) flag() string {
	if !p.given {
		return ""
	}
	return "--partition " + p.String() + " "
}

// suffix names the partition after an offset.
func (p *partitionChoice) suffix() string {
	if !p.given {
		return ""
	}
	return " of partition " + p.String()
}

// choosePartitions returns one choice for each partition that a command covers. An offset among the
// positions has a meaning only in one partition.
func (cmd *streamCommand) choosePartitions(s *streamInfo, positions ...position) ([]partitionChoice, error) {
	if cmd.partition.given || s.partitions() == 1 {
		return []partitionChoice{cmd.partition}, nil
	}
	for _, p := range positions {
		if _, err := strconv.ParseUint(p.offset, 10, 64); err == nil {
			return nil, exit.UsageErrorf("stream %q has %d partitions; choose one with --partition",
				cmd.name, s.partitions())
		}
	}
	choices := make([]partitionChoice, s.partitions())
	for i := range choices {
		choices[i] = partitionChoice{index: i, given: true}
	}
	return choices, nil
}
