package auth

import (
	"context"
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/testing/faketime"
)

const local, remote = "127.0.0.1:4000", "192.0.2.1:4000"

// laggingKeys is a replica that learns of the committed keys only through a barrier.
type laggingKeys struct {
	committed, applied map[string]string // user by key ID
	barriers           int
	barrierTime        time.Duration
	err                error
}

func (l *laggingKeys) AccessKey(id string) (AccessKey, bool) {
	user, ok := l.applied[id]
	return AccessKey{AccessKeyView: fsm.AccessKeyView{ID: id, User: user}}, ok
}

func (l *laggingKeys) ReadBarrier(context.Context) error {
	if l.barriers++; l.err == nil {
		l.applied = maps.Clone(l.committed)
	}
	<-time.After(l.barrierTime)
	return l.err
}

func newKeyring(t *testing.T, keys *laggingKeys, user *oneUser) (lookUp func(id, addr string, want error)) {
	logins, err := New(user, 1)
	if err != nil {
		t.Fatal(err)
	}
	k := NewKeyring(keys, logins)
	return func(id, addr string, want error) {
		t.Helper()
		if _, err := k.LookUp(t.Context(), id, addr); !errors.Is(err, want) {
			t.Errorf("LookUp(%q) from %s = %v, want %v", id, addr, err, want)
		}
	}
}

func TestKeyringFollowsChanges(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		keys := &laggingKeys{committed: map[string]string{"A": "ann"}}
		lookUp := newKeyring(t, keys, &oneUser{})
		lookUp("A", remote, nil)
		lookUp("A", remote, nil)
		if keys.barriers != 1 {
			t.Errorf("two lookups took %d barriers, want 1", keys.barriers)
		}

		// The barrier for the new key is slow, and the revocation is committed while it runs.
		keys.committed["B"], keys.barrierTime = "ann", KeyStalenessMax/2
		lookUp("B", remote, nil)
		delete(keys.committed, "A")
		<-time.After(KeyStalenessMax / 2)
		lookUp("A", remote, ErrAccess)

		// A node that is cut off must not go on accepting a key.
		keys.err = errors.New("no leader")
		<-time.After(KeyStalenessMax)
		lookUp("B", remote, keys.err)
		lookUp("B", remote, keys.err)
	})
}

func TestGuestKeys(t *testing.T) {
	user := &oneUser{Name: guest}
	setPassword := func(password string) {
		h, err := HashPassword(password, 1)
		if err != nil {
			t.Fatal(err)
		}
		user.Hash, user.Algorithm = h.Hash, h.Algorithm
	}
	lookUp := newKeyring(t, &laggingKeys{committed: map[string]string{"G": guest}}, user)
	lookUp(guest, local, ErrAccess) // The user has no password.
	setPassword(guest)
	for _, id := range []string{guest, "G"} {
		lookUp(id, local, nil)
		lookUp(id, "[::1]:4000", nil)
		lookUp(id, remote, ErrAccess)
	}
	setPassword("changed")
	lookUp(guest, local, ErrAccess)
	lookUp(guest, local, ErrAccess)
	lookUp("G", local, nil)
	setPassword(guest)
	lookUp(guest, local, nil)
	user.Name = "ann"
	lookUp(guest, local, ErrAccess)
}
