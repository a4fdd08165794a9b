package command

import "testing"

// A cluster below feature level 5 accepts only the plain form of a command.
func TestCommandWithoutScopesKeepsItsForm(t *testing.T) {
	c := &RunSchedule{VHost: "/", Name: "s", Actor: "ann"}
	if got := WithScopes(c, ""); got != c {
		t.Errorf("WithScopes() = %+v, want the command itself", got)
	}
}
