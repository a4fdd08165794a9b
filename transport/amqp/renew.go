package amqp

import (
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/wire"
)

// A publish to the pseudo-exchange triagemq.renew becomes a Renew command, which restarts a
// consumer's timeout. It stores no message, so it is treated like an ack: alarms do not block it,
// and it needs no write permission. It is not part of a transaction, because a worker commits only
// when its job is done. In confirm mode, it takes a publish number, as the client expects.

// isRenewal reports whether the publish is a renewal.
func (p *partialPublish) isRenewal() bool { return string(p.exchange) == command.RenewExchange }

// beginRenewal handles the content header of a renewal. Its properties are ignored.
func (ch *channel) beginRenewal(header *wire.ContentHeader) *exception {
	if needed, level := command.KindRenew.Level(), ch.conn.server.broker.FeatureLevel(); level < needed {
		return exceptionf(preconditionFailed, wire.IDBasicPublish, "%s", feature.NotYet("a publish to '"+command.RenewExchange+"'", needed, level))
	}
	pub := &ch.incoming
	pub.command.Properties = nil // they alias the read buffer
	pub.progress, pub.remainingBytes, pub.nextFrame = pub.progress[:0], int(header.BodySize), expectBody
	ch.continueRenewal(nil)
	return nil
}

// continueRenewal handles a part of a renewal's body, and queues the command after the last one. A
// body that is too long is truncated, because a verbose worker should not lose its job.
func (ch *channel) continueRenewal(payload []byte) {
	pub := &ch.incoming
	// The extra bytes complete a character that the limit splits, which would look invalid.
	room := command.ProgressBytesMax + utf8.UTFMax - len(pub.progress)
	if pub.progress = append(pub.progress, payload[:min(len(payload), room)]...); pub.remainingBytes > 0 {
		return
	}
	pub.nextFrame = expectMethod
	renew := command.Renew{Ref: ch.ref, Tag: string(pub.key), Mandatory: pub.command.Mandatory, Progress: sanitizeText(pub.progress, command.ProgressBytesMax)}
	if ch.confirmMode {
		renew.Confirm = ch.publishSeq.Add(1)
	}
	b := ch.conn.beginCommand()
	b.b = renew.Append(b.b)
}
