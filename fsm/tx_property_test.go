package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// A transaction is compared with its commands one by one, each decided on what those before it really left, and what comes of them (deliveries, what full queues drop) after the last. Either both are
// refused, and the transaction changed nothing, or both leave the same state.

// For more than the first seeds: go test ./fsm -run TransactionsAre -transactions 100000
var transactionSeeds = flag.Uint64("transactions", 20, "histories in which transactions are compared with their commands")

// forLevels runs a test at a feature level and at the newest one.
func forLevels(t *testing.T, first uint32, test func(t *testing.T, level uint32)) {
	t.Parallel()
	for _, level := range []uint32{first, feature.LevelMax} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { test(t, level) })
	}
}

func TestTransactionsAreTheirCommands(t *testing.T) {
	forLevels(t, feature.Level3, testTransactionsAreTheirCommands)
}

func testTransactionsAreTheirCommands(t *testing.T, level uint32) {
	accepted, refused := 0, 0
	for seed := range *transactionSeeds {
		a, r := compareTransactions(t, seed, level)
		accepted, refused = accepted+a, refused+r
	}
	if accepted < int(*transactionSeeds) || refused < int(*transactionSeeds) {
		t.Errorf("only %d transactions were accepted, and %d refused", accepted, refused)
	}
}

// compareTransactions draws a history and tries transactions in each of its states.
func compareTransactions(t fataler, seed uint64, level uint32) (accepted, refused int) {
	g := newEntryGenerator(t, rand.NewPCG(seed, 1))
	g.often = oneOf(g, []emphasis{noEmphasis, lostClients}) // transactions are tried beside
	g.levelMin, g.levelMax = int(level), int(level)
	r := newTestReplica(g.origins[0])
	r.limit(oneOf(g, []int{1, 2, 3, 6, 10_000}))
	var history []string
	defer func() {
		if fault := recover(); fault != nil {
			t.Fatalf("seed %d: %v\nafter:\n%s", seed, fault, strings.Join(history, "\n"))
		}
	}()
	apply := func(entry []byte, text string) {
		history = append(history, text)
		r.state.Apply(r.state.applied+1, entry)
		r.restore(t)
	}
	for range 25 {
		g.state = r.state
		apply(g.entry())
		for range 2 {
			x := newTrial(t, g, r)
			if x == nil {
				continue
			}
			history = append(history, "trial: "+x.text)
			if x.run() {
				accepted++
			} else {
				refused++
			}
			history = history[:len(history)-1]
		}
	}
	return accepted, refused
}

// trial is a transaction and the state that it is tried in.
type trial struct {
	t        fataler
	replica  *testReplica
	ref      command.Ref
	commands [][]byte
	text     string
}

// newTrial is nil where there is no channel to try it on.
func newTrial(t fataler, g *entryGenerator, r *testReplica) *trial {
	ref := g.ref(r.local)
	o := r.state.origins[r.local.Node]
	if o == nil || !o.open || o.boot != r.local.Boot || o.channel(ref) == nil {
		return nil
	}
	var tx []byte
	switch c := g.transaction(ref).(type) {
	case *command.Tx:
		tx = c.Commands
	case *command.TryTx:
		tx = c.Commands
	}
	x := &trial{t: t, replica: r, ref: ref}
	for len(tx) > 0 {
		var c []byte
		c, tx, _ = command.Next(tx)
		x.commands = append(x.commands, c)
		kind, ref, payload, _, _ := command.DecodeHead(c)
		encoded := command.New(kind)
		if err := encoded.Decode(ref, payload); err != nil {
			t.Fatalf("%v", err)
		}
		x.text += fmt.Sprintf("%T%+v ", encoded, encoded)
	}
	return x
}

// run compares, and reports whether the transaction was accepted.
func (x *trial) run() (accepted bool) {
	mandatory := x.oneByOne(true)
	whole := bytes.Join(x.commands, nil)
	tried := x.apply((&command.TryTx{Ref: x.ref, Commands: whole}).Append(nil))
	if tried.accepted(command.KindTryTx) != (mandatory != nil) {
		x.t.Fatalf("tried: one by one accepted %v; as a transaction %s", mandatory != nil, strings.Join(tried.effects, "\n"))
	}
	if mandatory == nil {
		x.same("a refused trial", tried, x.apply((&command.Grant{Ref: x.ref, Tag: "nobody's"}).Append(nil)))
	} else {
		x.same("an accepted trial", tried, mandatory)
	}
	each := x.oneByOne(false)
	tx := x.apply((&command.Tx{Ref: x.ref, Commands: whole}).Append(nil))
	if tx.accepted(command.KindTx) != (each != nil) {
		x.t.Fatalf("one by one accepted %v; as a transaction %s", each != nil, strings.Join(tx.effects, "\n"))
	}
	if each == nil {
		x.same("a refused transaction", tx, x.apply((&command.Ack{Ref: x.ref, Tag: 1 << 40}).Append(nil)))
		return false
	}
	x.same("an accepted transaction", tx, each)
	return true
}

func (x *trial) same(what string, a, b *testReplica) {
	if !bytes.Equal(snapshotBytes(x.t, a.state), snapshotBytes(x.t, b.state)) || a.state.hash() != b.state.hash() {
		x.t.Fatalf("%s leaves another state:\n%s\ninstead of\n%s", what, strings.Join(a.effects, "\n"), strings.Join(b.effects, "\n"))
	}
}

// clone is the replica as it is now.
func (x *trial) clone() *testReplica {
	c := *x.replica
	c.restore(x.t)
	c.effects = nil
	return &c
}

// apply applies one command.
func (x *trial) apply(encoded []byte) *testReplica {
	r := x.clone()
	batch := command.AppendBatch(nil, r.local, r.state.origins[r.local.Node].last+1, encoded)
	r.state.Apply(r.state.applied+1, command.AppendEntry(nil, 0, [][]byte{batch}))
	return r
}

func (r *testReplica) accepted(kind command.Kind) bool {
	for _, e := range r.effects {
		if strings.Contains(e, fmt.Sprintf("Command:%v ", kind)) && strings.Contains(e, fmt.Sprintf("Kind:%d ", Replied)) {
			return strings.Contains(e, "Code:0 ")
		}
	}
	return false
}

// oneByOne applies the commands as if each were alone, but for what comes of them. It returns nil where one is refused. With routes a message that comes back is refused too.
func (x *trial) oneByOne(routes bool) *testReplica {
	r := x.clone()
	s := r.state
	index := s.applied + 1
	s.index, s.ordinal, s.budget = index, 0, s.limits.bulkMoves
	s.fireDue()
	o := s.origins[r.local.Node]
	o.last++
	s.touch(o)
	for _, c := range x.commands {
		kind, ref, payload, _, err := command.DecodeHead(c)
		if err != nil {
			x.t.Fatalf("%v", err)
		}
		ch := o.channel(ref)
		if ch == nil {
			return nil
		}
		r.effects = nil
		var refused *refusal
		if kind == command.KindPublish {
			var p scannedPublish
			s.decoded(p.Decode(ref, payload))
			p.Confirm = 1 // so that a queue that refuses it is heard
			d, r := s.decidePublish(ch, &p)
			if refused = r; r == nil {
				s.publish(ch, &p, d)
			}
		} else {
			refused = s.applyOnChannel(ch, kind, ref, payload)
		}
		if refused != nil {
			return nil
		}
		for _, e := range r.effects {
			if strings.Contains(e, fmt.Sprintf("Kind:%d ", Published)) && !strings.Contains(e, "Code:0 ") || routes && strings.Contains(e, fmt.Sprintf("Kind:%d ", Returned)) {
				return nil
			}
		}
	}
	s.dispatchWoken()
	s.fireDue()
	s.dispatchWoken()
	s.fireDue()
	s.applied = index
	if s.ordinal > 0 {
		s.trail.note(index, s.nowMillis)
	}
	return r
}

// TestTransactionsMeetThemselves: in small states, transactions whose commands are about what those before them return, dead-letter and number.
func TestTransactionsMeetThemselves(t *testing.T) {
	forLevels(t, feature.Level3, testTransactionsMeetThemselves)
}

func testTransactionsMeetThemselves(t *testing.T, level uint32) {
	for seed := range 40 * *transactionSeeds {
		g := newEntryGenerator(t, rand.NewPCG(seed, 9))
		r := newTestReplica(g.origins[0])
		r.limit(oneOf(g, []int{1, 2, 3, 10_000}))
		ref := command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
		b := (&command.OpenChannel{Ref: ref}).Append((&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}).Append(nil))
		for _, q := range []string{"a", "b"} {
			arguments := content.Table{{Name: argOverflow, Value: "reject-publish"}, {Name: argMaxLength, Value: int32(g.n("length", 1, 4))}, {Name: argDeliveryLimit, Value: int32(g.n("limit", 0, 1))}}
			b = (&command.DeclareQueue{Ref: ref, Name: q, Arguments: arguments[:g.n("arguments", 0, 3)].Append(nil)}).Append(b)
		}
		for range 4 {
			q := oneOf(g, []string{"a", "b"})
			b = (&command.Publish{Ref: ref, RoutingKey: []byte(q), Properties: []byte{0, 0}}).Append(b)
			b = (&command.Get{Ref: ref, Queue: q}).Append(b)
		}
		r.state.Apply(1, command.AppendEntry(nil, 1, [][]byte{command.AppendFeatureLevel(nil, level), command.AppendOriginOpen(nil, r.local), command.AppendBatch(nil, r.local, 1, b)}))
		x := &trial{t: t, replica: r, ref: ref}
		for range 5 {
			var c command.Command
			p := numbered(oneOf(g, []string{"a", "b", DeadQueue, DeadQueue}), "p", int64(g.n("epoch", 1, 2)), int64(g.n("number", 1, 3)), 0)
			p.Ref, p.Mandatory = ref, g.chance("mandatory", 60)
			if c = p; g.chance("settle", 50) {
				c = &command.NackBecause{Ref: ref, Tag: uint64(g.n("tag", 1, 4)), Multiple: g.flag("multiple"), Requeue: g.chance("requeue", 50), Reason: oneOf(g, []string{"", "r"})}
			}
			x.commands = append(x.commands, c.Append(nil))
			x.text += fmt.Sprintf("%T%+v ", c, c)
		}
		x.run()
	}
}
