//go:build linux || darwin

package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// SuspendedTotal returns how long this machine has been suspended since it booted. A virtual
// machine that its host has paused usually does not know about that.
func SuspendedTotal() time.Duration {
	var awake, all unix.Timespec
	if unix.ClockGettime(clockWithSleep, &all) != nil || unix.ClockGettime(clockAwake, &awake) != nil {
		return 0
	}
	return time.Duration(all.Nano() - awake.Nano())
}
