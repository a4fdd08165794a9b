package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// This file defines the script language. A line consists of a verb, words and key=value pairs. A
// value with spaces is a Go string literal, and a table is {key=value,key=value}.
//
// These lines add items to the block's entry or change it:
//
//	open NODE BOOT, origin-down NODE BOOT, tick [+DURATION], mark, level N, seed N
//	verify [voters=N] NODE=good|bad ...  report the real or a wrong digest for the last mark
//	resources [memory] [disk] [ceiling=N]  set the alarms and the stream ceiling
//	batch NODE[/BOOT] [seq=N]            start a batch for the commands that follow
//	again                                repeat the previous block's entry
//	wait +DURATION                       advance the clock without a tick
//	quiet                                print only the number of effects
//	digests                              end this block and every later entry with a digest
//
// An entry has one time, so a tick or a wait also applies to the earlier commands of its block.
//
// A command of an origin has an address AT of the form [NODE[/BOOT]:]CONN[.CHANNEL[#INCARNATION]].
// The defaults are the first node, its newest boot and the channel's newest incarnation. commandOf
// lists the commands. Those for users, tokens, feeds, groups, job records, leases, moves,
// schedules, sends, streams, topics, Kafka transactions and compaction have their own files.
//
//	session AT vhost=/ ..., channel AT, publish AT key=q body=x ...
//	tx, commit [try]   enclose the commands of a transaction
//	times=N            repeats a command; {i} is the number of the repetition
//
// These lines inspect or configure the state without an entry:
//
//	show queues|delayed|users|permissions|vhosts|consumers|sessions|origins
//	show counts|time|deadline|level|policies|applied|parameters
//	show messages QUEUE, show keys QUEUE, show stream NAME, show streams|moves|schedules|drops
//	show quotas|feeds|groups|producers, show jobs [from=OFFSET]
//	show transaction ID, show compaction TOPIC
//	probe COMMAND, check, snapshot-restore
//	limits [moves=N] [dead=N]   set the budget of an entry and the length of triagemq.dead
//	limits producers=N          set how many Kafka producers a virtual host remembers

// scriptLine is a parsed line.
type scriptLine struct {
	verb  string
	words []string
	pairs map[string]string
	used  map[string]bool
}

// parseLine splits a line of a script into its verb, words and key=value pairs.
func parseLine(line string) (*scriptLine, error) {
	l := &scriptLine{pairs: map[string]string{}, used: map[string]bool{}}
	for rest := strings.TrimSpace(line); rest != ""; rest = strings.TrimSpace(rest) {
		token := firstToken(rest)
		rest = rest[len(token):]
		key, value, isPair := strings.Cut(token, "=")
		switch {
		case l.verb == "":
			l.verb = token
		case !isPair:
			l.words = append(l.words, token)
		case strings.HasPrefix(value, `"`):
			unquoted, err := strconv.Unquote(value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", token, err)
			}
			l.pairs[key] = unquoted
		default:
			l.pairs[key] = value
		}
	}
	return l, nil
}

// firstToken returns the text before the first space outside quotes.
func firstToken(s string) string {
	quoted := false
	for i := range len(s) {
		switch {
		case s[i] == '"' && (i == 0 || s[i-1] != '\\'):
			quoted = !quoted
		case s[i] == ' ' && !quoted:
			return s[:i]
		}
	}
	return s
}

// repetition returns a copy of the line in which {i} is replaced with a number.
func (l *scriptLine) repetition(i uint64) *scriptLine {
	number := strconv.FormatUint(i, 10)
	copied := &scriptLine{verb: l.verb, pairs: map[string]string{}, used: l.used}
	for _, word := range l.words {
		copied.words = append(copied.words, strings.ReplaceAll(word, "{i}", number))
	}
	for key, value := range l.pairs {
		copied.pairs[key] = strings.ReplaceAll(value, "{i}", number)
	}
	return copied
}

// text returns the value of a key, or otherwise if the key is absent.
func (l *scriptLine) text(key, otherwise string) string {
	l.used[key] = true
	if v, ok := l.pairs[key]; ok {
		return v
	}
	return otherwise
}

// number is like text for an unsigned number.
func (l *scriptLine) number(key string, otherwise uint64) uint64 {
	v := l.text(key, "")
	if v == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(v, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("%s=%s: %v", key, v, err))
	}
	return n
}

// integer reads a number that may be negative.
func (l *scriptLine) integer(key string) int64 {
	n, err := strconv.ParseInt(l.text(key, "0"), 10, 64)
	if err != nil {
		panic(err)
	}
	return n
}

// has reports whether the line contains the flag as a word.
func (l *scriptLine) has(flag string) bool {
	l.used[flag] = true
	return slices.Contains(l.words, flag)
}

// table returns the value of a key as an encoded AMQP table, or nil if the key is absent.
func (l *scriptLine) table(key string) []byte {
	v := l.text(key, "")
	if v == "" {
		return nil
	}
	return parseTable(v).Append(nil)
}

// parseTable parses a table such as {a=1,b=true,c=text,d=[1,2],e={f=void}}.
func parseTable(s string) (table content.Table) {
	s = strings.TrimSuffix(strings.TrimPrefix(s, "{"), "}")
	for _, field := range splitList(s) {
		name, value, _ := strings.Cut(field, "=")
		table = append(table, content.Field{Name: name, Value: parseValue(value)})
	}
	return table
}

// splitList splits at the commas outside brackets.
func splitList(s string) (fields []string) {
	depth, start := 0, 0
	for i, r := range s + "," {
		switch {
		case r == '{' || r == '[':
			depth++
		case r == '}' || r == ']':
			depth--
		case r == ',' && depth == 0:
			if i > start {
				fields = append(fields, s[start:i])
			}
			start = i + 1
		}
	}
	return fields
}

// parseValue parses one value of a table. An integer becomes an int32, or an int64 with the suffix
// L. Text that is no other kind of value becomes a string.
func parseValue(s string) any {
	switch {
	case s == "true" || s == "false":
		return s == "true"
	case s == "void":
		return nil
	case strings.HasPrefix(s, "{"):
		return parseTable(s)
	case strings.HasPrefix(s, "["):
		var a content.Array
		for _, v := range splitList(s[1 : len(s)-1]) {
			a = append(a, parseValue(v))
		}
		return a
	}
	if digits, ok := strings.CutSuffix(s, "L"); ok {
		if n, err := strconv.ParseInt(digits, 10, 64); err == nil {
			return n
		}
	}
	if n, err := strconv.ParseInt(s, 10, 32); err == nil {
		return int32(n)
	}
	return s
}

// scriptOrigins finds every origin that a script opens.
func scriptOrigins(blocks []scriptBlock) (origins []command.Origin) {
	for _, b := range blocks {
		for _, line := range b.commands {
			if l, err := parseLine(line); err == nil && l.verb == "open" {
				if o := parseOrigin(l.words); !slices.Contains(origins, o) {
					origins = append(origins, o)
				}
			}
		}
	}
	return origins
}

// parseOrigin parses the words NODE BOOT.
func parseOrigin(words []string) command.Origin {
	boot, err := strconv.ParseUint(words[1], 10, 64)
	if err != nil {
		panic(err)
	}
	return command.Origin{Node: words[0], Boot: boot}
}

// run applies the commands of a block as one entry and returns the output.
func (c *scriptCluster) run(commands []string) (output string) {
	e := entryBuilder{cluster: c}
	for _, line := range commands {
		l, err := parseLine(line)
		if err != nil {
			c.t.Fatalf("%s: %v", c.at, err)
		}
		looked, ok := c.inspect(l, line)
		output += looked
		switch {
		case !ok:
			e.add(l)
		case len(commands) > 1:
			c.t.Fatalf("%s: %q inspects the state and needs its own block", c.at, line)
		}
		c.checkUnusedKeys(l, line)
	}
	if entry := e.entry(); entry != nil {
		c.lastEntry = entry
		effects := c.apply(entry)
		if e.quiet {
			effects = fmt.Sprintf("%d effects\n", strings.Count(effects, "\n"))
		}
		output += effects
		e.digest = c.digests.shown
	}
	if e.digest && c.scriptRun != newestRun {
		output += c.digests.line()
	}
	return output
}

// checkUnusedKeys reports misspelled keys, which would silently test something else.
func (c *scriptCluster) checkUnusedKeys(l *scriptLine, line string) {
	for key := range l.pairs {
		if !l.used[key] && l.verb != "verify" && l.verb != "probe" {
			c.t.Fatalf("%s: %q has the unknown key %s", c.at, line, key)
		}
	}
}

// entryBuilder collects the items of an entry. Consecutive commands of one origin share a batch.
type entryBuilder struct {
	cluster  *scriptCluster
	items    [][]byte
	origin   command.Origin
	seq      uint64
	commands []byte
	open     bool // a batch is being filled
	whole    []byte
	quiet    bool
	digest   bool // the block ends with a digest

	tx       bool // the following commands go into a transaction
	txRef    command.Ref
	txBuffer []byte
}

func (e *entryBuilder) add(l *scriptLine) {
	c := e.cluster
	switch l.verb {
	case "open":
		e.item(command.AppendOriginOpen(nil, parseOrigin(l.words)))
	case "origin-down":
		e.item(command.AppendOriginDown(nil, parseOrigin(l.words)))
	case "resources":
		r := command.Resources{MemoryAlarm: l.has("memory"), DiskAlarm: l.has("disk"), StreamCeilingBytes: l.number("ceiling", 0)}
		e.item(command.AppendResources(nil, r))
	case "tick":
		c.advance(l)
		e.item(command.AppendTick(nil))
	case "wait":
		c.advance(l)
	case "mark":
		e.item(command.AppendMark(nil))
	case "level":
		level, _ := strconv.ParseUint(l.words[0], 10, 32)
		e.item(command.AppendFeatureLevel(nil, uint32(level)))
	case "seed":
		e.item(command.AppendSeed(nil, testSeed(int(parseUint32(l.words[0])))))
	case "verify":
		e.item(c.verify(l))
	case "batch":
		o := c.origin(l.words[0])
		e.begin(o, l.number("seq", c.lastSeq[o]+1))
	case "again":
		e.whole = c.lastEntry
	case "quiet":
		e.quiet = true
	case "digests":
		c.digests.shown, e.digest = true, true
	case "tx":
		e.tx = true
	case "commit":
		e.commit(l.has("try"))
	default:
		e.command(l)
	}
}

func (e *entryBuilder) command(l *scriptLine) {
	if len(l.words) == 0 {
		e.cluster.t.Fatalf("%s: %s needs an address", e.cluster.at, l.verb)
	}
	origin, ref := e.cluster.ref(l.words[0], l.verb == "channel")
	if !e.open || e.origin != origin {
		e.begin(origin, e.cluster.lastSeq[origin]+1)
	}
	for i := range l.number("times", 1) {
		encoded := e.cluster.commandOf(l.repetition(i+1), ref)
		if encoded == nil {
			e.cluster.t.Fatalf("%s: unknown command %s", e.cluster.at, l.verb)
		}
		if e.tx {
			e.txRef, e.txBuffer = ref, encoded.Append(e.txBuffer)
			continue
		}
		e.commands = encoded.Append(e.commands)
	}
}

// commit ends a transaction and encodes it as one command, a TryTx if try is set.
func (e *entryBuilder) commit(try bool) {
	tx := command.Tx{Ref: e.txRef, Commands: e.txBuffer}
	if try {
		e.commands = (*command.TryTx)(&tx).Append(e.commands)
	} else {
		e.commands = tx.Append(e.commands)
	}
	e.tx, e.txBuffer = false, nil
}

// begin ends the current batch and starts a new one.
func (e *entryBuilder) begin(o command.Origin, seq uint64) {
	e.end()
	e.origin, e.seq, e.open = o, seq, true
	if seq == e.cluster.lastSeq[o]+1 {
		e.cluster.lastSeq[o] = seq
	}
}

// end adds the current batch, if any, to the items.
func (e *entryBuilder) end() {
	if e.open {
		e.items = append(e.items, command.AppendBatch(nil, e.origin, e.seq, e.commands))
	}
	e.open, e.commands = false, nil
}

func (e *entryBuilder) item(b []byte) {
	e.end()
	e.items = append(e.items, b)
}

// entry returns the encoded entry, or nil if it has no items. Every item must pass the leader's
// check.
func (e *entryBuilder) entry() []byte {
	e.end()
	if e.whole != nil {
		return e.whole
	}
	if len(e.items) == 0 {
		return nil
	}
	if c := e.cluster; c.scriptRun.level > 1 && c.index == 0 {
		e.items = slices.Insert(e.items, 0, command.AppendFeatureLevel(nil, c.scriptRun.level))
	}
	for _, b := range e.items {
		if err := command.CheckItem(b); err != nil {
			e.cluster.t.Fatalf("%s: %v", e.cluster.at, err)
		}
	}
	return command.AppendEntry(nil, e.cluster.nowMillis, e.items)
}

// advance advances the clock by the durations on the line.
func (c *scriptCluster) advance(l *scriptLine) {
	for _, word := range l.words {
		by, err := time.ParseDuration(strings.TrimPrefix(word, "+"))
		if err != nil {
			c.t.Fatalf("%s: %v", c.at, err)
		}
		c.nowMillis += by.Milliseconds()
	}
}

// verify builds the Verify item for a "verify" line. The flag "stale" makes it refer to an index
// before the last Mark.
func (c *scriptCluster) verify(l *scriptLine) []byte {
	index, good := c.replicas[0].state.Marked()
	var reports []command.DigestReport
	for node, verdict := range l.pairs {
		report := command.DigestReport{Node: node, Hash: good}
		if node == "voters" {
			continue
		}
		if verdict != "good" {
			copy(report.Hash[:], verdict+"................")
		}
		reports = append(reports, report)
	}
	if l.has("stale") {
		index--
	}
	return command.AppendVerify(nil, index, int(l.number("voters", 3)), reports)
}

// origin finds NODE or NODE/BOOT.
func (c *scriptCluster) origin(s string) command.Origin {
	node, boot, given := strings.Cut(s, "/")
	found := command.Origin{Node: node}
	for _, o := range c.origins {
		if o.Node == node && (given && strconv.FormatUint(o.Boot, 10) == boot || !given && c.opened(o)) {
			found = o
		}
	}
	if found.Boot == 0 {
		c.t.Fatalf("%s: the script never opens %s", c.at, s)
	}
	return found
}

// opened reports whether a boot is the first of its node or has already been opened. A script's
// later boots are ignored until then.
func (c *scriptCluster) opened(o command.Origin) bool {
	first := slices.IndexFunc(c.origins, func(other command.Origin) bool { return other.Node == o.Node })
	info, ok := c.replicas[0].state.Origin(o.Node)
	return c.origins[first] == o || ok && info.Boot >= o.Boot
}

// ref parses an address. If fresh is set, the channel is being opened and gets a new incarnation,
// which distinguishes it from earlier channels with the same number.
func (c *scriptCluster) ref(s string, fresh bool) (command.Origin, command.Ref) {
	origin := c.origins[0]
	if node, rest, ok := strings.Cut(s, ":"); ok {
		origin, s = c.origin(node), rest
	} else {
		origin = c.origin(origin.Node)
	}
	s, incarnation, given := strings.Cut(s, "#")
	conn, channel, _ := strings.Cut(s, ".")
	ref := command.Ref{Conn: parseUint32(conn), Channel: uint16(parseUint32(channel))}
	at := channelOf{origin, ref.Conn, ref.Channel}
	switch last := (channelOf{origin, ref.Conn, 0}); {
	case given:
		ref.Incarnation = parseUint32(incarnation)
	case fresh:
		c.lastOf[last]++
		ref.Incarnation = c.lastOf[last]
	default:
		ref.Incarnation = c.incarnations[at]
	}
	if fresh {
		c.incarnations[at] = ref.Incarnation
	}
	return origin, ref
}

func parseUint32(s string) uint32 {
	n, err := strconv.ParseUint("0"+s, 10, 32)
	if err != nil {
		panic(err)
	}
	return uint32(n)
}

// commandOf builds a command of an origin, or returns nil if the verb is unknown.
func (c *scriptCluster) commandOf(l *scriptLine, ref command.Ref) command.Command {
	name := l.text("name", "")
	if len(l.words) > 1 && name == "" {
		name = l.words[1] // as in "declare-queue 1.1 q"
	}
	builders := []func(*scriptLine, command.Ref, string) command.Command{
		commandOf,
		tokenCommandOf,
		c.compactionCommandOf,
		c.feedCommandOf,
		c.groupCommandOf,
		c.jobCommandOf,
		c.leaseCommandOf,
		c.moveCommandOf,
		c.scheduleCommandOf,
		c.sendCommandOf,
		c.streamCommandOf,
		c.topicCommandOf,
		c.transactionCommandOf,
	}
	for _, build := range builders {
		if built := build(l, ref, name); built != nil {
			return built
		}
	}
	return nil
}

// commandOf builds a command on connections, policies, queues, exchanges or bindings.
func commandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	switch l.verb {
	case "session":
		return &command.OpenSession{Ref: ref, VHost: l.text("vhost", "/"), User: l.text("user", "guest"), Name: l.text("name", "client"), CancelNotify: l.has("cancel-notify")}
	case "close-session":
		return &command.CloseSession{Ref: ref}
	case "channel":
		return &command.OpenChannel{Ref: ref}
	case "close-channel":
		return &command.CloseChannel{Ref: ref}
	case "put-policy":
		return &command.PutPolicy{Ref: ref, VHost: l.text("vhost", "/"), Name: name, Operator: l.has("operator"), Pattern: l.text("pattern", ""),
			ApplyTo: l.text("apply-to", "all"), Priority: l.integer("priority"), Definition: l.table("definition")}
	case "vhost-defaults":
		return &command.PutVHostDefaults{Ref: ref, VHost: name, Definition: l.table("definition")}
	case "lock-vhost":
		return &command.LockVHost{Ref: ref, Name: name, Unlock: l.has("unlock")}
	case "override":
		return &command.OverrideQueue{Ref: ref, Name: name, Changes: l.table("changes"), Replace: l.has("replace")}
	case "renew":
		return &command.Renew{Ref: ref, Tag: name, Progress: l.text("progress", "")}
	case "delete-policy":
		return &command.DeletePolicy{Ref: ref, VHost: l.text("vhost", "/"), Name: name, Operator: l.has("operator")}
	case "put-parameter":
		return &command.PutParameter{Ref: ref, VHost: l.text("vhost", ""), Component: l.text("component", ""), Name: name, Value: []byte(l.text("value", "null"))}
	case "delete-parameter":
		return &command.DeleteParameter{Ref: ref, VHost: l.text("vhost", ""), Component: l.text("component", ""), Name: name}
	case "declare-exchange":
		return &command.DeclareExchange{Ref: ref, Name: name, Type: l.text("type", "direct"), Passive: l.has("passive"), Durable: !l.has("transient"),
			AutoDelete: l.has("auto-delete"), Internal: l.has("internal"), NoWait: l.has("no-wait"), Arguments: l.table("args")}
	case "delete-exchange":
		return &command.DeleteExchange{Ref: ref, Name: name, IfUnused: l.has("if-unused"), NoWait: l.has("no-wait")}
	case "declare-queue":
		return &command.DeclareQueue{Ref: ref, Name: name, Passive: l.has("passive"), Durable: !l.has("transient"), Exclusive: l.has("exclusive"),
			AutoDelete: l.has("auto-delete"), NoWait: l.has("no-wait"), ServerNamed: l.has("server-named"), Arguments: l.table("args")}
	case "delete-queue":
		return &command.DeleteQueue{Ref: ref, Name: name, IfUnused: l.has("if-unused"), IfEmpty: l.has("if-empty"), NoWait: l.has("no-wait")}
	case "purge":
		return &command.PurgeQueue{Ref: ref, Name: name, NoWait: l.has("no-wait")}
	case "bind", "bind-exchange":
		return &command.Bind{Ref: ref, Source: l.text("source", ""), Destination: name, ToExchange: l.verb == "bind-exchange",
			Key: l.text("key", ""), Arguments: l.table("args"), NoWait: l.has("no-wait")}
	case "unbind", "unbind-exchange":
		return &command.Unbind{Ref: ref, Source: l.text("source", ""), Destination: name, ToExchange: l.verb == "unbind-exchange",
			Key: l.text("key", ""), Arguments: l.table("args"), NoWait: l.has("no-wait")}
	}
	return basicCommandOf(l, ref, name)
}

// basicCommandOf continues commandOf with the commands on messages and consumers.
func basicCommandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	switch l.verb {
	case "publish":
		return publishOf(l, ref)
	case "get":
		return &command.Get{Ref: ref, Queue: name, NoAck: l.has("no-ack")}
	case "consume":
		return &command.Consume{Ref: ref, Queue: name, Tag: l.text("tag", "c"), NoAck: l.has("no-ack"), Exclusive: l.has("exclusive"), NoWait: l.has("no-wait"),
			Arguments: l.table("args"), GrantMessages: uint32(l.number("messages", 1000)), GrantBytes: uint32(l.number("bytes", 1<<20))}
	case "cancel":
		return &command.Cancel{Ref: ref, Tag: name, NoWait: l.has("no-wait")}
	case "qos":
		return &command.SetQos{Ref: ref, Count: uint16(l.number("count", 0)), Global: l.has("global")}
	case "grant":
		return &command.Grant{Ref: ref, Tag: name, Messages: uint32(l.number("messages", 0)), Bytes: uint32(l.number("bytes", 0))}
	case "ack":
		return &command.Ack{Ref: ref, Tag: l.number("tag", 0), Multiple: l.has("multiple")}
	case "nack":
		if reason := l.text("because", ""); reason != "" {
			return &command.NackBecause{Ref: ref, Tag: l.number("tag", 0), Multiple: l.has("multiple"), Requeue: l.has("requeue"), Reason: reason, PauseMillis: uint32(l.number("pause", 0))}
		}
		return &command.Nack{Ref: ref, Tag: l.number("tag", 0), Multiple: l.has("multiple"), Requeue: l.has("requeue")}
	case "recover":
		return &command.Recover{Ref: ref}
	case "pause":
		return &command.PauseQueue{Ref: ref, Name: name, Resume: l.has("resume")}
	case "note-act":
		act := command.NoteAct{Ref: ref, ID: l.number("id", 0), Refused: uint16(l.number("refused", 0)), User: l.text("user", ""), Address: l.text("from", ""), Node: "n1", Method: "PUT", VHost: "/", Path: name, Query: l.text("query", "")}
		if stage, given := map[string]command.AuditStage{"pending": command.AuditPending, "changed": command.AuditChanged, "refused": command.AuditRefused}[l.text("stage", "")]; given {
			return &command.Audit{NoteAct: act, Stage: stage}
		}
		return &act
	case "sign-out":
		return &command.SignOut{Ref: ref, User: name, Session: l.number("session", 0)}
	}
	return operatorCommandOf(l, ref, name)
}

// publishOf builds a publish. The body is given as body=TEXT.
func publishOf(l *scriptLine, ref command.Ref) command.Command {
	p := l.properties()
	return &command.Publish{Ref: ref, Exchange: []byte(l.text("exchange", "")), RoutingKey: []byte(l.text("key", "")), Mandatory: l.has("mandatory"),
		Confirm: l.number("confirm", 0), Priority: p.Priority, Properties: p.Append(nil), Body: l.padded(l.text("body", ""))}
}

// properties reads the properties of a message.
func (l *scriptLine) properties() content.Properties {
	p := content.Properties{}
	if v, ok := l.pairs["priority"]; ok {
		p.Has |= content.HasPriority
		p.Priority = uint8(parseUint32(v))
	}
	if v, ok := l.pairs["headers"]; ok {
		p.Has |= content.HasHeaders
		p.Headers = parseTable(v)
	}
	if v, ok := l.pairs["expiration"]; ok {
		p.Has |= content.HasExpiration
		p.Expiration = v
	}
	if v, ok := l.pairs["message-id"]; ok {
		p.Has |= content.HasMessageID
		p.MessageID = v
	}
	for _, key := range []string{"priority", "headers", "expiration", "message-id"} {
		l.used[key] = true
	}
	return p
}

// padded returns the body of a message. size=N repeats the text up to N bytes.
func (l *scriptLine) padded(text string) []byte {
	size := int(l.number("size", 0))
	if size == 0 {
		return []byte(text)
	}
	return bytes.Repeat([]byte(text+"."), size/(len(text)+1)+1)[:size]
}
