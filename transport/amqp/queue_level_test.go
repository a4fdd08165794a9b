package amqp

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/wire"
)

// Below feature level 4 the state machine would ignore a limit, so the front end must refuse it.
func TestLimitsAreRefusedBelowTheirLevel(t *testing.T) {
	checkRefusedAtLevel3(t, content.Field{Name: "x-rate", Value: "1/s"}, "arg 'x-rate' is refused until all nodes")
}

func TestStreamsAreRefusedBelowTheirLevel(t *testing.T) {
	checkRefusedAtLevel3(t, content.Field{Name: "x-queue-type", Value: "stream"}, "the queue type 'stream' is refused until all nodes")
}

func checkRefusedAtLevel3(t *testing.T, argument content.Field, want string) {
	b := newFakeBroker()
	b.level.Store(feature.Level3)
	s := serve(t, b, testConfig())
	p := &peer{t: t, conn: dial(t, s), in: wire.NewReader(), server: s}
	p.open(nil)
	declare := &wire.QueueDeclare{Queue: "q", Arguments: content.Table{argument}.Append(nil)}
	p.send(declare.AppendFrame((&wire.ChannelOpen{}).AppendFrame(nil, 1), 1))
	session := <-b.sessions
	session.effects(fsm.Effect{Kind: fsm.Replied, Ref: session.await(t, command.KindCloseChannel).ref, Command: command.KindCloseChannel})
	_, arguments := p.await(wire.IDChannelClose)
	var closed wire.ChannelClose
	if err := closed.Decode(arguments); err != nil || closed.ReplyCode != 406 || !strings.Contains(closed.ReplyText, want) {
		t.Errorf("channel.close = %+v, %v, want code 406 and the text %q", closed, err, want)
	}
}
