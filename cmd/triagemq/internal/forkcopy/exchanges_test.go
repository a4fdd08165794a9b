package forkcopy

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestQueuesWithLongNamesGetTheirOwnDelayExchanges(t *testing.T) {
	stem := strings.Repeat("q", command.ShortStringBytesMax-1)
	a, b := delayExchangeOf(stem+"a"), delayExchangeOf(stem+"b")
	if len(a) > command.ShortStringBytesMax {
		t.Errorf("the name has %d bytes, which AMQP cannot encode", len(a))
	}
	if a == b {
		t.Errorf("two queues share the exchange %s", a)
	}
}
