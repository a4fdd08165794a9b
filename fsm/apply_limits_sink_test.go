package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// exhaustibleKinds are the commands of which a full entry runs out of objects or reaches a limit.
var exhaustibleKinds = []command.Kind{
	command.KindDeletePolicy, command.KindDeleteParameter, command.KindDeleteTopicPermission, command.KindDeleteSchedule, command.KindStartMove,
	command.KindCreateAccessKey, command.KindRevokeAccessKey,
}

// workSink is a Sink that fails a benchmark which measures less work than it claims to.
type workSink struct {
	t        testing.TB
	kind     command.Kind // the command that is measured
	accepted bool         // a command of that kind has had a successful reply
}

// Emit implements Sink.
func (s *workSink) Emit(e *Effect) {
	switch {
	case e.Kind == BatchGap:
		s.t.Fatal("a batch was ignored, because the one before it had reached the work limit")
	case e.Kind != Replied && e.Kind != ChannelFailed:
	case e.Code == OK:
		s.accepted = s.accepted || e.Command == s.kind
	case e.Command != s.kind || !s.accepted || !slices.Contains(exhaustibleKinds, s.kind):
		s.t.Fatalf("%v was refused: %s", e.Command, e.Text)
	}
}
