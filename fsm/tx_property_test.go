package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
)

// These tests compare a transaction with its commands applied one by one. Each single command is
// validated against the state that the earlier ones really left, and deliveries and drops happen
// after the last one. Either both are refused and the transaction has changed nothing, or both
// produce the same state. The exceptions are described at txCheck and newTxCheck.

// transactionSeeds can be raised for a longer run:
//
//	go test ./fsm -run TransactionsAre -transactions 100000
var transactionSeeds = flag.Uint64("transactions", 20, "histories in which transactions are compared with their commands")

func transactionSeedCount(t *testing.T) uint64 {
	return seeds.Count(t, 3, fewerIfShort(*transactionSeeds), "transactions")
}

// forLevels runs a test at a feature level and at the newest one.
func forLevels(t *testing.T, first uint32, test func(t *testing.T, level uint32)) {
	t.Parallel()
	for _, level := range []uint32{first, feature.LevelMax} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { test(t, level) })
	}
}

func TestTransactionsAreTheirCommandsOverSeeds(t *testing.T) {
	forLevels(t, feature.Level3, testTransactionsAreTheirCommands)
}

func testTransactionsAreTheirCommands(t *testing.T, level uint32) {
	accepted, refused := 0, 0
	count := transactionSeedCount(t)
	for seed := range seeds.Range(t, count) {
		a, r := compareTransactions(t, seed, level)
		accepted, refused = accepted+a, refused+r
	}
	if accepted < int(count) || refused < int(count) {
		t.Errorf("%d transactions were accepted and %d refused, want at least %d of each", accepted, refused, count)
	}
}

// compareTransactions draws a history and tries transactions in each of its states.
func compareTransactions(t fataler, seed uint64, level uint32) (accepted, refused int) {
	g := newEntryGenerator(t, rand.NewPCG(seed, 1))
	g.emphasis = oneOf(g, []emphasis{noEmphasis, lostClients}) // the test adds its own transactions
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
			x := newTxCheck(t, g, r)
			if x == nil {
				continue
			}
			x.text += fmt.Sprintf("(seed %d) ", seed)
			history = append(history, "transaction: "+x.text)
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

// txCheck is a transaction together with the state in which it is checked.
type txCheck struct {
	t        fataler
	replica  *testReplica
	ref      command.Ref
	commands [][]byte
	text     string

	// settles is set if it has acks or nacks. The storage quotas then apply to its net change.
	settles bool
	// doubtsKeys is set if a cancellation may drop a publish. Duplicates then count toward limits.
	doubtsKeys bool
	// exceedsQuota is set by oneByOne if the net change of the commands exceeds a storage quota.
	exceedsQuota bool
}

// newTxCheck draws a transaction. It returns nil if the drawn channel is not open, or if the
// transaction both settles a job and publishes its retry. The broker reorders the commands of such
// a transaction (see tx_retry.go).
func newTxCheck(t fataler, g *entryGenerator, r *testReplica) *txCheck {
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
	x := &txCheck{t: t, replica: r, ref: ref}
	s := x.clone().state
	ch := s.origins[r.local.Node].channel(ref)
	overlay := s.newTxOverlay(ch, false, txRulesExact)
	overlay.validate(tx)
	x.doubtsKeys = overlay.doubtsKeys
	retried := findRetriedJobs(s, ch, tx)
	for len(tx) > 0 {
		var c []byte
		c, tx, _ = command.Next(tx)
		x.commands = append(x.commands, c)
		kind, ref, payload, _, _ := command.DecodeHead(c)
		encoded := command.New(kind)
		if err := encoded.Decode(ref, payload); err != nil {
			t.Fatalf("decoding a generated command: %v", err)
		}
		x.text += fmt.Sprintf("%T%+v ", encoded, encoded)
		if kind != command.KindPublish && kind != command.KindCommitOffset {
			x.settles = true
			if request := s.decodeSettleRequest(kind, ref, payload); retried.tags[request.tag] && !request.multiple {
				return nil
			}
		}
	}
	return x
}

// run compares the transaction with its single commands, both as a TryTx and as a Tx, and reports
// whether the Tx was accepted. A refused TryTx must equal a command without effect, and a refused
// Tx must equal any other channel exception.
func (x *txCheck) run() (accepted bool) {
	mandatory := x.oneByOne(true)
	whole := bytes.Join(x.commands, nil)
	tried := x.apply((&command.TryTx{Ref: x.ref, Commands: whole}).Append(nil))
	if x.refusesByItsOwnRules(tried) {
		mandatory = nil
	}
	if tried.accepted(command.KindTryTx) != (mandatory != nil) {
		x.t.Fatalf("the commands %sapplied one by one have accepted = %v, but TryTx disagrees, with the effects\n%s", x.text, mandatory != nil, strings.Join(tried.effects, "\n"))
	}
	if mandatory == nil {
		x.same("a refused TryTx", tried, x.apply((&command.Grant{Ref: x.ref, Tag: "nobody's"}).Append(nil)))
	} else {
		x.same("an accepted TryTx", tried, mandatory)
	}
	each := x.oneByOne(false)
	tx := x.apply((&command.Tx{Ref: x.ref, Commands: whole}).Append(nil))
	if x.refusesByItsOwnRules(tx) {
		each = nil
	}
	if tx.accepted(command.KindTx) != (each != nil) {
		x.t.Fatalf("the commands %sapplied one by one have accepted = %v, but Tx disagrees, with the effects\n%s", x.text, each != nil, strings.Join(tx.effects, "\n"))
	}
	if each == nil {
		x.same("a refused transaction", tx, x.apply((&command.Ack{Ref: x.ref, Tag: 1 << 40}).Append(nil)))
		return false
	}
	x.same("an accepted transaction", tx, each)
	return true
}

// refusesByItsOwnRules reports whether a replica has refused the transaction because of a limit
// that its single commands may meet.
func (x *txCheck) refusesByItsOwnRules(r *testReplica) bool {
	effects := strings.Join(r.effects, "\n")
	exceedsStorage := strings.Contains(effects, "and cannot take")
	countsDrops := r.state.env.Level >= feature.DropsFreeQuota
	return x.settles && exceedsStorage && (x.exceedsQuota || !countsDrops) || x.doubtsKeys && (exceedsStorage || strings.Contains(effects, "Text:too many "))
}

// same fails the test if the replicas a and b have different states. what describes the transaction
// that was applied to a.
func (x *txCheck) same(what string, a, b *testReplica) {
	if !bytes.Equal(snapshotBytes(x.t, a.state), snapshotBytes(x.t, b.state)) || a.state.hash() != b.state.hash() {
		x.t.Fatalf("%s left a different state than expected; its commands are %s\nits effects are\n%s\nand those of the reference are\n%s", what, x.text, strings.Join(a.effects, "\n"), strings.Join(b.effects, "\n"))
	}
}

// clone returns a copy of the replica.
func (x *txCheck) clone() *testReplica {
	c := *x.replica
	c.restore(x.t)
	c.effects = nil
	return &c
}

// apply applies one command to a copy of the replica, and returns the copy.
func (x *txCheck) apply(encoded []byte) *testReplica {
	r := x.clone()
	batch := command.AppendBatch(nil, r.local, r.state.origins[r.local.Node].lastBatch+1, encoded)
	r.state.Apply(r.state.applied+1, command.AppendEntry(nil, 0, [][]byte{batch}))
	return r
}

// accepted reports whether the recorded effects include a successful reply to a command of the
// kind.
func (r *testReplica) accepted(kind command.Kind) bool {
	for _, e := range r.effects {
		if strings.Contains(e, fmt.Sprintf("Command:%v ", kind)) && strings.Contains(e, fmt.Sprintf("Kind:%d ", Replied)) {
			return strings.Contains(e, "Code:0 ")
		}
	}
	return false
}

// oneByOne applies the commands individually, but postpones deliveries and drops until the end. It
// returns nil if a command is refused. With requireRoute, a returned message and a late ack also
// count as refused.
func (x *txCheck) oneByOne(requireRoute bool) *testReplica {
	r := x.clone()
	s := r.state
	index := s.applied + 1
	s.index, s.ordinal, s.env.Budget = index, 0, s.limits.bulkBudget
	s.processDueMessages()
	o := s.origins[r.local.Node]
	o.lastBatch++
	s.env.MarkDirty(o)
	first := o.channel(x.ref)
	hadDeadQueue := first != nil && first.session.vhost.queues[DeadQueue] != nil
	var before Usage
	if first != nil {
		before = first.session.vhost.usage
	}
	for _, c := range x.commands {
		kind, ref, payload, _, err := command.DecodeHead(c)
		if err != nil {
			x.t.Fatalf("DecodeHead: %v", err)
		}
		ch := o.channel(ref)
		if ch == nil {
			return nil
		}
		if requireRoute && x.isLateAck(s, ch, kind, payload) {
			return nil
		}
		r.effects = nil
		var refused *refusal
		if kind == command.KindPublish {
			var p scannedPublish
			s.checkDecoded(p.Decode(ref, payload))
			p.Confirm = 1 // so that a full queue causes a nack
			d, r := x.validatePublish(s, ch, &p)
			// A completion job needs a queue that existed before the transaction. An earlier nack
			// may have created the dead-letter queue since then.
			targetsNewQueue := !hadDeadQueue && len(p.Exchange) == 0 && string(p.RoutingKey) == DeadQueue
			if r == nil && targetsNewQueue && d.links.link&linkCompletes != 0 {
				return nil
			}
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
			if strings.Contains(e, fmt.Sprintf("Kind:%d ", Published)) && !strings.Contains(e, "Code:0 ") || requireRoute && strings.Contains(e, fmt.Sprintf("Kind:%d ", Returned)) {
				return nil
			}
		}
	}
	if first != nil {
		v := first.session.vhost
		x.exceedsQuota = exceedsQuota(v.quotas.Messages, before.Messages, v.usage.Messages-before.Messages) ||
			exceedsQuota(v.quotas.Bytes, before.Bytes, v.usage.Bytes-before.Bytes)
	}
	s.dispatchScheduled()
	s.processDueMessages()
	s.dispatchScheduled()
	s.processDueMessages()
	s.applied = index
	if s.ordinal > 0 {
		s.timeIndex.record(index, s.env.NowMillis)
	}
	return r
}

// validatePublish validates a single publish. It ignores the storage quotas if the transaction can
// free storage.
func (x *txCheck) validatePublish(s *State, ch *channel, p *scannedPublish) (*publishPlan, *refusal) {
	if v := ch.session.vhost; x.settles {
		defer func(kept Quotas) { v.quotas = kept }(v.quotas)
		v.quotas.Bytes, v.quotas.Messages = command.NoLimit, command.NoLimit
	}
	return s.validatePublish(ch, p)
}

// isLateAck reports whether a command acknowledges a delivery that was taken from its worker, in a
// transaction that also publishes. From feature level 6 on, TryTx refuses that.
func (x *txCheck) isLateAck(s *State, ch *channel, kind command.Kind, payload []byte) bool {
	publishes := slices.ContainsFunc(x.commands, func(c []byte) bool { return command.KindOf(c) == command.KindPublish })
	settles := kind != command.KindPublish && kind != command.KindCommitOffset
	if !publishes || !settles || s.env.Level < feature.Level6 {
		return false
	}
	request := s.decodeSettleRequest(kind, x.ref, payload)
	_, isStale, _ := ch.unacked.Get(request.tag)
	return isStale && request.kind == acked
}

// TestTransactionsWithDependentCommandsOverSeeds uses small states, and transactions whose commands
// depend on the requeues, dead letters and sequences of earlier commands.
func TestTransactionsWithDependentCommandsOverSeeds(t *testing.T) {
	forLevels(t, feature.Level3, testTransactionsWithDependentCommands)
}

func testTransactionsWithDependentCommands(t *testing.T, level uint32) {
	for seed := range seeds.Range(t, 40*transactionSeedCount(t)) {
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
		x := &txCheck{t: t, replica: r, ref: ref}
		for range 5 {
			var c command.Command
			p := sequencedPublish(oneOf(g, []string{"a", "b", DeadQueue, DeadQueue}), "p", int64(g.n("epoch", 1, 2)), int64(g.n("number", 1, 3)), 0)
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
