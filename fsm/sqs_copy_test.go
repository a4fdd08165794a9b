package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestRepublishedSQSMessageIsMarkedAsACopyFromLevel5On(t *testing.T) {
	for level, want := range map[uint32]bool{feature.Level4: false, feature.Level5: true} {
		d := newDriverAtLevel(t, level)
		d.declare("q", nil)
		d.apply(publishWithHeaders("q", table(content.HeaderSQSSender, "ann")))
		if _, marked := d.firstProperties("q").Headers.Get(content.HeaderSQSCopy); marked != want {
			t.Errorf("at level %d, the message is marked: %t, want %t", level, marked, want)
		}
	}
}

func TestMoveCannotChangeTheSQSIdentityFromLevel5On(t *testing.T) {
	for _, header := range []string{content.HeaderSQSSender, content.HeaderSQSCopy} {
		move := &command.StartHeaderMove{
			StartMove: command.StartMove{Ref: driverChannel, Name: "m", Queue: "q", Way: command.WayTo, To: "to"},
			Headers:   table(header, nil).Append(nil),
		}
		for level, want := range map[uint32]struct {
			code Code
			text string
		}{feature.Level4: {OK, ""}, feature.Level5: {PreconditionFailed, "the broker maintains"}} {
			d := newDriverAtLevel(t, level)
			d.declare("q", nil)
			d.declare("to", nil)
			d.expectCode(move, want.code, want.text)
		}
	}
}
