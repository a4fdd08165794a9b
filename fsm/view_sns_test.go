package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestAnyPermissionShowsAnSNSTopic(t *testing.T) {
	for name, c := range map[string]struct {
		permission command.PutPermission
		visible    bool
	}{
		"configure":      {command.PutPermission{Configure: "^t$"}, true},
		"write":          {command.PutPermission{Write: "^t$"}, true},
		"read":           {command.PutPermission{Read: "^t$"}, true},
		"another object": {command.PutPermission{Configure: "^u$", Write: "^u$", Read: "^u$"}, false},
	} {
		d := newLevel5Driver(t)
		d.expectCode(createTopic, OK, "")
		c.permission.VHost, c.permission.User = "/", "ann"
		d.apply(&command.InitUsers{Name: "root"}, &command.PutUser{Name: "ann"}, &c.permission)
		_, exists, denied := d.state.SNSTopic(inRoot("ann"), "t")
		if exists != c.visible {
			t.Errorf("%s: SNSTopic() finds it: %t, want %t", name, exists, c.visible)
		}
		if strings.Contains(denied, "refused") == c.visible {
			t.Errorf("%s: SNSTopic() has the refusal %q", name, denied)
		}
		if listed := slices.Contains(d.state.SNSTopics(inRoot("ann")), "t"); listed != c.visible {
			t.Errorf("%s: SNSTopics() lists it: %t, want %t", name, listed, c.visible)
		}
	}
}
