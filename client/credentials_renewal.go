package client

import (
	"context"
	"math"
	"time"
)

const (
	// renewalIntervalMin is the minimum time between renewals. It is also how often a token file is
	// read, because no portable notification follows the links that Kubernetes swaps.
	renewalIntervalMin = time.Second

	// expiredRenewalInterval applies once the credentials have expired by this machine's clock.
	expiredRenewalInterval = 5 * time.Second
)

// credentialRenewal keeps the login of one connection valid. It belongs to the goroutine of the
// connection's reconnectingConn.
type credentialRenewal struct {
	client  *Client
	conn    *connection
	login   Credentials // what the broker was last sent
	failure string      // the error of the previous attempt, which is not logged again
}

// delay returns the time until the next renewal. That is three quarters of the remaining lifetime,
// so attempts become more frequent while the source fails or returns the same token.
func (r *credentialRenewal) delay(now time.Time) time.Duration {
	remaining := r.login.Expires.Sub(now)
	switch {
	case r.client.conf.TokenFile != "":
		return renewalIntervalMin
	case r.login.Expires.IsZero():
		return math.MaxInt64
	case remaining <= 0:
		return expiredRenewalInterval
	}
	return max(remaining/4*3, renewalIntervalMin)
}

// run renews the login once, and logs a new kind of failure.
func (r *credentialRenewal) run(ctx context.Context) {
	err := r.renew(ctx)
	if err == nil {
		r.failure = ""
		return
	}
	if err.Error() != r.failure && ctx.Err() == nil {
		r.client.conf.Logger.Warn("client: cannot renew the connection's credentials, retrying",
			"addr", r.conn.addr, "error", err)
	}
	r.failure = err.Error()
}

func (r *credentialRenewal) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.client.conf.DialTimeout)
	defer cancel()
	login, err := r.client.credentials(ctx)
	if err != nil {
		return err
	}
	changed := login.Password != r.login.Password
	// The secret is never sent twice. A refusal closes the connection, and after a timeout the
	// request is still on its way, for example behind publishes that an alarm has blocked.
	r.login = login
	if !changed {
		return nil
	}
	return asRefusal(r.conn.UpdateSecret(ctx, login.Password))
}
