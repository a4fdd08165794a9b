package arguments

import (
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// These policy keys decide which records of finished jobs a queue has. They have no queue argument.
const (
	// PolicyKeepJobsFor is the time in milliseconds for which a record is kept, or 0 to keep none.
	PolicyKeepJobsFor = "keep-jobs-for"
	// PolicyKeepJobBodies says whether a record includes the message.
	PolicyKeepJobBodies = "keep-job-bodies"
)

// ArgJobRecords is the queue argument that turns records on if neither a policy nor the virtual
// host sets a period. Declarations may differ in it.
const ArgJobRecords = "x-job-records"

// JobRecordsMillis is the period of the records that ArgJobRecords turns on.
const JobRecordsMillis = 24 * 60 * 60 * 1000

// AsksForJobRecords reports whether the arguments of a queue have ArgJobRecords.
func AsksForJobRecords(own content.Table) bool {
	value, _ := own.Get(ArgJobRecords)
	on, _ := value.(bool)
	return on
}

// CheckJobRecords checks ArgJobRecords in a declaration. ParseQueue does not, because a queue from
// an earlier feature level can have any value.
func CheckJobRecords(t content.Table, label string, level uint32) (fault string) {
	if _, given := t.Get(ArgJobRecords); !given || level < feature.QueueJobRecords {
		return ""
	}
	if declaresStream(t, level) {
		return invalidForStreams(ArgJobRecords, label)
	}
	p := parser{table: t, label: label}
	p.flag(ArgJobRecords)
	return p.fault
}

// JobKeeping holds the values of the policy keys. A key that is not set follows the virtual host.
type JobKeeping struct {
	ForMillis         int64
	Bodies            bool
	HasFor, HasBodies bool
}

// ParseJobKeeping reads the keys from a valid policy definition.
func ParseJobKeeping(definition content.Table) (k JobKeeping) {
	k.ForMillis, k.HasFor = policyInteger(definition, PolicyKeepJobsFor)
	bodies, _ := definition.Get(PolicyKeepJobBodies)
	k.Bodies, k.HasBodies = bodies.(bool)
	return k
}
