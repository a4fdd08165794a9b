package offline

import (
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/fsm/command"
)

func inspectLog(in *cli.Invocation) error {
	fs := in.Flags()
	from := fs.Uint64("from", 0, "first `index` to print")
	to := fs.Uint64("to", math.MaxUint64, "last `index` to print")
	bodies := fs.Bool("bodies", false, "print message bodies")
	asJSON := fs.Bool("json", false, "print each entry as one line of JSON")
	fs.Lookup("to").DefValue = ""
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	if *from > *to {
		return exit.UsageErrorf("--from %d is greater than --to %d", *from, *to)
	}
	p := entryPrinter{w: in.Stdout, asJSON: *asJSON, bodies: *bodies}
	extent, err := inspect.ReadLog(words[0], *from, *to, p.print)
	if extent.Overtaken {
		output.Println(in.Stderr, "triagemq: the node compacted its log during the inspection, so some entries are missing")
	}
	if err == nil && extent.First == 0 {
		output.Printf(in.Stderr, "triagemq: the log has no entries in this range. To see its range, run: triagemq inspect folder %s\n", output.ShellWord(words[0]))
	}
	if err == nil && p.faults > 0 {
		err = &exit.Error{Code: exit.Unhealthy, Err: fmt.Errorf("corrupt log entries: %d", p.faults)}
	}
	return err
}

// entryInfo describes a log entry, for text and JSON output.
type entryInfo struct {
	Index    uint64           `json:"index"`
	Term     uint64           `json:"term"`
	Type     string           `json:"type"`
	Bytes    int              `json:"bytes"`
	Appended time.Time        `json:"appended"`
	Time     *time.Time       `json:"time,omitempty"` // the leader's timestamp in a command entry
	Items    []itemInfo       `json:"items,omitempty"`
	Servers  []inspect.Server `json:"servers,omitempty"`
	Fault    string           `json:"fault,omitempty"`
}

// itemInfo describes one item of a log entry, such as a batch of commands from one node. Node and
// Boot, the incarnation number of the node's process, identify the origin that submitted it.
type itemInfo struct {
	Kind      string         `json:"kind"`
	Bytes     int            `json:"bytes"`
	Node      string         `json:"node,omitempty"` // the origin's node
	Boot      uint64         `json:"boot,omitempty"`
	Batch     uint64         `json:"batch,omitempty"`
	Commands  []commandInfo  `json:"commands,omitempty"`
	MarkIndex uint64         `json:"mark_index,omitempty"`
	Voters    int            `json:"voters,omitempty"`
	Reports   []reportInfo   `json:"reports,omitempty"`
	Level     uint32         `json:"level,omitempty"`
	Resources *resourcesInfo `json:"resources,omitempty"`
	Layout    *layoutInfo    `json:"layout,omitempty"`
}

// layoutInfo describes a command.Layout.
type layoutInfo struct {
	Version uint64 `json:"version"`
	Record  string `json:"record"`
}

// resourcesInfo is a command.Resources with names for JSON.
type resourcesInfo struct {
	MemoryAlarm        bool   `json:"memory_alarm"`
	DiskAlarm          bool   `json:"disk_alarm"`
	StreamCeilingBytes uint64 `json:"stream_ceiling_bytes"`
}

type reportInfo struct {
	Node string `json:"node"`
	Hash string `json:"hash"`
}

// entryPrinter prints log entries and counts the corrupt ones.
type entryPrinter struct {
	w      io.Writer
	asJSON bool
	bodies bool
	faults int
}

func (p *entryPrinter) print(e *inspect.Entry) error {
	info := p.describe(e)
	if info.Fault != "" {
		p.faults++
	}
	if p.asJSON {
		return output.PrintJSONLine(p.w, info)
	}
	return p.printText(&info)
}

func (p *entryPrinter) describe(e *inspect.Entry) entryInfo {
	info := entryInfo{Index: e.Index, Term: e.Term, Type: e.Type, Bytes: len(e.Data), Appended: e.Appended, Servers: e.Servers}
	err := e.Fault
	if e.Type == "command" && err == nil {
		err = p.command(&info, e.Data)
	}
	if err != nil {
		info.Fault = err.Error()
	}
	return info
}

// command decodes a state machine entry into info. After an error, info has the items that precede
// the corruption.
func (p *entryPrinter) command(info *entryInfo, entry []byte) error {
	timeMillis, items, err := command.OpenEntry(entry)
	stamp := time.UnixMilli(timeMillis).UTC()
	info.Time = &stamp
	for err == nil {
		it, ok, failed := items.Next()
		if !ok {
			return failed
		}
		var commands []command.Info
		commands, err = command.DecodeAll(it.Commands)
		info.Items = append(info.Items, p.item(&it, commands))
	}
	return err
}

func (p *entryPrinter) item(it *command.Item, commands []command.Info) itemInfo {
	out := itemInfo{
		Kind: it.Kind.String(), Bytes: it.SizeBytes, Node: it.Origin.Node, Boot: it.Origin.Boot, Batch: it.Seq, MarkIndex: it.MarkIndex, Voters: it.Voters, Level: it.Level,
	}
	if it.Kind == command.ItemResources {
		out.Resources = &resourcesInfo{it.Resources.MemoryAlarm, it.Resources.DiskAlarm, it.Resources.StreamCeilingBytes}
	}
	if it.Kind == command.ItemLayout {
		out.Layout = &layoutInfo{it.Layout.Version, string(it.Layout.Record)}
	}
	for _, r := range it.Reports {
		out.Reports = append(out.Reports, reportInfo{r.Node, fmt.Sprintf("%x", r.Hash)})
	}
	for _, c := range commands {
		out.Commands = append(out.Commands, describeCommand(&c, p.bodies))
	}
	return out
}

// printText prints one line for the entry, one for each item and one for each command.
func (p *entryPrinter) printText(e *entryInfo) error {
	_, err := output.Printf(p.w, "%d term %d %s, %d bytes", e.Index, e.Term, e.Type, e.Bytes)
	if e.Time != nil {
		output.Printf(p.w, ", time %s", e.Time.Format(time.RFC3339Nano))
	}
	for _, s := range e.Servers {
		output.Printf(p.w, "\n  %s %s at %s", map[bool]string{true: "voter", false: "non-voter"}[s.Voter], s.Server, s.Peer)
	}
	if e.Fault != "" {
		output.Printf(p.w, "\n  FAULT %s", e.Fault)
	}
	output.Println(p.w)
	for _, it := range e.Items {
		output.Printf(p.w, "  %s%s, %d bytes\n", it.Kind, it.subject(), it.Bytes)
		for _, c := range it.Commands {
			printCommand(p.w, &c, "    ")
		}
	}
	return errors.Join(err)
}

// subject returns the details to print after the item's kind.
func (it *itemInfo) subject() (text string) {
	if it.Node != "" {
		text = fmt.Sprintf(" %s boot %d", it.Node, it.Boot)
	}
	switch {
	case it.Batch != 0:
		text += fmt.Sprintf(" number %d", it.Batch)
	case it.MarkIndex != 0:
		text = fmt.Sprintf(" for the checkpoint at %d, %d voters, %v", it.MarkIndex, it.Voters, it.Reports)
	case it.Level != 0:
		text = fmt.Sprintf(" %d", it.Level)
	case it.Resources != nil:
		r := it.Resources
		text = fmt.Sprintf(" MemoryAlarm=%t DiskAlarm=%t StreamCeilingBytes=%d",
			r.MemoryAlarm, r.DiskAlarm, r.StreamCeilingBytes)
	case it.Layout != nil:
		text = fmt.Sprintf(" Version=%d Record=%q", it.Layout.Version, it.Layout.Record)
	}
	return text
}
