package backup

import "time"

// A scheduled backup is overdue if it is late by one interval of the schedule, within these bounds.
// The lower one allows for short intervals and for clocks that differ.
const (
	GraceMin = time.Minute
	GraceMax = time.Hour
)

// Grace returns how late a scheduled backup may be before it is overdue. GraceMax does not apply
// while a node is working on the backup and no attempt has failed.
func Grace(every time.Duration, isRunning, hasFailed bool) time.Duration {
	grace := max(every, GraceMin)
	if isRunning && !hasFailed {
		return grace
	}
	return min(grace, GraceMax)
}
