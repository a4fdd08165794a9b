package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/audit"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// ActView describes an entry of the audit log. Exported names call such an entry an "act".
type ActView = audit.View

var auditKind = objectKind{
	record: record.KindAuditEntry, level: feature.Level3,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.audit.Objects() },
	restore:   func(r *restorer) { r.s.audit.Restore(&r.Reader) },
	check:     func(k *checker) { k.s.audit.Check(&k.Checker) },
	dropVHost: notInAVHost,
	keepOnly:  keepSelectedAuditEntries,
	refound:   keptAsTheyAre,
	cost:      limitedOtherwise,
}

// keepSelectedAuditEntries keeps the entries about the virtual host that no outsider has caused. A
// user who is not stored had a token, and counts as an outsider if the request was refused.
func keepSelectedAuditEntries(s *State, ex *extraction) {
	s.audit.KeepOnly(func(a *command.NoteAct) bool {
		if a.VHost != ex.vhost.name || ex.otherUsers[a.User] {
			return false
		}
		return a.Refused == 0 || s.users.Named(a.User) != nil
	})
}

func auditOf(s *State) *audit.Log { return &s.audit }

// Acts calls f for the entries of the audit log, newest first, until f returns false. If before is
// not 0, only entries with a lower serial are visited.
func (s *State) Acts(before uint64, f func(a *ActView) bool) { s.audit.Each(before, f) }
