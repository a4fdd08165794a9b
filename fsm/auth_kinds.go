package fsm

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

var userKind = objectKind{
	record: record.KindUser, level: 1, inOutline: true,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.users.UserObjects() },
	restore:   func(r *restorer) { r.s.users.RestoreUser(&r.Reader) },
	check:     (*checker).checkUsers,
	dropVHost: notInAVHost,
	keepOnly:  keepSelectedUsers,
	refound:   keptAsTheyAre,
	cost:      limitedOtherwise,
}

var permissionKind = objectKind{
	record: record.KindPermission, level: 1, inOutline: true,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.users.PermissionObjects() },
	restore:   func(r *restorer) { r.s.users.RestorePermission(&r.Reader) },
	check:     checkedWithAnother,
	dropVHost: func(s *State, v *vhost) { s.users.DropVHost(v.name) },
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      limitedOtherwise,
}

var topicPermissionKind = objectKind{
	record: record.KindTopicPermission, level: 1, inOutline: true,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.users.TopicPermissionObjects() },
	restore:   func(r *restorer) { r.s.users.RestoreTopicPermission(&r.Reader) },
	check:     checkedWithAnother,
	dropVHost: droppedWithAnother,
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      limitedOtherwise,
}

var signOutKind = objectKind{
	record: record.KindSignOut, level: feature.Level4,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.users.SignOutObjects() },
	restore:   func(r *restorer) { r.s.users.RestoreSignOut(&r.Reader) },
	check:     func(k *checker) { k.s.users.CheckSignOuts(&k.Checker) },
	dropVHost: notInAVHost,
	keepOnly:  dropSignOuts,
	refound:   keptAsTheyAre,
	cost:      limitedOtherwise,
}

var accessKeyKind = objectKind{
	record: record.KindAccessKey, level: feature.Level4,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.users.AccessKeyObjects() },
	restore:   func(r *restorer) { r.s.users.RestoreAccessKey(&r.Reader) },
	check:     checkedWithAnother,
	dropVHost: droppedWithAnother,
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      limitedOtherwise,
}

func usersOf(s *State) *auth.Directory { return &s.users }

// checkUsers verifies the users and permissions, and their links to sessions.
func (k *checker) checkUsers() {
	open := make(map[*auth.User]int)
	channels := make(map[*auth.User]int)
	for _, ses := range k.all.sessions {
		if !k.s.users.IsCurrent(&ses.Rights) {
			k.Failf("session %d has different permissions from its user", ses.serial)
		}
		open[ses.Account] += ses.connections()
		channels[ses.Account] += len(ses.channels)
	}
	k.s.users.Check(&k.Checker, open, channels)
}

// usersOutside returns the names of the users who have no reason to follow a virtual host to a
// cluster of its own. Administrators follow, because nobody could manage that cluster otherwise.
func (s *State) usersOutside(v *vhost) map[string]bool {
	outside := map[string]bool{}
	for _, u := range s.users.Users() {
		_, hasPermission := s.users.Permission(v.name, u.Name)
		if !hasPermission && !s.users.StoredUser(v.name, u.Name).HasTag("administrator") {
			outside[u.Name] = true
		}
	}
	return outside
}

// keepSelectedUsers leaves the directory initialized even if no user remains. Otherwise everything
// would be allowed, and the first leader would create the default user.
func keepSelectedUsers(s *State, ex *extraction) {
	for _, name := range slices.Sorted(maps.Keys(ex.otherUsers)) {
		s.users.DeleteUser(&command.DeleteUser{Name: name})
	}
}

// dropSignOuts removes all ended browser sessions. No session of the old cluster is valid anyway,
// because the key that signs them is a global parameter.
func dropSignOuts(s *State, _ *extraction) { s.users.ForgetSignOuts() }
