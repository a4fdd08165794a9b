package alarm

import "time"

// catchUpWaitMax is how long a new leader waits for the measurements of a node that responds, but
// has not caught up with the log.
const catchUpWaitMax = time.Minute

// Resources is what the log records about the memory and the disks of all nodes.
type Resources struct {
	Alarms             Set    // only Memory and Disk
	StreamCeilingBytes uint64 // 0 if unknown
}

// ResourcesChanged returns a channel that is signaled when NextResources may have a new result. It
// supports one receiver. Reports that expire do not signal it.
func (t *Tracker) ResourcesChanged() <-chan struct{} { return t.resourcesChanged }

// HeardFromAll reports whether a new leader knows enough to clear an alarm or to raise the stream
// ceiling. others lists the other members, and waited is the time since the term began. A node that
// stays silent or behind for too long is left out.
func (t *Tracker) HeardFromAll(others []string, waited time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.local.CaughtUp {
		return false
	}
	for _, node := range others {
		r := t.nodes[node]
		responds := time.Since(r.at) <= reportAgeMax
		switch {
		case !responds && waited < reportAgeMax:
			return false
		case responds && !r.CaughtUp && waited < catchUpWaitMax:
			return false
		}
	}
	return true
}

// NextResources returns what the leader should record in the log, which is logged itself if no
// entry is needed. writtenBytes is the replicated count of stream bytes. Unless heardFromAll is
// set, the result only adds alarms and lowers the ceiling.
func (t *Tracker) NextResources(logged Resources, writtenBytes uint64, heardFromAll bool) Resources {
	t.mu.Lock()
	defer t.mu.Unlock()
	alarms, ceilingBytes := t.combineLocked()
	next := Resources{
		Alarms:             alarms & (Memory | Disk),
		StreamCeilingBytes: nextCeiling(logged.StreamCeilingBytes, ceilingBytes, writtenBytes),
	}
	if !heardFromAll {
		next.Alarms |= logged.Alarms
		next.StreamCeilingBytes = lowerCeiling(next.StreamCeilingBytes, logged.StreamCeilingBytes)
	}
	return next
}
