package auth

import (
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// A web UI session is a signed token that the browser keeps. The replicated state has no record of
// the session until its user signs out. The state then remembers the session for longer than any of
// its tokens can be valid. These sessions are unrelated to the sessions of package fsm, which are
// client connections.

// SignOutKeptMillis is how long an ended browser session is remembered.
const SignOutKeptMillis = 24 * 60 * 60 * 1000

// signOutsMax limits the records for users who are not stored. Nothing else limits their number.
const signOutsMax = 10_000

// signOut is a browser session that has ended.
type signOut struct {
	kernel.DigestState
	serial     uint64
	timeMillis int64
	user       string
	session    uint64
	andEarlier bool // All of the user's sessions with lower numbers have ended too.
}

func (o *signOut) ends(user string, session uint64) bool {
	return o.user == user && (o.session == session || o.andEarlier && session < o.session)
}

// SignOut remembers that a session has ended. If the user has too many such records, they are
// replaced by one that ends all earlier sessions, so that no ended session becomes valid again.
func (d *Directory) SignOut(c *command.SignOut) *kernel.Refusal {
	if d.users[c.User] == nil && d.env.Level < feature.Level5 { // A token need not name a stored user.
		return NoUser(c.User)
	}
	if d.env.Level >= feature.Level5 {
		d.env.Work += len(d.signOuts)
	}
	d.dropSignOuts(func(o *signOut) bool { return o.timeMillis <= d.env.NowMillis-SignOutKeptMillis })
	if d.SignedOut(c.User, c.Session) {
		return nil
	}
	if d.users[c.User] == nil && len(d.signOuts) >= signOutsMax {
		return kernel.Refuse(kernel.PreconditionFailed, "%d sessions have been ended within a day, which is the limit", signOutsMax)
	}
	added := &signOut{serial: d.env.NextSerial(), timeMillis: d.env.NowMillis, user: c.User, session: c.Session}
	if count, last := d.signOutsOf(c.User); count >= *d.signOutsPerUser {
		d.dropSignOuts(func(o *signOut) bool { return o.user == c.User })
		added.session, added.andEarlier = max(c.Session, last), true
	}
	d.addSignOut(added)
	return nil
}

func (d *Directory) addSignOut(o *signOut) {
	d.signOuts = append(d.signOuts, o)
	d.env.MarkDirty(o)
}

// ForgetSignOuts removes the records of all ended sessions.
func (d *Directory) ForgetSignOuts() { d.dropSignOuts(func(*signOut) bool { return true }) }

func (d *Directory) dropSignOuts(drop func(*signOut) bool) {
	d.signOuts = slices.DeleteFunc(d.signOuts, func(o *signOut) bool {
		if !drop(o) {
			return false
		}
		d.env.MarkRemoved(o)
		return true
	})
}

// signOutsOf returns the number of a user's records, and the highest session number among them.
func (d *Directory) signOutsOf(user string) (count int, last uint64) {
	for _, o := range d.signOuts {
		if o.user == user {
			count, last = count+1, max(last, o.session)
		}
	}
	return count, last
}

// SignedOut reports whether a user's browser session has ended.
func (d *Directory) SignedOut(user string, session uint64) bool {
	return slices.ContainsFunc(d.signOuts, func(o *signOut) bool { return o.ends(user, session) })
}

// LastSignedOut returns the highest number among a user's ended browser sessions, or 0. A new
// session must have a higher number.
func (d *Directory) LastSignedOut(user string) uint64 {
	_, last := d.signOutsOf(user)
	return last
}

// Encode implements kernel.Object.
func (o *signOut) Encode(dst []byte) []byte {
	dst = record.PutInt(record.PutUint(append(dst, record.KindSignOut), o.serial), o.timeMillis)
	return append(record.PutUint(record.PutText(dst, o.user), o.session), record.Bits(o.andEarlier))
}

// RestoreSignOut reads an ended session from a snapshot.
func (d *Directory) RestoreSignOut(r *record.Reader) {
	r.Kind(record.KindSignOut)
	o := &signOut{serial: r.Serial(), timeMillis: r.Int(), user: r.Text(), session: r.Uint(math.MaxUint64)}
	o.andEarlier = r.Uint(1) == 1
	if n := len(d.signOuts); r.Err != nil || n > 0 && d.signOuts[n-1].serial >= o.serial {
		r.Fail(record.ErrReference)
		return
	}
	d.addSignOut(o)
}
