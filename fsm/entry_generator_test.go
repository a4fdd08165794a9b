package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// entryGenerator draws entries that are mostly meaningful: it follows which origins are open and which channels they have opened, and otherwise takes small
// numbers and few names so that commands meet.
type entryGenerator struct {
	t         fataler
	rand      *rand.Rand
	state     *State // as it is before the entry that is being drawn
	origins   []command.Origin
	seqs      map[command.Origin]uint64
	batches   map[batchName][]byte
	entries   int // drawn so far
	nowMillis int64
	last      map[channelOf]uint32
	often     emphasis
	levelMin  int // the first entry sets this feature level
	levelMax  int // later entries may raise it up to this one
}

// fataler is what *testing.T and *rapid.T have in common here.
type fataler interface {
	Fatalf(format string, args ...any)
}

func newEntryGenerator(t fataler, source rand.Source) *entryGenerator {
	g := &entryGenerator{
		t: t, rand: rand.New(source), origins: []command.Origin{{Node: "n1", Boot: 1}, {Node: "n2", Boot: 1}, {Node: "n2", Boot: 2}}, seqs: make(map[command.Origin]uint64),
		batches: make(map[batchName][]byte), nowMillis: 1000, last: make(map[channelOf]uint32),
	}
	g.often = oneOf(g, []emphasis{noEmphasis, manyUsers, manyPolicies, manyTransactions, manyPurges, manyDeletions, lostClients, lostClients, lostClients, manyMoves, manyMoves})
	g.levelMin = oneOf(g, []int{1, feature.LevelExactlyOnce, feature.Level3, feature.Level3, feature.LevelMax, feature.LevelMax, feature.LevelMax})
	g.levelMax = max(g.levelMin, oneOf(g, []int{feature.Level3, feature.LevelMax, feature.LevelMax}))
	return g
}

// limits draws limits that are low enough for random entries to reach them.
func (g *entryGenerator) limits() limits {
	l := testLimits
	l.bulkMoves, l.work = g.n("bulk moves", 1, 6), oneOf(g, []int{1, 3 * workCopy, workMax, workMax})
	return l
}

// emphasis is what a history has much of.
type emphasis int

const (
	noEmphasis emphasis = iota
	manyUsers
	manyPolicies
	manyTransactions
	manyPurges
	manyDeletions
	lostClients // consumers take all they can and are lost with it, which makes suspects
	manyMoves
)

// emphasised is a command of which there is much in this run, or nil.
func (g *entryGenerator) emphasised(ref command.Ref) command.Command {
	if g.often == lostClients && g.chance("client", 92) {
		return g.workerCommand(ref)
	}
	if g.often == manyMoves && g.state.FeatureLevel() >= feature.Level3 && g.chance("operator", 30) {
		return g.operating(ref)
	}
	if (g.often == manyPurges || g.often == manyMoves) && g.chance("backlog", 60) {
		return g.backlogCommand(ref)
	}
	if !g.chance("emphasised", 15) {
		return nil
	}
	switch g.often {
	case manyUsers:
		return g.userCommand()
	case manyPolicies:
		return g.policyCommand()
	case manyTransactions:
		return g.transaction(ref)
	case manyPurges:
		return &command.PurgeQueue{Ref: ref, Name: oneOf(g, []string{"a", "b"})}
	case manyDeletions:
		return &command.DeleteQueue{Ref: ref, Name: oneOf(g, []string{"a", "b"})}
	}
	return nil
}

// workerCommand draws what a worker does. It loses a session mostly when that makes suspects.
func (g *entryGenerator) workerCommand(ref command.Ref) command.Command {
	queue, held := oneOf(g, []string{"a", "a", "a", "b"}), 0
	consume := &command.Consume{Ref: ref, Queue: queue, Tag: fmt.Sprint("w", g.n("tag", 1, 1000)), GrantMessages: 100, GrantBytes: 100_000}
	if o := g.state.origins[g.origins[0].Node]; o != nil && o.channel(ref) != nil {
		ses := o.channel(ref).session
		if ses.solo.delivery != 0 && g.chance("keeps its suspect", 95) {
			return g.trialCommand(ses, consume)
		}
		held = o.channel(ref).unacked.Live()
	}
	switch suspects := g.state.store.HasSuspects(); {
	case held > 3 && !suspects && g.chance("lost", 50), held > 0 && g.chance("lost anyway", 3):
		return &command.CloseSession{Ref: command.Ref{Conn: ref.Conn}}
	case held > 1 && suspects && g.chance("closed", 20):
		return &command.CloseChannel{Ref: ref}
	case held > 0 && g.chance("done", 5):
		return &command.Ack{Ref: ref, Multiple: true}
	case !suspects && g.chance("job", 75), g.chance("job anyway", 5):
		return &command.Publish{Ref: ref, RoutingKey: []byte(queue), Priority: uint8(g.n("priority", 0, 5) / 5), Properties: []byte{0, 0}}
	case g.chance("prefetch", 20):
		return &command.SetQos{Ref: ref, Count: oneOf(g, []uint16{0, 0, 1, 4}), Global: g.chance("global", 10)}
	}
	return consume
}

// trialCommand draws what a session does that holds a suspect. It gives up its room for other
// messages while it has the suspect alone, so that more suspects are waiting when it asks again.
func (g *entryGenerator) trialCommand(ses *session, consume *command.Consume) command.Command {
	if !ses.solo.on() {
		return consume
	}
	var able []*consumer
	for _, ch := range bySerial(ses.channels) {
		for _, c := range ch.consumers {
			if !c.noAck {
				able = append(able, c)
			}
		}
	}
	if len(able) > 0 && g.chance("cancel", 90) {
		c := oneOf(g, able)
		return &command.Cancel{Ref: c.channel.ref(), Tag: c.tag}
	}
	consume.NoAck = true // waits in the queue, but cannot try a suspect
	return consume
}

// backlogCommand draws what fills queues with ready, held and delayed messages and dead letters.
func (g *entryGenerator) backlogCommand(ref command.Ref) command.Command {
	queue := oneOf(g, []string{"a", "a", "b"})
	switch g.n("backlog", 1, 6) {
	case 1:
		return &command.Get{Ref: ref, Queue: queue}
	case 2:
		if g.state.FeatureLevel() >= feature.LevelExactlyOnce {
			return &command.NackBecause{Ref: ref, Multiple: true, Requeue: g.chance("requeue", 50), Reason: "broken", PauseMillis: 5000}
		}
	}
	p := g.publish(ref)
	p.Exchange, p.RoutingKey = nil, []byte(queue)
	return p
}

// n draws evenly: rapid's own integers prefer small ones, and a channel would hardly ever be opened.
func (g *entryGenerator) n(_ string, low, high int) int { return low + g.rand.IntN(high-low+1) }

func oneOf[T any](g *entryGenerator, values []T) T { return values[g.rand.IntN(len(values))] }

func (g *entryGenerator) chance(label string, percent int) bool {
	return g.n(label, 1, 100) > 100-percent
}

func (g *entryGenerator) entry() (entry []byte, text string) {
	if g.chance("time passes", 40) {
		g.nowMillis += int64(g.n("millis", 0, 1500))
	}
	if g.followsTrials() && g.chance("a trial ends", 40) {
		g.nowMillis += 4 * aloneMillisMin
	}
	if g.chance("a long time passes", 2) {
		g.nowMillis += 40 * 60 * 1000 // the default time-out of consumers, too
	}
	if g.chance("a day passes", 1) {
		g.nowMillis += producerIdleMillis
	}
	switch g.entries++; g.entries {
	case 1:
		item := command.AppendOriginOpen(nil, g.origins[0])
		level := command.AppendFeatureLevel(nil, uint32(g.levelMin))
		return command.AppendEntry(nil, g.nowMillis, [][]byte{level, item}), fmt.Sprintf("level %d, open n1", g.levelMin)
	case 2:
		return g.preamble()
	}
	for _, o := range g.origins {
		if g.seqs[o] = 0; g.isOpen(o) {
			g.seqs[o] = g.state.origins[o.Node].last
		}
	}
	var items [][]byte
	var texts []string
	if due, ok := g.state.NextDeadline(); ok && due <= g.nowMillis && (g.chance("the leader ticks", 40) || g.followsTrials()) {
		items, texts = append(items, command.AppendTick(nil)), append(texts, "tick")
	}
	for n := g.n("items", 1, 3); n > 0; n-- {
		item, text := g.item()
		if err := command.CheckItem(item); err != nil {
			g.t.Fatalf("%s: %v", text, err)
		}
		items, texts = append(items, item), append(texts, text)
	}
	return command.AppendEntry(nil, g.nowMillis, items), fmt.Sprintf("time %d, %s", g.nowMillis, strings.Join(texts, "; "))
}

// followsTrials tells whether the history slows down to one command per batch. Among many random
// commands, a session would hardly ever last until the end of its time alone with a suspect.
func (g *entryGenerator) followsTrials() bool {
	return g.often == lostClients && g.state.store.HasSuspects()
}

func (g *entryGenerator) isOpen(o command.Origin) bool {
	record := g.state.origins[o.Node]
	return record != nil && record.open && record.boot == o.Boot
}

// preamble opens what most other commands need.
func (g *entryGenerator) preamble() (entry []byte, text string) {
	o := g.origins[0]
	g.seqs[o]++
	var b []byte
	if g.flag("no users yet") { // then nothing is checked
		b = (&command.PutUser{Name: "w"}).Append(b)
	} else {
		b = (&command.InitUsers{Name: "u"}).Append(b)
	}
	if g.flag("another vhost") {
		b = (&command.PutVHost{Name: "v", Creator: "u"}).Append(b)
	}
	for conn := uint32(1); conn <= 2; conn++ {
		b = (&command.OpenSession{Ref: command.Ref{Conn: conn}, VHost: "/", User: "u", CancelNotify: conn == 1}).Append(b)
		for number := uint16(1); number <= 2; number++ {
			ref := command.Ref{Conn: conn, Channel: number, Incarnation: 1}
			g.last[channelOf{o, conn, number}] = 1
			b = (&command.OpenChannel{Ref: ref}).Append(b)
		}
	}
	ref := command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
	b = (&command.DeclareQueue{Ref: ref, Name: "dlq", Durable: true}).Append(b)
	b = (&command.DeclareQueue{Ref: ref, Name: "a", Durable: true, Arguments: g.queueArguments()}).Append(b)
	b = (&command.DeclareQueue{Ref: ref, Name: "b", Durable: true, Arguments: g.queueArguments()}).Append(b)
	if g.flag("fanned out") { // what overflows multiplies
		for _, name := range []string{"a", "b", "dlq"} {
			b = (&command.Bind{Ref: ref, Source: "amq.fanout", Destination: name}).Append(b)
		}
	}
	return command.AppendEntry(nil, g.nowMillis, [][]byte{g.batch(o, g.seqs[o], b)}), "preamble"
}

func (g *entryGenerator) item() (item []byte, text string) {
	o := g.origins[g.n("origin", 0, len(g.origins)-1)]
	switch roll := g.n("item", 1, 100); {
	case roll <= 5:
		return command.AppendOriginOpen(nil, o), fmt.Sprintf("open %v", o)
	case roll <= 7 && (o != g.origins[0] || g.chance("the rest of the history is lost", 20)):
		return command.AppendOriginDown(nil, o), fmt.Sprintf("down %v", o)
	case roll <= 17:
		return command.AppendTick(nil), "tick"
	case roll <= 20:
		return command.AppendMark(nil), "mark"
	case roll <= 21:
		return command.AppendVerify(nil, uint64(g.n("mark", 0, 40)), 3, []command.DigestReport{{Node: "n1"}, {Node: "n2"}}), "verify"
	case roll <= 22:
		return command.AppendClockLag(nil, command.ClockLag{Term: uint64(g.n("term", 0, 2)), Millis: uint32(g.n("lag", 0, 2))}), "clock lag"
	case roll <= 26:
		level := g.n("level", feature.LevelExactlyOnce, g.levelMax)
		return command.AppendFeatureLevel(nil, uint32(level)), fmt.Sprint("level ", level)
	}
	if g.chance("n1", 60) || g.often == lostClients || !g.isOpen(o) && g.chance("an open one", 90) {
		o = g.origins[0]
	}
	if s := g.state.origins[o.Node]; g.isOpen(o) && s.begun > 0 {
		return g.batches[batchName{o, s.last + 1}], fmt.Sprintf("batch %d of %v again", s.last+1, o)
	}
	seq := g.seqs[o] + 1
	if g.chance("wrong number", 3) {
		seq += uint64(g.n("off by", 0, 2))
	} else {
		g.seqs[o] = seq
	}
	var commands []byte
	var texts []string
	n := g.n("commands", 1, 8)
	if g.followsTrials() {
		n = 1
	}
	for ; n > 0; n-- {
		c := g.command(o)
		commands = c.Append(commands)
		texts = append(texts, fmt.Sprintf("%T%+v", c, c))
	}
	return g.batch(o, seq, commands), fmt.Sprintf("batch %d of %v: %s", seq, o, strings.Join(texts, ", "))
}

// batch keeps the batch, should it have to come again.
func (g *entryGenerator) batch(o command.Origin, seq uint64, commands []byte) []byte {
	b := command.AppendBatch(nil, o, seq, commands)
	g.batches[batchName{o, seq}] = b
	return b
}

type batchName struct {
	origin command.Origin
	seq    uint64
}

func (g *entryGenerator) ref(o command.Origin) command.Ref {
	ref := command.Ref{Conn: uint32(g.n("conn", 1, 2)), Channel: uint16(g.n("channel", 1, 2))}
	ref.Incarnation = g.last[channelOf{o, ref.Conn, ref.Channel}]
	if g.chance("old incarnation", 2) && ref.Incarnation > 0 {
		ref.Incarnation--
	}
	return ref
}

func (g *entryGenerator) queueName() string {
	return oneOf(g, []string{"a", "a", "a", "b", "b", "dlq", "x1", "", "amq.gen-1", DeadQueue})
}

func (g *entryGenerator) exchangeName() string {
	return oneOf(g, []string{"e", "f", "amq.direct", "amq.topic", "amq.headers", "amq.fanout", TraceExchange, "", "none"})
}

func (g *entryGenerator) key() string {
	return oneOf(g, []string{"a", "a", "b", "b", "dlq", "x1", "k.l", "k.*", "#", DeadQueue})
}

func (g *entryGenerator) flag(label string) bool { return g.chance(label, 25) }

func (g *entryGenerator) queueArguments() []byte {
	var t content.Table
	percent := 20
	if g.often == lostClients || g.often == manyPurges || g.often == manyMoves {
		percent = 5 // most declarations with many arguments are invalid
	}
	add := func(name string, values ...any) {
		if g.chance(name, percent) {
			t = append(t, content.Field{Name: name, Value: oneOf(g, values)})
		}
	}
	add(argMaxPriority, int32(2), int64(2), int32(300))
	add(argDeadExchange, "", "e", "none", "amq.fanout")
	add(argDeadKey, "a", "dlq")
	if g.often == lostClients {
		t = append(t, content.Field{Name: argDeliveryLimit, Value: int32(g.n("limit", 0, 3) / 3)})
	} else {
		add(argDeliveryLimit, int32(0), int32(1), int32(2), "many")
	}
	add(argConsumerTimeout, int32(0), int32(700), int32(3000), int32(-1))
	add(argQueueType, "classic", "quorum", "stream")
	add(argSingleActive, true, true, false, "yes")
	add(argMessageTTL, int32(0), int32(5), int32(800), int32(-1))
	add(argExpires, int32(1), int32(700), int32(3000), int32(0))
	add(argDelayedRetry, "all", "failed", "returned", "disabled", "sometimes")
	add(argDelayedRetryMin, int32(1), int32(500))
	add(argDelayedRetryMax, int32(800))
	add(argMaxLength, int32(0), int32(1), int32(2), int64(5), int32(-1))
	add(argMaxLengthBytes, int32(0), int32(10), int32(30))
	add(argOverflow, "drop-head", "reject-publish", "reject-publish-dlx", "reject")
	add(argDeduplication, true, true, true, false, "yes")
	add(argCacheTTL, int32(500), int64(2000), int32(0))
	add(argCacheSize, int32(1), int32(2), int32(-1))
	if g.state.FeatureLevel() >= feature.LevelExactlyOnce && g.chance("remembers IDs", percent) {
		t = t.With(argDeduplication, true).With(argCacheTTL, int32(2000))
	}
	if t == nil {
		return nil
	}
	return t.Append(nil)
}

func (g *entryGenerator) exchangeArguments() []byte {
	var t content.Table
	if g.chance("delayed type", 60) {
		t = append(t, content.Field{Name: argDelayedType, Value: oneOf(g, []any{"direct", "fanout", "fanout", "topic", "odd", int32(1)})})
	}
	if g.chance("deduplication", 40) {
		t = append(t, content.Field{Name: argDeduplication, Value: oneOf(g, []any{true, true, false, "yes"})})
		t = append(t, content.Field{Name: argCacheTTL, Value: oneOf(g, []any{int32(500), int64(2000), int32(0)})})
		t = append(t, content.Field{Name: argCacheSize, Value: oneOf(g, []any{int32(1), int32(3), "many"})})
	}
	if g.chance("alternate", 20) {
		t = append(t, content.Field{Name: argAlternate, Value: oneOf(g, []any{"e", "f", "amq.fanout", ""})})
	}
	return t.Append(nil)
}

func (g *entryGenerator) bindingArguments() []byte {
	switch g.n("binding arguments", 1, 4) {
	case 1:
		return content.Table{{Name: "h", Value: "1"}}.Append(nil)
	case 2:
		return content.Table{{Name: "x-match", Value: "any"}, {Name: "h", Value: "1"}, {Name: "i", Value: int32(1)}}.Append(nil)
	}
	return nil
}

func (g *entryGenerator) command(o command.Origin) command.Command {
	ref := g.ref(o)
	if g.chance("session command", 5) {
		return g.sessionCommand(o, ref)
	}
	if g.chance("policy command", 5) {
		return g.policyCommand()
	}
	if c := g.opening(o, ref); c != nil {
		return c
	}
	if g.state.FeatureLevel() >= feature.Level3 && g.chance("operating", 5) {
		return g.operating(ref)
	}
	if c := g.emphasised(ref); c != nil {
		return c
	}
	switch roll := g.n("command", 1, 100); {
	case roll <= 25:
		return g.publish(ref)
	case roll <= 40:
		return &command.Consume{
			Ref: ref, Queue: g.queueName(), Tag: oneOf(g, []string{"t", "u", "v", "w", ""}), NoAck: g.flag("no-ack"),
			Exclusive: g.chance("exclusive", 8), NoWait: g.flag("no-wait"), Arguments: g.consumeArguments(),
			GrantMessages: uint32(g.n("grant", 0, 12)), GrantBytes: uint32(g.n("bytes", 0, 100)),
		}
	case roll <= 55:
		return &command.Ack{Ref: ref, Tag: g.tag(ref), Multiple: g.flag("multiple")}
	case roll <= 67:
		return g.nack(ref)
	case roll <= 73:
		return &command.Get{Ref: ref, Queue: g.queueName(), NoAck: g.flag("no-ack")}
	case roll <= 76:
		return &command.Grant{Ref: ref, Tag: "t", Messages: uint32(g.n("grant", 0, 6)), Bytes: uint32(g.n("bytes", 0, 40))}
	case roll <= 79:
		return &command.SetQos{Ref: ref, Count: uint16(g.n("count", 0, 3)), Global: g.flag("global")}
	case roll <= 81:
		return g.transaction(ref)
	case roll <= 82:
		return &command.Recover{Ref: ref}
	case roll <= 83:
		return &command.Cancel{Ref: ref, Tag: "t", NoWait: g.flag("no-wait")}
	}
	return g.topologyCommand(ref)
}

// operating is what people do with messages and queues. Places are guessed right, or as a replica with another history has them.
func (g *entryGenerator) operating(ref command.Ref) command.Command {
	if g.chance("pause", 30) {
		return &command.PauseQueue{Ref: ref, Name: g.queueName(), Resume: g.chance("resume", 70)}
	}
	if g.chance("long move", 50) {
		return g.longMove(ref)
	}
	if q := g.state.find(ObjectName{VHost: "/", Name: g.queueName()}); q != nil && len(q.consumers) > 0 && g.chance("release", 50) {
		return &command.ReleaseConsumer{Ref: ref, Queue: q.name, Consumer: oneOf(g, q.consumers).serial}
	}
	if g.chance("act", 10) {
		return &command.NoteAct{Ref: command.Ref{Incarnation: 1}, ID: uint64(g.n("act", 1, 3)), Refused: uint16(g.n("refused", 0, 1) * 404), User: "u",
			Address: "a", Node: "n1", Method: "PUT", VHost: "/", Path: oneOf(g, []string{"/a", "/api/queues"}), Query: "q"}
	}
	if g.chance("edit", 20) {
		return g.edited(ref)
	}
	c := &command.MoveMessages{
		Ref: ref, Queue: g.queueName(), Way: command.Way(g.n("way", 1, 6)), To: g.queueName(), Name: oneOf(g, []string{"m", "n", "e", "f"}),
	}
	if g.chance("from an exchange", 25) {
		c.Queue = DelayedPrefix + g.exchangeName()
	}
	c.Places = g.places(c.Queue)
	return c
}

// edited replays an edited copy of a message, if it finds one.
func (g *entryGenerator) edited(ref command.Ref) command.Command {
	c := &command.ReplayEdited{Ref: ref, Queue: g.queueName(), Name: oneOf(g, []string{"m", "n", "e", "f"}), Body: []byte("edited")}
	if g.chance("elsewhere", 60) {
		c.To = g.queueName()
	}
	g.state.WalkMessages(ObjectName{VHost: "/", Name: c.Queue}, MessagePosition{}, 4, func(m *MessageView) bool {
		c.Index, c.Ordinal, c.Near, c.Properties = m.ID.Index, m.ID.Ordinal, uint32(m.Entry), bytes.Clone(m.Properties)
		return g.flag("next")
	})
	return c
}

// places names some messages of a queue.
func (g *entryGenerator) places(queue string) (places []byte) {
	g.state.WalkMessages(ObjectName{VHost: "/", Name: queue}, MessagePosition{}, 12, func(m *MessageView) bool {
		for g.chance("meant", 50) { // some are named twice
			places = command.AppendPlace(places, command.Place{Index: m.ID.Index, Ordinal: m.ID.Ordinal, Near: uint32(m.Entry) + uint32(g.n("off", 0, 1))})
		}
		return true
	})
	return places
}

// longMove begins a long move, or goes on with one: mostly with the step that is next.
func (g *entryGenerator) longMove(ref command.Ref) command.Command {
	name := oneOf(g, []string{"m", "n", "o", "p"})
	if running := g.state.RunningMoves(); len(running) > 0 && g.chance("step", 60) {
		m := oneOf(g, running)
		queue := m.Queue.Name
		if queue == "" {
			queue = g.queueName()
		}
		return &command.StepMove{
			Ref: command.Ref{Incarnation: 1}, VHost: m.VHost, Name: m.Name, Step: m.Steps + uint64(g.n("off", 0, 9)/9), Queue: queue, Places: g.places(queue),
			Left: uint32(g.n("left", 0, 1)), Next: []byte("next"), Last: g.flag("last"), Fault: oneOf(g, []string{"", "", "", "", "no idea"}),
		}
	}
	if g.chance("cancel", 20) {
		return &command.CancelMove{Ref: ref, Name: name}
	}
	c := &command.StartMove{Ref: ref, Name: name, Queue: g.queueName(), Way: command.Way(g.n("way", 1, 6)), To: g.queueName(), Plan: []byte("plan")}
	if c.Way == command.WayBack {
		c.Queue, c.Undoes = "", oneOf(g, []string{"m", "n"})
	}
	return c
}

func (g *entryGenerator) nack(ref command.Ref) command.Command {
	if g.state.FeatureLevel() >= feature.LevelExactlyOnce && g.flag("because") {
		return &command.NackBecause{
			Ref: ref, Tag: g.tag(ref), Multiple: g.flag("multiple"), Requeue: g.chance("requeue", 60), Reason: oneOf(g, []string{"", "no such address"}),
			PauseMillis: uint32(g.n("pause", 0, 2) * 300),
		}
	}
	return &command.Nack{Ref: ref, Tag: g.tag(ref), Multiple: g.flag("multiple"), Requeue: g.chance("requeue", 60)}
}

func (g *entryGenerator) transaction(ref command.Ref) command.Command {
	tx := &command.Tx{Ref: ref}
	for n := g.n("commands", 0, 5); n > 0; n-- {
		var c command.Command
		switch g.n("in transaction", 1, 6) {
		case 1:
			c = &command.Ack{Ref: ref, Tag: g.tag(ref), Multiple: g.flag("multiple")}
		case 2, 3:
			c = g.nack(ref)
		default:
			p := g.publish(ref)
			if p.Confirm = 0; g.chance("to what a nack creates", 15) {
				headers := content.Properties{Has: content.HasHeaders, Headers: g.sequence()}
				p.Exchange, p.RoutingKey, p.Mandatory, p.Properties = nil, []byte(DeadQueue), g.chance("mandatory", 70), headers.Append(nil)
			}
			c = p
		}
		tx.Commands = c.Append(tx.Commands)
	}
	if g.state.FeatureLevel() >= feature.LevelExactlyOnce && g.flag("try") {
		return (*command.TryTx)(tx)
	}
	return tx
}

// opening opens what is not there yet, or not any more, as a client that goes on after an error does.
func (g *entryGenerator) opening(o command.Origin, ref command.Ref) command.Command {
	record := g.state.origins[o.Node]
	if record == nil || record.boot != o.Boot || g.chance("as it is", 20) {
		return nil
	}
	if g.state.vhosts["/"] == nil {
		return &command.PutVHost{Name: "/"}
	}
	if record.sessions[ref.Conn] == nil {
		return &command.OpenSession{Ref: command.Ref{Conn: ref.Conn}, VHost: "/", User: "u", CancelNotify: ref.Conn == 1}
	}
	if record.channel(ref) == nil {
		at := channelOf{o, ref.Conn, ref.Channel}
		g.last[at]++
		ref.Incarnation = g.last[at]
		return &command.OpenChannel{Ref: ref}
	}
	for _, name := range []string{"a", "b", "dlq"} {
		if g.state.vhosts["/"].queues[name] == nil {
			return &command.DeclareQueue{Ref: ref, Name: name, Durable: true, Arguments: g.queueArguments()}
		}
	}
	return nil
}

func (g *entryGenerator) consumeArguments() []byte {
	switch g.n("consume arguments", 1, 8) {
	case 1:
		return content.Table{{Name: "x-priority", Value: int32(g.n("priority", -1, 1))}}.Append(nil)
	case 2:
		return content.Table{{Name: argConsumerTimeout, Value: int32(g.n("timeout", 0, 2000))}}.Append(nil)
	}
	return nil
}

// tag is mostly one that was delivered.
func (g *entryGenerator) tag(ref command.Ref) uint64 {
	for _, ch := range g.state.gather().channels {
		if ch.ref() == ref && ch.lastTag > 0 && g.chance("delivered", 95) {
			return uint64(g.n("tag", max(1, int(ch.lastTag)-3), int(ch.lastTag)))
		}
	}
	return uint64(g.n("tag", 0, 3))
}

func (g *entryGenerator) publish(ref command.Ref) *command.Publish {
	p := content.Properties{}
	if g.flag("headers") {
		p.Has |= content.HasHeaders
		p.Headers = content.Table{{Name: "h", Value: "1"}}
		if g.flag("delay") {
			p.Headers = append(p.Headers, content.Field{Name: headerDelay, Value: oneOf(g, []any{int32(1), int32(500), int64(2000), int32(-5), "700", "soon"})})
		}
		for _, name := range []string{headerCC, headerBCC} {
			if g.flag("copies") {
				p.Headers = append(p.Headers, content.Field{Name: name, Value: content.Array{g.key(), g.key()}[:g.n("keys", 0, 2)]})
			}
		}
		if g.flag("sequence") {
			p.Headers = append(p.Headers, g.sequence()...)
		}
		if g.flag("deduplication id") {
			p.Headers = append(p.Headers, content.Field{Name: content.HeaderDeduplication, Value: oneOf(g, []any{"i", "i", "j", "k", []byte("i"), int32(1)})})
		}
		if g.flag("own x-death") {
			p.Headers = append(p.Headers, content.Field{Name: headerDeath, Value: "mine"})
		}
	}
	if g.flag("expiration") {
		p.Has |= content.HasExpiration
		p.Expiration = oneOf(g, []string{"0", "300", "1000"})
	}
	exchange := g.exchangeName()
	if g.chance("default exchange", 60) {
		exchange = ""
	}
	return &command.Publish{
		Ref: ref, Exchange: []byte(exchange), RoutingKey: []byte(g.key()), Mandatory: g.flag("mandatory"), Confirm: uint64(g.n("confirm", 0, 2)),
		Priority: uint8(g.n("priority", 0, 4)), Properties: p.Append(nil), Body: g.body(),
	}
}

// body is sometimes large enough for the store to share it between a message and its dead letter.
func (g *entryGenerator) body() []byte {
	sizeBytes := g.n("body", 0, 12)
	if g.chance("large", 15) {
		sizeBytes += 1000
	}
	return bytes.Repeat([]byte{byte(g.n("letter", 'a', 'z'))}, sizeBytes)
}

// sequence draws the headers of a producer's message. Numbers are small, so that they repeat, or just beyond the window.
func (g *entryGenerator) sequence() content.Table {
	t := content.Table{
		{Name: content.HeaderProducerID, Value: oneOf(g, []any{"p", "p", "o", "n", "m"})},
		{Name: content.HeaderProducerSeq, Value: oneOf(g, []any{int32(1), int32(2), int32(3), int64(66), int64(SequenceWindow + 2), int64(2 * SequenceWindow)})},
		{Name: content.HeaderProducerEpoch, Value: oneOf(g, []any{int32(0), int32(1)})},
	}
	if g.chance("odd sequence", 5) {
		return t[g.n("from", 1, 2):]
	}
	return t[:g.n("fields", 2, 3)]
}

func (g *entryGenerator) sessionCommand(o command.Origin, ref command.Ref) command.Command {
	switch roll := g.n("session command", 1, 20); {
	case roll <= 8:
		vhost := "/"
		if g.chance("other vhost", 20) {
			vhost = "v"
		}
		return &command.OpenSession{
			Ref: command.Ref{Conn: ref.Conn}, VHost: vhost, User: "u", Name: "c", CancelNotify: ref.Conn == 1,
			Details: content.Table{{Name: "channel_max", Value: int32(2047)}}.Append(nil),
		}
	case roll <= 16:
		at := channelOf{o, ref.Conn, ref.Channel}
		g.last[at]++
		ref.Incarnation = g.last[at]
		return &command.OpenChannel{Ref: ref}
	case roll <= 17:
		return &command.CloseChannel{Ref: ref}
	case roll <= 18:
		return &command.CloseSession{Ref: command.Ref{Conn: ref.Conn}}
	case roll <= 19:
		return g.userCommand()
	}
	return g.vhostCommand(o)
}

func (g *entryGenerator) vhostCommand(o command.Origin) command.Command {
	ref := command.Ref{Incarnation: 1}
	name := oneOf(g, []string{"v", "/", "w"})
	switch g.n("vhost command", 1, 8) {
	case 1:
		return &command.DeleteVHost{Ref: ref, Name: name}
	case 2:
		return &command.PutVHostLimits{Ref: ref, VHost: name, MaxConnections: int64(g.n("connections", -2, 2)), MaxQueues: int64(g.n("queues", -2, 5))}
	case 3:
		return &command.EndSession{Ref: ref, Node: o.Node, Boot: o.Boot, Conn: uint32(g.n("conn", 1, 3)), Reason: "enough"}
	}
	return &command.PutVHost{
		Ref: ref, Name: name, Description: oneOf(g, []string{"", "d"}), Creator: "u", Tags: []string{"t"},
		DefaultQueueType: oneOf(g, []string{"", "", queueTypeClassic, queueTypeQuorum, "odd"}),
	}
}

// userCommand leaves users most of what they need, or nothing else would be drawn any more.
func (g *entryGenerator) userCommand() command.Command {
	ref := command.Ref{Incarnation: 1}
	name, vhost := oneOf(g, []string{"u", "w"}), oneOf(g, []string{"/", "/", "v"})
	patterns := []string{".*", ".*", ".*", ".*", "^[^b]", "", "("}
	switch g.n("user command", 1, 16) {
	case 1, 2:
		return &command.InitUsers{Ref: ref, Name: "u", Hash: "h", Algorithm: "a"}
	case 3:
		return &command.DeleteUser{Ref: ref, Name: name}
	case 4:
		return &command.PutUserLimits{Ref: ref, User: name, MaxConnections: int64(g.n("connections", -3, 3)), MaxChannels: int64(g.n("channels", -3, 3))}
	case 5:
		return &command.DeletePermission{Ref: ref, VHost: vhost, User: "w"}
	case 6, 7:
		return &command.PutTopicPermission{Ref: ref, VHost: vhost, User: name, Exchange: oneOf(g, []string{"e", "amq.topic"}), Write: oneOf(g, patterns), Read: "{vhost}|k"}
	case 8:
		return &command.DeleteTopicPermission{Ref: ref, VHost: vhost, User: name, Exchange: "e", AllExchanges: g.flag("all")}
	case 9, 10, 11:
		return &command.PutUser{Ref: ref, Name: name, Tags: []string{"t"}}
	}
	return &command.PutPermission{Ref: ref, VHost: vhost, User: name, Configure: oneOf(g, patterns), Write: oneOf(g, patterns), Read: oneOf(g, patterns)}
}

func (g *entryGenerator) policyCommand() command.Command {
	ref, vhost := command.Ref{Incarnation: 1}, oneOf(g, []string{"/", "/", "/", "v", "w"})
	name, operator := oneOf(g, []string{"p", "q"}), g.flag("operator")
	switch g.n("policy command", 1, 11) {
	case 1, 2:
		return &command.DeletePolicy{Ref: ref, VHost: vhost, Name: name, Operator: operator}
	case 3:
		return &command.PutParameter{Ref: ref, VHost: vhost, Component: "shovel", Name: name, Value: []byte("{}")}
	case 4:
		return &command.DeleteParameter{Ref: ref, VHost: vhost, Component: "shovel", Name: name}
	case 5:
		return &command.PutParameter{Ref: ref, VHost: vhost, Component: TraceComponent, Name: TraceParameter, Value: []byte(oneOf(g, []string{"true", "false"}))}
	}
	var t content.Table
	add := func(name string, values ...any) {
		if g.chance(name, 30) {
			t = append(t, content.Field{Name: name, Value: oneOf(g, values)})
		}
	}
	add("max-length", int32(0), int32(1), int64(3))
	add("max-length-bytes", int32(10))
	add("overflow", "drop-head", "reject-publish", "reject-publish-dlx")
	add("dead-letter-exchange", "", "e", "amq.fanout")
	add("dead-letter-routing-key", "a", "b")
	add("delivery-limit", int32(-1), int32(1))
	add("consumer-timeout", int32(0), int32(500), int32(5000))
	add("alternate-exchange", "amq.fanout", "f")
	add("ha-mode", "all")
	add("message-ttl", int32(0), int32(800))
	add("delayed-retry-type", "all", "failed", "disabled")
	add("delayed-retry-min", int32(0), int32(400))
	add("delayed-retry-max", int32(300))
	add("expires", int32(1), int32(3000))
	return &command.PutPolicy{
		Ref: ref, VHost: vhost, Name: name, Operator: operator, Pattern: oneOf(g, []string{"", "^a", "^(?!a)", "(", "b|dlq"}),
		ApplyTo:  oneOf(g, []string{"", "all", "queues", "classic_queues", "quorum_queues", "exchanges", "streams", "odd"}),
		Priority: int64(g.n("priority", -1, 1)), Definition: t.Append(nil),
	}
}

func (g *entryGenerator) topologyCommand(ref command.Ref) command.Command {
	switch g.n("topology command", 1, 10) {
	case 1, 2, 3:
		return &command.DeclareQueue{
			Ref: ref, Name: g.queueName(), Passive: g.chance("passive", 10), Durable: true, Exclusive: g.flag("exclusive"),
			AutoDelete: g.flag("auto-delete"), ServerNamed: g.flag("server named"), Arguments: g.queueArguments(),
		}
	case 4:
		return &command.DeleteQueue{Ref: ref, Name: g.queueName(), IfUnused: g.flag("if-unused"), IfEmpty: g.flag("if-empty")}
	case 5:
		return &command.PurgeQueue{Ref: ref, Name: g.queueName()}
	case 6:
		return &command.DeclareExchange{
			Ref: ref, Name: oneOf(g, []string{"e", "f"}), Passive: g.chance("passive", 10),
			Type:       oneOf(g, []string{"direct", "fanout", "topic", "headers", "odd", DelayedExchangeType, DelayedExchangeType}),
			Arguments:  g.exchangeArguments(),
			AutoDelete: g.flag("auto-delete"), Internal: g.chance("internal", 10),
		}
	case 7:
		return &command.DeleteExchange{Ref: ref, Name: g.exchangeName(), IfUnused: g.flag("if-unused")}
	case 8:
		return &command.Unbind{Ref: ref, Source: g.exchangeName(), Destination: g.queueName(), Key: g.key(), Arguments: g.bindingArguments()}
	}
	b := &command.Bind{Ref: ref, Source: g.exchangeName(), Destination: g.queueName(), Key: g.key(), Arguments: g.bindingArguments()}
	if g.flag("to exchange") {
		b.ToExchange, b.Destination = true, g.exchangeName()
	}
	return b
}
