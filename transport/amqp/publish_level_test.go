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

// Below feature level 6 the state machine would deliver the message at once.
func TestDueTimeNeedsLevel6(t *testing.T) {
	checkHeaderNeedsLevel6(t, content.HeaderRunIn, "x-run-at is refused until all nodes")
}

func TestBatchesNeedLevel6(t *testing.T) {
	checkHeaderNeedsLevel6(t, content.HeaderAfterBatch, "x-after-batch is refused until all nodes")
}

func checkHeaderNeedsLevel6(t *testing.T, header, want string) {
	properties := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: header, Value: int32(1)}}}
	publish := (&wire.BasicPublish{RoutingKey: []byte("q")}).AppendFrame(nil, 1)
	p, session := sendWhileBlocked(t, feature.Level5, wire.AppendContent(publish, 1, 4096, properties.Append(nil), nil))
	session.effects(fsm.Effect{Kind: fsm.Replied, Ref: session.await(t, command.KindCloseChannel).ref, Command: command.KindCloseChannel})
	_, arguments := p.await(wire.IDChannelClose)
	var closed wire.ChannelClose
	if err := closed.Decode(arguments); err != nil || closed.ReplyCode != 406 || !strings.Contains(closed.ReplyText, want) {
		t.Errorf("channel.close = %+v, %v, want code 406 and the text %q", closed, err, want)
	}
	if !strings.HasSuffix(closed.ReplyText, "feature_level_max allows feature level 6 (now 5)"+fsm.JobHeadersAdvice) {
		t.Errorf("the reply text is %q, want the whole reason and the advice", closed.ReplyText)
	}
}
