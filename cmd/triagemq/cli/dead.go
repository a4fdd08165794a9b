package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"time"
)

// Dead is the command for dead letters.
func Dead() Command {
	return Command{
		Name: "dead", Args: "COMMAND", Summary: "see which jobs failed and why, and replay them",
		Commands: []Command{
			{Name: "list", Args: "[QUEUE] [flags]", Summary: "group dead letters by where they failed and why", Run: listDead,
				Help: "Groups the dead letters of a virtual host, or of one queue, by the queue where they failed, the reason, and what their consumer said. Numbers in that do not matter. " +
					"EXAMPLE is the last one: triagemq message show QUEUE EXAMPLE.",
				Example: "triagemq dead list --newer 1h"},
			{Name: "replay", Args: "[QUEUE] [flags]", Summary: "send dead letters back to where they failed", Run: replay,
				Help: "Takes dead letters out of QUEUE, which is triagemq.dead where you name none, and puts each back into the queue where it failed, with the exchange, routing key and headers that it was published with, " +
					"and a count of failures that begins anew. What fails again meanwhile is not replayed again. The flags say which messages are meant: all of them must fit." + undoHelp,
				Example: "triagemq dead replay --died-in emails --failure 'connection refused' --limit 10"},
		},
	}
}

func replay(in *Invocation) error {
	m := in.newMoving()
	m.undoable = true
	m.stay = "they are no dead letters, or consumers have them, or the queue where they failed is gone or full"
	m.otherwise, m.look = deadQueue, "triagemq dead list"
	return m.queue("replay", "Replayed", nil)
}

// deadQueue keeps what has failed in queues that name no other place for it.
const deadQueue = "triagemq.dead"

type deadGroup struct {
	Queue   string    `json:"queue"`
	DiedIn  string    `json:"died_in"`
	Reason  string    `json:"reason"`
	Failure string    `json:"failure"`
	Count   int       `json:"count"`
	First   time.Time `json:"first"`
	Last    time.Time `json:"last"`
	Example string    `json:"example"`
}

func listDead(in *Invocation) error {
	fs := in.Flags()
	flags, filter := in.ClientFlags(fs), addFilter(fs)
	asJSON := fs.Bool("json", false, "print the groups as JSON")
	words, err := in.Parse(fs, 0, 1)
	if err != nil {
		return err
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	if len(words) > 0 {
		filter.query.Set("queue", words[0])
	}
	var a struct {
		Groups   json.RawMessage
		Complete bool
	}
	if err := c.Get(in.Context, apiPath("dead-letters", filter.vhost)+"?"+filter.query.Encode(), &a); err != nil {
		return err
	}
	if *asJSON {
		return PrintJSON(in.Stdout, a.Groups)
	}
	var groups []deadGroup
	if err := json.Unmarshal(a.Groups, &groups); err != nil {
		return err
	}
	if len(groups) == 0 {
		return noDeadLetters(in.Stdout, words)
	}
	t := NewTable("COUNT", "DIED IN", "REASON", "FAILURE", "FIRST", "LAST", "NOW IN", "EXAMPLE")
	for _, g := range groups {
		t.Row(g.Count, oneLine(g.DiedIn, 60), g.Reason, oneLine(g.Failure, 60), g.First.Local().Format(time.DateTime), g.Last.Local().Format(time.DateTime), oneLine(g.Queue, 60), g.Example)
	}
	t.Print(in.Stdout)
	if !a.Complete {
		_, err = in.Stderr.Write([]byte("There are more messages than could be looked at in time: name a queue, or use --newer.\n"))
	}
	return err
}

func noDeadLetters(w io.Writer, queue []string) error {
	text := "No dead letters."
	if len(queue) > 0 {
		text = fmt.Sprintf("No dead letters are in %s. Those that failed there: triagemq dead list --died-in %s", oneLine(queue[0], 100), shellWord(queue[0]))
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

// replay is the command that sends a group back.
func (g *deadGroup) replay(vhost string) string {
	command := "triagemq dead replay"
	if g.Queue != deadQueue {
		command += " " + shellWord(g.Queue)
	}
	command += " --died-in " + shellWord(g.DiedIn)
	if g.Failure != "" && g.Failure != "…" {
		command += " --failure " + shellWord(excerpt(g.Failure, 60))
	}
	return command + vhostFlag(vhost)
}
