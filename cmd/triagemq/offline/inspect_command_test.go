package offline

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestPayloadOfAScheduleIsShownOnlyOnRequest(t *testing.T) {
	c := &command.Info{Kind: command.KindPutSchedule, Command: &command.PutSchedule{ScheduleDefinition: command.ScheduleDefinition{Body: []byte("secret")}}}
	for bodies, want := range map[bool]string{false: "(6 bytes)", true: "secret"} {
		if got := describeCommand(c, bodies).Arguments; got["Body"] != want || len(got) != 1 {
			t.Errorf("arguments with bodies=%v = %v, want only the body %q", bodies, got, want)
		}
	}
}
