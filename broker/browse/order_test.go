package browse

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// Only such a move waits during an alarm, and checks which keys it has left behind.
func TestWhichMovesMayFindTheirDestinationFull(t *testing.T) {
	for way, want := range map[command.Way]bool{
		command.WayTo: true, command.WayHome: true, command.WayBack: true,
		command.WayTrash: false, command.WayGone: false, command.WayNow: false,
	} {
		if got := (&Picker{Way: way}).SendsToQueues(); got != want {
			t.Errorf("SendsToQueues() with Way %d = %t, want %t", way, got, want)
		}
	}
}
