//go:build !linux && !darwin

package clock

import "time"

// SuspendedTotal returns 0, because this system's suspensions are not known.
func SuspendedTotal() time.Duration { return 0 }
