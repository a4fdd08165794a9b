package broker

import (
	"context"
	"errors"

	"github.com/triagemq/triagemq/broker/internal/auth"
	"github.com/triagemq/triagemq/broker/refusal"
)

// Identity describes an authenticated user. It has the fields User, Tags and Token.
type Identity = auth.Identity

// PasswordHash is a password as it is stored and replicated. Its fields Hash and Algorithm have the
// format of RabbitMQ's definitions, and an empty Hash disables password logins. It is still a
// secret and must never be logged.
type PasswordHash = auth.PasswordHash

// These are the values of PasswordHash.Algorithm. New hashes use HashingPBKDF2. The others are only
// verified, because definitions imported from RabbitMQ contain them.
const (
	HashingPBKDF2 = auth.HashingPBKDF2
	HashingSHA256 = auth.HashingSHA256
	HashingSHA512 = auth.HashingSHA512
	HashingMD5    = auth.HashingMD5
)

// ErrInvalid is wrapped by errors about invalid input from an operator.
var ErrInvalid = auth.ErrInvalid

// HashPassword hashes a password with a new salt. It takes about 100 ms.
func HashPassword(password string) (PasswordHash, error) {
	return auth.HashPassword(password, auth.DefaultIterations)
}

// HashingOf infers the algorithm of a RabbitMQ password hash whose definitions do not name it.
func HashingOf(hash string) string { return auth.HashingOf(hash) }

// Login checks a user name and password from a client address such as "127.0.0.1:51324". It returns
// ErrAccess if the login is refused for any reason, or the context's error. Only a user's first
// login on a node computes the slow password hash.
//
// A password that IsToken is passed to LoginToken, and the user name is then ignored.
func (n *Node) Login(ctx context.Context, user, password, remoteAddr string) (Identity, error) {
	if n.IsToken(password) {
		return n.LoginToken(ctx, password, remoteAddr)
	}
	return n.auth.Login(ctx, user, password, remoteAddr)
}

// LoginRemembered is like Login, but accepts only a password that this node has verified before. It
// does not wait for the replica to catch up, and computes no slow hash.
func (n *Node) LoginRemembered(user, password, remoteAddr string) (who Identity, ok bool) {
	return n.auth.LoginCached(user, password, remoteAddr)
}

// LoginExternal logs in a user whom the front end has authenticated without a password, for example
// by a client certificate. It returns ErrAccess if the user does not exist or may not log in from
// that address.
func (n *Node) LoginExternal(ctx context.Context, user, remoteAddr string) (Identity, error) {
	return n.auth.LoginExternal(ctx, user, remoteAddr)
}

// LoginRefusal returns the reason for an error of Login, LoginExternal or LoginToken.
func LoginRefusal(err error, user, remoteAddr string) refusal.Reason {
	switch {
	case errors.As(err, new(*TokenError)):
		return refusal.InvalidToken
	case !errors.Is(err, ErrAccess):
		return refusal.Unavailable
	case auth.IsRemoteGuest(user, remoteAddr):
		return refusal.RemoteGuest
	}
	return refusal.WrongLogin
}
