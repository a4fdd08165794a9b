package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/testing/seeds"
)

// TestRefoundOnly keeps each virtual host of random histories. It goes on until it has both removed
// and kept an object of every kind that a new cluster can have.
func TestRefoundOnly(t *testing.T) {
	neverRemoved, neverKept := map[uint8]bool{}, map[uint8]bool{}
	for _, kind := range objectKinds {
		neverRemoved[kind.record], neverKept[kind.record] = true, true
	}
	for _, kind := range []uint8{
		record.KindOrigin, record.KindSession, record.KindChannel, record.KindConsumer, record.KindReport,
		record.KindRunningJob, record.KindSignOut, // These end with the old cluster.
		record.KindUser, record.KindAuditEntry, // These have tests of their own.
	} {
		delete(neverKept, kind)
	}
	first := seeds.First(t, 0)
	for seed := first; seed < first+2000 && len(neverRemoved)+len(neverKept) > 0; seed++ {
		s := randomStateWithEmptyVHost(t, seed)
		whole := snapshotBytes(t, s)
		for _, v := range s.VHosts() {
			only := refoundOnly(t, whole, v.Name)
			checkNothingElseRemains(t, only, v.Name)
			for kind := range checkVHostIsUnchanged(t, whole, v.Name) {
				delete(neverKept, kind)
			}
		}
		for kind := range countByKind(s) {
			delete(neverRemoved, kind)
		}
		if t.Failed() {
			t.Fatalf("the seed is %d", seed)
		}
	}
	if len(neverRemoved)+len(neverKept) > 0 {
		t.Errorf("no history has removed the records %v, or kept the records %v: extend entryGenerator", neverRemoved, neverKept)
	}
}

func randomStateWithEmptyVHost(t *testing.T, seed uint64) *State {
	g := newEntryGenerator(t, rand.NewPCG(seed, 3))
	s := New(Options{})
	s.limits = g.limits()
	for g.state = s; s.applied < 60; {
		entry, _ := g.entry()
		s.Apply(s.applied+1, entry)
	}
	s.createVHost("empty")
	return s
}

func restoredState(t *testing.T, snapshot []byte) *State {
	t.Helper()
	s, err := Restore(Options{}, bytes.NewReader(snapshot))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// refoundOnly restores a snapshot, calls RefoundOnly, and checks the invariants and a snapshot of
// the result.
func refoundOnly(t *testing.T, snapshot []byte, vhost string) *State {
	t.Helper()
	s := restoredState(t, snapshot)
	s.RefoundOnly(s.applied+1, vhost)
	if err := s.Check(); err != nil {
		t.Errorf("after keeping %s: %v", vhost, err)
	}
	checkRefounded(t, s)
	if v, _ := s.VHost(vhost); v.LockedMillis == 0 || s.FeatureLevel() < feature.Level6 {
		t.Errorf("%s is not locked, or the feature level is only %d", vhost, s.FeatureLevel())
	}
	return s
}

// checkNothingElseRemains deletes the only virtual host. Any object that is then left must be one
// that RefoundOnly keeps on purpose.
func checkNothingElseRemains(t *testing.T, s *State, vhost string) {
	t.Helper()
	if len(s.deletedTopics) > 0 {
		t.Errorf("after keeping %s, deleted topics are remembered", vhost)
	}
	if outside := s.usersOutside(s.vhosts[vhost]); len(outside) > 0 {
		t.Errorf("after keeping %s, the users %v remain", vhost, outside)
	}
	s.Acts(0, func(a *ActView) bool {
		if a.VHost != vhost {
			t.Errorf("after keeping %s, the audit entry %+v remains", vhost, a)
		}
		return true
	})
	deleteAtOnce(s, vhost)
	for kind, count := range countByKind(s) {
		if !slices.Contains([]uint8{record.KindOrigin, record.KindUser, record.KindAuditEntry}, kind) {
			t.Errorf("after keeping %s, %d other objects with the record %d remain", vhost, count, kind)
		}
	}
	if stats := s.Stats(); stats.Messages > 0 || s.store.KeyIndexes() > 0 || len(s.Streams()) > 0 {
		t.Errorf("after keeping %s, other messages, keys or streams remain: %+v", vhost, stats)
	}
}

func deleteAtOnce(s *State, vhost string) {
	s.beginRefounding(s.applied + 1)
	s.deleteVHost(&command.DeleteVHost{Name: vhost})
	s.leaveOldCluster()
	s.endRefounding()
}

// checkVHostIsUnchanged compares a virtual host after RefoundOnly and after Refound, and returns
// the kinds of its objects. It first ends all sessions, because the IDs of the dead letters that
// this creates depend on the other virtual hosts.
func checkVHostIsUnchanged(t *testing.T, whole []byte, vhost string) (kinds map[uint8]bool) {
	t.Helper()
	s := restoredState(t, whole)
	s.beginRefounding(s.applied + 1)
	s.parameters.Delete(&command.DeleteParameter{Name: LevelHoldParameter})
	s.raiseLevel(feature.Level6)
	s.lockVHost(s.vhosts[vhost])
	s.leaveOldCluster()
	s.endRefounding()
	only := refoundOnly(t, snapshotBytes(t, s), vhost)
	s.Refound(s.applied + 1)

	if got, want := messagesOfVHost(only, vhost), messagesOfVHost(s, vhost); !slices.Equal(got, want) {
		t.Errorf("%s has the messages\n%v\nwant\n%v", vhost, got, want)
	}
	got, want := encodedObjects(only), encodedObjects(s)
	deleteAtOnce(s, vhost)
	others := encodedObjects(s)
	kinds = map[uint8]bool{}
	for encoded := range want {
		if others[encoded] || isQueueOutside(vhost, encoded) || lacksUserOf(only, encoded) {
			continue
		}
		kinds[encoded[0]] = true
		if !got[encoded] {
			t.Errorf("%s has lost or changed the object %q", vhost, encoded)
		}
	}
	return kinds
}

// isQueueOutside reports whether an encoded object is a queue or a stream of another virtual host.
// Its record can differ after deleteAtOnce, because every refounding cancels compaction passes.
func isQueueOutside(vhost, encoded string) bool {
	if encoded[0] != record.KindQueue {
		return false
	}
	r := record.Reader{Rest: []byte(encoded[1:])}
	r.Uint(exactIntegerEnd)
	return r.Text() != vhost
}

// lacksUserOf reports whether a state lacks the user of an encoded topic permission or access key.
func lacksUserOf(s *State, encoded string) bool {
	if encoded[0] != record.KindTopicPermission && encoded[0] != record.KindAccessKey {
		return false
	}
	r := record.Reader{Rest: []byte(encoded[1:])}
	r.Uint(exactIntegerEnd)
	if encoded[0] == record.KindAccessKey {
		_, _ = r.Text(), r.Text() // the ID and the secret
	}
	return s.users.Named(r.Text()) == nil
}

func encodedObjects(s *State) map[string]bool {
	all := map[string]bool{}
	for _, o := range s.everyObject(new(s.collectObjects())) {
		all[string(o.Encode(nil))] = true
	}
	return all
}

func messagesOfVHost(s *State, vhost string) (all []string) {
	for _, serial := range slices.Sorted(maps.Keys(s.generations)) {
		gen := s.generations[serial]
		if gen.vhost != s.vhosts[vhost] {
			continue
		}
		for e := range eachEntry(gen) {
			info := s.store.Info(e)
			content := s.content(info)
			info.Message = 0 // Slots differ between replicas.
			all = append(all, fmt.Sprintf("%+v %q", info, content))
		}
	}
	return all
}

// newTwoTenantDriver has the virtual hosts "shop" and "other" besides "/", and users of all sorts.
func newTwoTenantDriver(t *testing.T, level uint32) *driver {
	d := newDriverAt(t, level)
	d.apply(&command.InitUsers{Name: "root"}, &command.PutVHost{Name: "shop"}, &command.PutVHost{Name: "other"})
	for name, tags := range map[string][]string{"seller": nil, "both": {"monitoring"}, "stranger": nil, "watcher": {"monitoring"}} {
		d.apply(&command.PutUser{Name: name, Hash: "hash of " + name, Tags: tags})
	}
	for _, p := range [][2]string{{"shop", "seller"}, {"shop", "both"}, {"other", "both"}, {"other", "stranger"}} {
		d.apply(&command.PutPermission{VHost: p[0], User: p[1], Read: ".*"})
		d.apply(&command.CreateAccessKey{VHost: p[0], User: p[1], ID: p[0] + p[1], Secret: "secret in " + p[0]})
	}
	return d
}

func TestRefoundOnlySelectsUsers(t *testing.T) {
	whole := snapshotBytes(t, newTwoTenantDriver(t, feature.Level6).state)
	for vhost, want := range map[string]string{
		"shop": "both root seller; shop:both shop:seller", "/": "root; /:root",
	} {
		s := refoundOnly(t, whole, vhost)
		var got string
		for _, u := range s.Users() {
			got += " " + u.Name
		}
		got += ";"
		for _, p := range s.Permissions() {
			got += " " + p.VHost + ":" + p.User
		}
		if got[1:] != want {
			t.Errorf("after keeping %s, the users and permissions are %q, want %q", vhost, got[1:], want)
		}
		for _, text := range []string{"other", "stranger", "watcher"} {
			if bytes.Contains(snapshotBytes(t, s), []byte(text)) {
				t.Errorf("after keeping %s, the snapshot contains %q", vhost, text)
			}
		}
	}
}

func TestRefoundOnlyKeepsTheJobHeadersOff(t *testing.T) {
	d := newTwoTenantDriver(t, feature.Level5)
	d.apply(&command.PutParameter{VHost: "shop", Component: JobHeadersComponent, Name: JobHeadersParameter, Value: []byte("false")})
	for vhost, want := range map[string]uint32{"shop": feature.PlainHeaders, "/": feature.Level6} {
		if got := refoundOnly(t, snapshotBytes(t, d.state), vhost).FeatureLevel(); got != want {
			t.Errorf("after keeping %s, the feature level is %d, want %d", vhost, got, want)
		}
	}
}

func TestRefoundOnlyWithoutUsersIsNotOpenToAnyone(t *testing.T) {
	d := newTwoTenantDriver(t, feature.Level6)
	d.apply(&command.DeleteUser{Name: "root"})
	s := refoundOnly(t, snapshotBytes(t, d.state), "/")
	if len(s.Users()) != 0 || !s.UsersInitialised() {
		t.Errorf("the users are %v, and UsersInitialised() = %v; want none and true", s.Users(), s.UsersInitialised())
	}
}

func TestRefoundOnlySelectsAuditEntries(t *testing.T) {
	d := newTwoTenantDriver(t, feature.Level6)
	for i, a := range []command.NoteAct{
		{VHost: "shop", User: "seller", Path: "change"},
		{VHost: "shop", User: "seller", Path: "refusal", Refused: 403},
		{VHost: "shop", User: "token", Path: "token"},
		{VHost: "shop", User: "token", Refused: 403},
		{VHost: "shop", User: "stranger"},
		{VHost: "other", User: "both"},
		{User: "root"},
	} {
		a.ID = uint64(i + 1)
		d.apply(&command.Audit{NoteAct: a})
	}
	var kept []string
	refoundOnly(t, snapshotBytes(t, d.state), "shop").Acts(0, func(a *ActView) bool {
		kept = append(kept, a.Path)
		return true
	})
	if want := []string{"token", "refusal", "change"}; !slices.Equal(kept, want) {
		t.Errorf("the audit log has %q, want %q", kept, want)
	}
}

func TestRefoundOnlyDropsGlobalParametersAndRaisesAHeldLevel(t *testing.T) {
	d := newTwoTenantDriver(t, feature.Level5)
	for _, name := range []string{LevelHoldParameter, "cluster_name", LoadedMarkerPrefix + "0f"} {
		d.apply(&command.PutParameter{Name: name, Value: []byte("5")})
	}
	got := refoundOnly(t, snapshotBytes(t, d.state), "shop").GlobalParameters()
	if len(got) != 1 || got[0].Name != LoadedMarkerPrefix+"0f" {
		t.Errorf("the global parameters are %+v, want only the marker", got)
	}
}
