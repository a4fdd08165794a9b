package findings

import (
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/phrase"
)

// examineLocks reports the locked virtual hosts. It must run before the other rules, so that
// isExplainedByLock applies to their findings.
func examineLocks(r *round, vhosts []broker.VHostUsage) {
	r.lockedVHosts = map[string]bool{}
	for i := range vhosts {
		if v := &vhosts[i]; v.LockedMillis != 0 {
			addLocked(r, v.VHost, v.LockedMillis)
			r.lockedVHosts[v.VHost] = true
		}
	}
}

func addLocked(r *round, vhost string, lockedMillis int64) {
	object, age := vhostObject(vhost), r.age(lockedMillis)
	f := &Finding{Code: VHostLocked, Severity: Warning, Object: object, Label: "locked", Since: time.UnixMilli(lockedMillis)}
	r.add(f, func(d *Description) {
		d.summarize("%s has been locked for %s", object, phrase.Duration(age))
		d.Impact = "its clients are refused, and its jobs, schedules and feeds wait"
		d.suggest("if this is the copy that clients should use, run", &Command{Name: "vhost unlock", Args: []string{vhost}})
		d.advise("if the virtual host has moved to another cluster, delete this copy")
	})
}

// isExplainedByLock reports whether a finding says that work waits in a locked virtual host. Its
// advice, such as starting a consumer, could not be followed.
func (r *round) isExplainedByLock(f *Finding) bool {
	if !r.lockedVHosts[f.VHost] {
		return false
	}
	harm := entries[f.Code].harm
	return harm == harmStall || harm == harmDelay
}
