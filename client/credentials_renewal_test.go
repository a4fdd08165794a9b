package client

import (
	"context"
	"math"
	"testing"
	"time"
)

func TestRenewalDelay(t *testing.T) {
	now := time.Unix(1000, 0)
	for _, c := range []struct {
		expires time.Time
		want    time.Duration
	}{
		{time.Time{}, math.MaxInt64},
		{now.Add(time.Hour), 45 * time.Minute},
		{now.Add(time.Millisecond), renewalIntervalMin},
		{now, expiredRenewalInterval},
	} {
		renewal := credentialRenewal{client: &Client{}, login: Credentials{Expires: c.expires}}
		if got := renewal.delay(now); got != c.want {
			t.Errorf("with the expiry %v, delay() = %v, want %v", c.expires, got, c.want)
		}
	}
}

// A login without a user name uses the TLS certificate.
func TestOnlyTokensGetAUserName(t *testing.T) {
	const token = "e30.eyJleHAiOjEwMDB9.c2lnbmF0dXJl" // {"exp":1000}
	for password, want := range map[string]string{"": "", "unused": "", token: tokenUser} {
		c := &Client{}
		c.conf.Credentials = func(context.Context) (Credentials, error) { return Credentials{Password: password}, nil }
		login, err := c.credentials(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if login.User != want {
			t.Errorf("with the password %q, the user is %q, want %q", password, login.User, want)
		}
	}
}
