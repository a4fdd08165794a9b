package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// drawsBatches reports whether the history has batches and debounced jobs by now.
func (g *entryGenerator) drawsBatches() bool {
	return g.usesBatches && g.state.env.Level >= feature.Level6
}

// batchCommand draws a command that publishes linked jobs, ends them, or changes the debouncing.
func (g *entryGenerator) batchCommand(ref command.Ref) command.Command {
	queue := oneOf(g, []string{"a", "a", "b", "dlq"})
	switch roll := g.n("batch command", 1, 100); {
	case roll <= 8:
		return g.debounceSetting(ref.Conn, queue)
	case roll <= 25:
		return &command.Get{Ref: ref, Queue: queue, NoAck: g.flag("no-ack")}
	case roll <= 32:
		return &command.Ack{Ref: ref, Multiple: true}
	case roll <= 38:
		return &command.NackBecause{Ref: ref, Multiple: true, Requeue: g.flag("requeue"), Reason: "broken"}
	case roll <= 50:
		from := oneOf(g, []string{queue, queue, queue, DeadQueue, DeletedQueue})
		return &command.MoveMessages{
			Ref: ref, Queue: from, Way: command.Way(g.n("way", 1, 6)), To: g.queueName(), Name: oneOf(g, []string{"m", "n"}), Places: g.places(from),
		}
	case roll <= 53:
		return g.cancelBatch(ref.Conn)
	case roll <= 58:
		entry := command.SendEntry{DelayMillis: command.QueueDelay, Copies: []command.SendCopy{{Properties: g.linkedProperties()}}}
		return &command.Send{Ref: sessionRef(ref.Conn), Name: queue, Entries: []command.SendEntry{entry, entry}[:g.n("entries", 1, 2)]}
	}
	return &command.Publish{Ref: ref, RoutingKey: []byte(queue), Confirm: 1, Properties: g.linkedProperties(), Body: g.body()}
}

func (g *entryGenerator) cancelBatch(conn uint32) command.Command {
	c := &command.CancelBatch{Ref: sessionRef(conn)}
	if b := g.state.batches.Named("/", fmt.Append(nil, int(g.state.applied/12)+g.n("batch", 0, 1))); b != nil {
		c.Serial = b.Serial
	}
	return c
}

func (g *entryGenerator) debounceSetting(conn uint32, queue string) command.Command {
	settings := table(arguments.PolicyDebounce, oneOf(g, []int32{0, 300, 2000, 60_000}), arguments.PolicyDebounceMax, oneOf(g, []int32{0, 0, 1000}))
	if g.chance("override", 50) {
		return &command.OverrideQueue{Ref: sessionRef(conn), Name: queue, Changes: settings.Append(nil)}
	}
	return &command.PutPolicy{VHost: "/", Name: "debounce", Pattern: "^" + queue, Priority: 5, Definition: settings.Append(nil)}
}

func (g *entryGenerator) linkedProperties() []byte {
	p := content.Properties{Has: content.HasHeaders, Headers: g.linkHeaders()}
	if g.chance("unique", 30) {
		p.Headers = p.Headers.With(content.HeaderDeduplication, oneOf(g, []string{"i", "j"}))
	}
	g.addKey(&p)
	return p.Append(nil)
}

// linkHeaders draws the headers of a member, a completion job or a debounced job. One job can be
// all three. The result is empty unless the history has such jobs.
func (g *entryGenerator) linkHeaders() (t content.Table) {
	if !g.drawsBatches() {
		return nil
	}
	// A batch that has ended is remembered for a day, so the names change as the history goes on.
	first, other := int(g.state.applied/12), g.n("batch", 0, 1)
	if g.chance("member", 60) {
		t = t.With(content.HeaderBatch, fmt.Sprint(first+other))
	}
	if g.chance("completion job", 20) {
		t = t.With(content.HeaderAfterBatch, int32(first+1-other))
		t = t.With(content.HeaderBatchTimeout, oneOf(g, []any{nil, int32(1), int32(700), "5000"}))
		t = t.With(content.HeaderBatchAwaitReplay, g.flag("await replay"))
	}
	if g.chance("debounced", 50) {
		t = t.With(content.HeaderDebounceID, oneOf(g, []any{"d", "d", "d", int32(1)}))
	}
	if g.chance("task", 50) { // Tasks that share an ID are copies of one another.
		t = t.With("task", "send").With("id", oneOf(g, []string{"t", "t", "u"})).With("retries", int32(g.n("retries", 0, 1)))
	}
	if g.chance("due time", 8) {
		t = t.With(content.HeaderRunIn, oneOf(g, []int32{300, 4000}))
	}
	if g.chance("malformed", 2) {
		t = t.With(oneOf(g, []string{content.HeaderBatch, content.HeaderBatchTimeout, content.HeaderDebounceID}), true)
	}
	if g.state.env.Level >= feature.JobKeys {
		t = g.addJobKeys(t)
	}
	return t
}

func (g *entryGenerator) addJobKeys(t content.Table) content.Table {
	if g.chance("idempotency key", 30) {
		t = t.With(content.HeaderIdempotencyKey, int32(g.n("request", 0, 4)))
	}
	_, isDebounced := t.Get(content.HeaderDebounceID)
	_, isCompletionJob := t.Get(content.HeaderAfterBatch)
	switch {
	case isCompletionJob:
	case isDebounced && g.chance("own period", 30):
		t = t.With(content.HeaderDebounceFor, oneOf(g, []int32{300, 60_000})).With(content.HeaderDebounceMax, oneOf(g, []any{nil, "1000"}))
	case !isDebounced && g.chance("unique key", 60):
		t = t.With(content.HeaderUniqueKey, oneOf(g, []string{"u", "u", "v"}))
	}
	return t
}
