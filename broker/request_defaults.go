package broker

import (
	"strconv"

	"github.com/triagemq/triagemq/fsm/command"
)

// These attributes of a queue hold the defaults for its receives, in seconds.
const (
	AttributeVisibility = "VisibilityTimeout"
	AttributeWait       = "ReceiveMessageWaitTimeSeconds"
)

// These are the limits of a receive's visibility timeout and of its wait.
const (
	VisibilitySecondsMax = command.LeaseMillisMax / 1000
	WaitSecondsMax       = 20
)

const visibilitySecondsDefault = 30

// ReceiveDefaults returns the visibility timeout and the wait of a receive that sets neither, on a
// queue with the given attributes.
func ReceiveDefaults(attributes map[string]string) (visibilitySeconds, waitSeconds int) {
	setting := func(name string, fallback, limit int) int {
		n, err := strconv.Atoi(attributes[name])
		if err != nil {
			return fallback
		}
		return min(max(n, 0), limit) // Imported definitions may have any value.
	}
	visibilitySeconds = setting(AttributeVisibility, visibilitySecondsDefault, VisibilitySecondsMax)
	return visibilitySeconds, setting(AttributeWait, 0, WaitSecondsMax)
}
