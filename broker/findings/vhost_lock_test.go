package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestLockReplacesTheFindingsAboutWaitingWork(t *testing.T) {
	inScene(t, func(s *scene) {
		setLocked := func(locked bool) {
			s.operate(func(ref command.Ref) command.Command { return &command.LockVHost{Ref: ref, Name: "/", Unlock: !locked} })
		}
		s.declare("q")
		s.publish("q", "job")
		s.expectAfter(5*time.Minute, "q", "no_consumer")
		setLocked(true)
		s.expectAfter(time.Minute, "/", "vhost_locked")
		s.expectAfter(time.Second, "q", "")
		if text := textAbout(s.monitor.Work(), "/", true); !strings.Contains(text, "vhost unlock [/]") {
			t.Errorf("the finding does not say how to unlock:\n%s", text)
		}
		setLocked(false)
		s.expectAfter(5*time.Minute, "q", "no_consumer")
		s.expectAfter(time.Second, "/", "")
	})
}
