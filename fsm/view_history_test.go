package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestOnlyStreamsHaveLags(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.declare("s", streamTable())
	d.apply(publishTo("s", 0, "a"), &command.ResetOffset{Ref: driverChannel, Queue: "s", Name: "reader", Create: true})
	for queue, want := range map[string]string{"s": "reader:1", "q": "", "missing": ""} {
		got := ""
		d.state.VisitLags(d.state.QueueSerial("/", queue), func(name string, lag uint64) { got += fmt.Sprint(name, ":", lag) })
		if got != want {
			t.Errorf("the lags of %s are %q, want %q", queue, got, want)
		}
	}
}
