package broker

import (
	"context"
	"errors"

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
		if accepting, _ := n.Accepting(); !accepting {
			return Identity{}, ErrNotAccepting // The replica may not have reached its level yet.
		}
		return Identity{}, &TokenError{Reason: feature.NotYet("a login with a token", needed, level)}
	}
	return n.auth.LoginVerified(ctx, token, remoteAddr)
}
