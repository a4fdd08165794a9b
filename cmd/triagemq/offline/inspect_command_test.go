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

func TestSecretOfAnAccessKeyIsNeverShown(t *testing.T) {
	c := &command.Info{Kind: command.KindCreateAccessKey, Command: &command.CreateAccessKey{ID: "K", Secret: "secret"}}
	if got := describeCommand(c, true).Arguments; got["Secret"] != "(hidden)" || got["ID"] != "K" {
		t.Errorf("arguments = %v, want the ID and a hidden secret", got)
	}
}
