package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestOnlyAnAlternateExchangeNeedsMoreThanConfigureAccess(t *testing.T) {
	for _, c := range []struct {
		arguments []any
		code      Code
		text      string
	}{
		{nil, OK, ""},
		{[]any{argAlternate, "other"}, AccessRefused, "read access"},
		{[]any{argAlternate, int32(1)}, PreconditionFailed, argAlternate},
	} {
		d := newLevel5Driver(t)
		d.switchUser("ann", "", "")
		declare := &command.DeclareExchange{Ref: driverChannel, Name: "x", Type: "direct", Arguments: table(c.arguments...).Append(nil)}
		d.expectCode(declare, c.code, c.text)
	}
}
