package importer

import (
	"context"
	"net/url"
	"sync"
	"time"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/login"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
)

// tokenCheckInterval is how often a connection asks its source for the current token.
const tokenCheckInterval = time.Second

// dialWithToken logs in at one node of the target with the current token.
func (imp *importer) dialWithToken(ctx context.Context, u url.URL, vhost string) (*connection, error) {
	token, err := imp.token(ctx)
	if err != nil {
		return nil, err
	}
	imp.publisher = imp.login.Name
	u.User = url.UserPassword(imp.publisher, token.Text)
	c, err := dial(ctx, u, vhost, targetGrace)
	if err != nil {
		return nil, err
	}
	c.renewToken(ctx, imp.token, token.Text)
	return c, nil
}

// renewToken sends the broker each token that replaces the one of the login, until the connection
// is closed. If the source fails, the broker closes the connection when the token expires, and the
// next login reports the failure.
func (c *connection) renewToken(ctx context.Context, source login.Source, current string) {
	// The connection outlives an interrupt by its grace period.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var renewal sync.WaitGroup
	renewal.Go(func() {
		for ctx.Err() == nil {
			token, err := source(ctx)
			if err == nil && token.Text != current {
				current = token.Text
				_ = c.UpdateSecret(current, "refresh") // A refusal closes the connection.
			}
			sleep.For(ctx, tokenCheckInterval)
		}
	})
	c.endRenewal = func() {
		cancel()
		renewal.Wait()
	}
}
