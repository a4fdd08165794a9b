package broker

import (
	"context"
	"errors"
	"time"

	"github.com/triagemq/triagemq/broker/internal/auth"
	"github.com/triagemq/triagemq/broker/oauth"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// TokenError says why a token was refused. It matches ErrAccess, and may be shown to the client.
type TokenError = auth.TokenError

// TokenIssuers returns the issuers whose tokens this node accepts.
func (n *Node) TokenIssuers() []*oauth.Issuer { return n.cfg.Tokens.Issuers() }

// IsToken reports whether this node treats a password as a token.
func (n *Node) IsToken(password string) bool {
	return len(n.TokenIssuers()) > 0 && oauth.IsToken(password)
}

// LoginToken verifies a token from a client address. It returns a *TokenError if the login is
// refused, oauth.ErrUnavailable if the token cannot be checked, or the context's error.
func (n *Node) LoginToken(ctx context.Context, encoded, remoteAddr string) (Identity, error) {
	if len(n.TokenIssuers()) == 0 {
		return Identity{}, &TokenError{Reason: "this node accepts no tokens, because it has no issuer configured"}
	}
	token, err := n.cfg.Tokens.Verify(ctx, encoded)
	switch {
	case err == nil:
		return n.LoginVerified(ctx, token, remoteAddr)
	case errors.Is(err, oauth.ErrUnavailable) || ctx.Err() != nil:
		return Identity{}, err
	}
	return Identity{}, &TokenError{Reason: err.Error()}
}

// LoginVerified is like LoginToken for a token that has already been verified.
func (n *Node) LoginVerified(ctx context.Context, token *oauth.Token, remoteAddr string) (Identity, error) {
	needed := command.KindOpenTokenSession.Level()
	if level := n.FeatureLevel(); level < needed {
		if !n.KnowsUsers() {
			return Identity{}, ErrNotAccepting // The replica may not have reached its level yet.
		}
		return Identity{}, &TokenError{Reason: feature.NotYet("a login with a token", needed, level)}
	}
	return n.auth.LoginVerified(ctx, token, remoteAddr)
}

// RenewalFor returns the command that gives a connection's session the rights of a new token.
func RenewalFor(conn uint32, who Principal) *command.RenewSession {
	return &command.RenewSession{Ref: command.Ref{Conn: conn}, Scopes: who.Scopes, LifetimeMillis: lifetimeMillis(who)}
}

// lifetimeMillis returns the time that a principal has left, or 0 if it does not expire.
func lifetimeMillis(who Principal) int64 {
	if who.UntilMillis == 0 {
		return 0
	}
	return max(who.UntilMillis-time.Now().UnixMilli(), 1)
}

// openCommand returns the command that opens a session. It is OpenTokenSession only if the session
// needs it, because older versions cannot apply that.
func openCommand(plain command.OpenSession, who Principal, shared bool) command.Command {
	plain.VHost, plain.User = who.VHost, who.User
	switch {
	case who.Scopes != "" || who.UntilMillis != 0:
		return &command.OpenTokenSession{
			OpenSession: plain, Shared: shared, Scopes: who.Scopes, LifetimeMillis: lifetimeMillis(who),
		}
	case shared:
		return &command.OpenSharedSession{Ref: plain.Ref, VHost: who.VHost, User: who.User}
	}
	return &plain
}
