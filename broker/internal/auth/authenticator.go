package auth

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/triagemq/triagemq/broker/oauth"
	"github.com/triagemq/triagemq/fsm"
)

// guest is the default user of RabbitMQ and its clients. Its password is public, so it may log in
// only from a loopback address.
const guest = "guest"

// catchUpTimeout is how long a login waits for the local replica to catch up before it is decided.
const catchUpTimeout = 1 * time.Second

// ErrAccess is returned for every failed login, whatever the reason.
var ErrAccess = errors.New("login refused")

// Identity describes an authenticated user.
type Identity struct {
	User  string
	Tags  []string     // such as management, monitoring, policymaker and administrator
	Token *oauth.Token // nil unless the user has logged in with a token
}

// Principal returns the principal as which the user acts in a virtual host.
func (i *Identity) Principal(vhost string) fsm.Principal {
	who := fsm.Principal{VHost: vhost, User: i.User}
	if i.Token != nil {
		who.Scopes = i.Token.Scopes
		if !i.Token.Until.IsZero() {
			who.UntilMillis = i.Token.Until.UnixMilli()
		}
	}
	return who
}

// IsStored reports whether the user has the rights of a stored user, and not those of a token.
func (i *Identity) IsStored() bool { return i.Token == nil || i.Token.Scopes == "" }

// Directory looks up users in the local replica of the state.
type Directory interface {
	// User returns the user with the given name.
	User(name string) (user fsm.UserView, ok bool)
	// CatchUp waits until the replica includes everything that was committed before the call, or
	// until ctx ends.
	CatchUp(ctx context.Context)
}

// Authenticator checks logins. It is safe for concurrent use.
type Authenticator struct {
	users    Directory
	verifier *verifier
}

// New returns an Authenticator for the users in a directory. iterations is the PBKDF2 cost of a
// failed login by an unknown user, and should match the cost of real hashes.
func New(users Directory, iterations int) (*Authenticator, error) {
	v, err := newVerifier(iterations)
	if err != nil {
		return nil, err
	}
	return &Authenticator{users: users, verifier: v}, nil
}

// Login checks a user name and password from a client address such as "127.0.0.1:51324". It returns
// ErrAccess if the login is refused, or the context's error.
//
// A correct password is cached until the user's hash changes, so only a user's first login on a
// node pays for the slow hash. Any other login first lets the replica catch up, so that a new user
// or password is not refused because of stale data.
func (a *Authenticator) Login(ctx context.Context, user, password, remoteAddr string) (Identity, error) {
	if password == "" || IsRemoteGuest(user, remoteAddr) {
		return Identity{}, ErrAccess
	}
	if identity, cached := a.LoginCached(user, password, remoteAddr); cached {
		return identity, nil
	}
	a.catchUp(ctx)
	record, known := a.users.User(user)
	record.Name = user                         // Unknown users must differ from each other as known ones do.
	from, _ := netip.ParseAddrPort(remoteAddr) // It is zero for a client without an IP address.
	ok, err := a.verifier.verify(ctx, record, known, password, from.Addr())
	switch {
	case err != nil:
		return Identity{}, err
	case !ok:
		return Identity{}, ErrAccess
	}
	return Identity{User: user, Tags: record.Tags}, nil
}

// LoginCached is like Login, but accepts only a password that has been verified before. It does not
// wait for the replica to catch up, and computes no slow hash.
func (a *Authenticator) LoginCached(user, password, remoteAddr string) (identity Identity, ok bool) {
	record, known := a.users.User(user)
	if !known || IsRemoteGuest(user, remoteAddr) || !a.verifier.isCached(&record, password) {
		return Identity{}, false
	}
	return Identity{User: user, Tags: record.Tags}, true
}

// LoginExternal logs in a user whom the caller has authenticated without a password, for example by
// a client certificate. It returns ErrAccess if the user does not exist or is a remote guest.
func (a *Authenticator) LoginExternal(ctx context.Context, user, remoteAddr string) (Identity, error) {
	if IsRemoteGuest(user, remoteAddr) {
		return Identity{}, ErrAccess
	}
	record, known := a.users.User(user)
	if !known {
		a.catchUp(ctx)
		if record, known = a.users.User(user); !known {
			return Identity{}, ErrAccess
		}
	}
	return Identity{User: user, Tags: record.Tags}, nil
}

// catchUp waits for the replica for at most catchUpTimeout. Without a leader, the login is then
// decided by the replica as it is.
func (a *Authenticator) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	a.users.CatchUp(ctx)
}

// IsRemoteGuest reports whether a login is refused because of its address, whatever its password.
func IsRemoteGuest(user, remoteAddr string) bool {
	return user == guest && !isLoopback(remoteAddr)
}

func isLoopback(remoteAddr string) bool {
	a, err := netip.ParseAddrPort(remoteAddr)
	return err == nil && a.Addr().Unmap().IsLoopback()
}
