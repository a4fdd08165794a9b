package amqp

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/wire"
)

// Below feature level 4 the state machine would only call the type unknown.
func TestHashExchangeIsRefusedBelowItsLevel(t *testing.T) {
	b := newFakeBroker()
	b.level.Store(feature.Level3)
	s := serve(t, b, testConfig())
	p := &peer{t: t, conn: dial(t, s), in: wire.NewReader(), server: s}
	p.open(nil)
	declare := &wire.ExchangeDeclare{Exchange: "x", Type: fsm.ModulusHashExchangeType}
	p.send(declare.AppendFrame((&wire.ChannelOpen{}).AppendFrame(nil, 1), 1))
	session := <-b.sessions
	session.effects(fsm.Effect{Kind: fsm.Replied, Ref: session.await(t, command.KindCloseChannel).ref, Command: command.KindCloseChannel})
	_, arguments := p.await(wire.IDChannelClose)
	var closed wire.ChannelClose
	if err := closed.Decode(arguments); err != nil || closed.ReplyCode != 406 || !strings.Contains(closed.ReplyText, "exchange type 'x-modulus-hash' is refused until all nodes") {
		t.Errorf("channel.close = %+v, %v, want code 406 and a text that names the type", closed, err)
	}
}
