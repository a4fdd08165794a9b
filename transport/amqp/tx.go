package amqp

import (
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/wire"
)

// A transactional channel keeps what it publishes and settles until commit makes one command of it, which the state machine carries out wholly or not at
// all. Nothing that is not committed leaves this node: rollback, and the loss of the client or the node, forget it.

// transaction is what a channel has gathered since tx.select, its last commit or its last rollback. It is the reader's own.
type transaction struct {
	commands  *buffer // encoded; nil while there are none
	count     int
	replies   []*outgoingReply    // direct replies, which leave when it is committed
	settledTo uint64              // all tags up to here are settled in it,
	settled   map[uint64]struct{} // and these above
	recovers  bool                // basic.recover waits for its end

	known map[string]struct{} // exchanges that the state machine was asked for since tx.select
}

// exchangesKnownMax bounds what a transactional channel remembers of exchanges. Beyond it a missing one is found at commit.
const exchangesKnownMax = 1024

func (ch *channel) selectTx(m *wire.TxSelect) (*exception, error) {
	if ch.confirms {
		return exceptionf(preconditionFailed, m.ID(), "cannot switch from confirm to tx mode"), nil
	}
	if ch.tx == nil {
		ch.tx = &transaction{settled: make(map[uint64]struct{}), known: make(map[string]struct{})}
		ch.txFigures.selected.Store(true)
	}
	return nil, ch.answer(&wire.TxSelectOk{})
}

func (ch *channel) commitTx(m *wire.TxCommit) (*exception, error) {
	t := ch.tx
	if t == nil {
		return notTransactional(m.ID()), nil
	}
	replies := t.replies
	t.replies = nil
	if t.count == 0 {
		if err := ch.answer(&wire.TxCommitOk{}); err != nil {
			return nil, err
		}
	} else {
		tx := &command.Tx{Ref: ch.ref, Commands: t.commands.b}
		expected := expectation{command: command.KindTx, ok: wire.IDTxCommitOk, asked: m.ID(), awaited: len(replies) > 0 && ch.awaitOne()}
		if ch.refusesCommits() {
			expected.command = command.KindTryTx
			ch.ask((*command.TryTx)(tx), expected, false)
		} else {
			ch.ask(tx, expected, false)
		}
	}
	ch.endTx()
	return nil, ch.sendCommitted(replies)
}

// refusesCommits tells whether this client goes on after a refusal: then nothing of a transaction is looked at before its commit.
func (ch *channel) refusesCommits() bool {
	c := ch.conn
	return c.client.commitRefused && c.server.broker.FeatureLevel() >= command.KindTryTx.Level()
}

// encodeCommitted answers a commit. Called with mu held.
func (ch *channel) encodeCommitted(b *buffer, e *fsm.Effect) {
	if ch.commitRefused = e.Code != fsm.OK; ch.commitRefused {
		x := exceptionOf(e)
		b.b = (&wire.TxCommitRefused{ReplyCode: uint16(x.code), ReplyText: x.replyText()}).AppendFrame(b.b, ch.id())
		return
	}
	b.b = (&wire.TxCommitOk{}).AppendFrame(b.b, ch.id())
}

// sendCommitted sends the direct replies of a transaction, if it was committed. The reader waits for that.
func (ch *channel) sendCommitted(replies []*outgoingReply) error {
	if len(replies) == 0 {
		return nil
	}
	c := ch.conn
	err := c.submit()
	if err == nil {
		err = c.attend()
	}
	for _, r := range replies {
		c.forgetInTx(len(r.content.b))
		if err == nil && ch.isCommitted() {
			ch.sendReply(r)
		}
	}
	return err
}

func (ch *channel) isCommitted() bool {
	ch.conn.mu.Lock()
	defer ch.conn.mu.Unlock()
	return ch.state() == channelOpen && !ch.commitRefused
}

// addReply keeps a direct reply for the commit.
func (ch *channel) addReply(r *outgoingReply) *exception {
	c, t := ch.conn, ch.tx
	if x := ch.roomInTx(wire.IDBasicPublish, 0); x != nil {
		return x
	}
	if x := c.keepInTx(wire.IDBasicPublish, len(r.content.b)); x != nil {
		return x
	}
	t.replies = append(t.replies, r)
	ch.txFigures.publishes.Add(1)
	return nil
}

func (ch *channel) rollbackTx(m *wire.TxRollback) (*exception, error) {
	if ch.tx == nil {
		return notTransactional(m.ID()), nil
	}
	if err := ch.answer(&wire.TxRollbackOk{}); err != nil {
		return nil, err
	}
	ch.endTx()
	return nil, nil
}

func notTransactional(method wire.MethodID) *exception {
	return exceptionf(preconditionFailed, method, "channel is not transactional")
}

// endTx begins the next transaction. What the client asked to recover meanwhile is returned now that it is known what is still held.
func (ch *channel) endTx() {
	recovers := ch.tx.recovers
	ch.forgetTx()
	if recovers {
		ch.ask(&command.Recover{Ref: ch.ref}, expectation{command: command.KindRecover, asked: wire.IDBasicRecover}, true)
	}
}

// forgetTx drops what was gathered.
func (ch *channel) forgetTx() {
	t := ch.tx
	if t == nil {
		return
	}
	if t.commands != nil {
		ch.conn.forgetInTx(len(t.commands.b))
		t.commands.free()
	}
	for _, r := range t.replies {
		ch.conn.forgetInTx(len(r.content.b))
	}
	ch.txFigures.publishes.Store(0)
	ch.txFigures.acks.Store(0)
	clear(t.settled)
	*t = transaction{settled: t.settled, known: t.known}
}

// roomInTx refuses a command that would make the transaction larger than it may be.
func (ch *channel) roomInTx(method wire.MethodID, sizeBytes int) *exception {
	t := ch.tx
	if t.commands != nil {
		sizeBytes += len(t.commands.b)
	}
	switch {
	case t.count+len(t.replies) == command.TxCommandsMax:
		return exceptionf(preconditionFailed, method, "more than %d publishes and acknowledgements in a transaction", command.TxCommandsMax)
	case command.TxSizeBytes(sizeBytes) > command.BytesMax:
		return exceptionf(preconditionFailed, method, "a transaction of more than %d bytes", command.BytesMax)
	}
	return nil
}

// addToTx appends an encoded command.
func (ch *channel) addToTx(method wire.MethodID, encoded []byte) *exception {
	if x := ch.roomInTx(method, len(encoded)); x != nil {
		return x
	}
	c, t := ch.conn, ch.tx
	if x := c.keepInTx(method, len(encoded)); x != nil {
		return x
	}
	if t.commands == nil {
		t.commands = takeBuffer()
	}
	t.commands.b = append(t.commands.b, encoded...)
	t.count++
	if method == wire.IDBasicPublish {
		ch.txFigures.publishes.Add(1)
	} else {
		ch.txFigures.acks.Add(1)
	}
	return nil
}

// keepInTx counts bytes that a transaction keeps until it ends. They wait for the client, who may take as long as he likes: so they are refused rather than
// waited for where the connection, or all of this node's together, have too many.
func (c *connection) keepInTx(method wire.MethodID, sizeBytes int) *exception {
	if c.partial+sizeBytes > c.config.PartialBytesMax {
		return tooMuchUnfinished(c, method)
	}
	if all := c.server.inTx.Add(int64(sizeBytes)); all > int64(c.config.TxBytesMax) {
		c.server.inTx.Add(-int64(sizeBytes))
		return exceptionf(resourceError, method, "more than %d bytes of transactions that are not committed, over all connections of this node", c.config.TxBytesMax)
	}
	c.partial += sizeBytes
	c.inTx += sizeBytes
	return nil
}

func (c *connection) forgetInTx(sizeBytes int) {
	c.server.inTx.Add(-int64(sizeBytes))
	c.partial -= sizeBytes
	c.inTx -= sizeBytes
}

// checkExchange has the state machine fail the channel now if an exchange that the transaction publishes to is not there, as it would without a
// transaction. Whatever becomes of the exchange later is found at commit.
func (ch *channel) checkExchange(name []byte) {
	if ch.refusesCommits() {
		return
	}
	t := ch.tx
	if _, known := t.known[string(name)]; known || len(name) == 0 || len(t.known) == exchangesKnownMax {
		return
	}
	t.known[string(name)] = struct{}{}
	ch.ask(&command.DeclareExchange{Ref: ch.ref, Name: string(name), Passive: true},
		expectation{command: command.KindDeclareExchange, asked: wire.IDBasicPublish}, true)
}

// settleInTx gathers an acknowledgement or rejection. It refuses at once what cannot be outstanding: a tag that was not delivered yet, or that this
// transaction has settled. One that an earlier transaction settled is refused at commit.
func (ch *channel) settleInTx(method wire.MethodID, tag uint64, multiple bool, encoded command.Command) *exception {
	t := ch.tx
	ch.conn.mu.Lock()
	delivered := ch.delivered
	ch.conn.mu.Unlock()
	_, before := t.settled[tag]
	all := multiple && tag == 0
	if !all && (before || tag <= t.settledTo || tag > delivered) {
		return exceptionf(preconditionFailed, method, "unknown delivery tag %d", tag)
	}
	b := takeBuffer()
	defer b.free()
	b.b = encoded.Append(b.b)
	if x := ch.addToTx(method, b.b); x != nil {
		return x
	}
	switch {
	case all:
		t.settledTo = delivered
	case multiple:
		t.settledTo = tag
	default:
		t.settled[tag] = struct{}{}
	}
	return nil
}

// settles tells whether the transaction has acknowledgements or rejections.
func (t *transaction) settles() bool { return t != nil && (t.settledTo > 0 || len(t.settled) > 0) }
