package broker

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/oauth"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/testing/issuer"
)

// TestTokenLoginWaitsForItsLevel keeps the level low by cutting off a node whose version is
// unknown.
func TestTokenLoginWaitsForItsLevel(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3, memConfig)
		defer c.close()
		defer c.runInBackground()()
		synctest.Wait()
		n := c.nodes[0].node
		token := &oauth.Token{User: "oauth:ann", Scopes: "read:*/*"}
		_, err := n.LoginVerified(t.Context(), token, "10.0.0.1:5000")
		if !errors.Is(err, ErrNotAccepting) {
			t.Errorf("before the node knows its level, LoginVerified() = %v, want ErrNotAccepting", err)
		}

		c.nodes[2].setPartitioned(true)
		c.step.Lock()
		c.elect(0, 0)
		c.step.Unlock()
		_, accepting := n.Accepting()
		<-accepting
		_, err = n.LoginVerified(t.Context(), token, "10.0.0.1:5000")
		if !errors.Is(err, ErrAccess) || !strings.Contains(err.Error(), "feature level") {
			t.Errorf("at a low level, LoginVerified() = %v, want a refusal that names the level", err)
		}

		for i := range c.nodes {
			c.gossip(i, feature.LevelMax)
		}
		c.nodes[2].setPartitioned(false)
		settledLevel(n)
		_, err = n.LoginVerified(t.Context(), token, "10.0.0.1:5000")
		must(t, err)
		token.User = "guest" // The issuer has an empty prefix.
		if _, err := n.LoginVerified(t.Context(), token, "10.0.0.1:5000"); !errors.Is(err, ErrAccess) {
			t.Errorf("for a remote guest, LoginVerified() = %v, want ErrAccess", err)
		}
	})
}

func TestPasswordIsATokenOnlyOnANodeWithAnIssuer(t *testing.T) {
	config := oauth.Default()
	config.Issuer, config.Audience = issuer.Start(t).URL, issuer.Audience
	verifier, err := oauth.Open([]oauth.Config{config}, "", hclog.NewNullLogger())
	must(t, err)
	cfg := func(i int) Config {
		cfg := memConfig(i)
		if i == 0 {
			cfg.Tokens = verifier
		}
		return cfg
	}
	encode := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	token := encode(`{"alg":"ES256"}`) + "." + encode(`{"iss":"unknown"}`) + "." + encode("signature")
	inClusterOf(t, 2, cfg, func(t *testing.T, c *memCluster) {
		withIssuer, without := c.nodes[0].node, c.nodes[1].node
		putUser(t, withIssuer, "ann", token)
		wantReason := func(err error, want string) {
			t.Helper()
			if refusal, ok := errors.AsType[*TokenError](err); !ok || !strings.Contains(refusal.Reason, want) {
				t.Errorf("the error is %v, want a refusal of the token that contains %q", err, want)
			}
		}
		_, err := withIssuer.Login(t.Context(), "ann", token, "")
		wantReason(err, `issuer "unknown" is not configured`)
		if _, err := withIssuer.Login(t.Context(), "guest", "guest", "127.0.0.1:5000"); err != nil {
			t.Errorf("with an issuer, a login with an ordinary password = %v", err)
		}
		if _, err := without.Login(t.Context(), "ann", token, ""); err != nil {
			t.Errorf("without an issuer, a login with a password in the form of a token = %v", err)
		}
		_, err = without.LoginToken(t.Context(), token, "")
		wantReason(err, "accepts no tokens")
	})
}

func TestRenewalLastsAsLongAsItsToken(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		nowMillis := time.Now().UnixMilli()
		for name, c := range map[string]struct{ untilMillis, want int64 }{
			"never expires":       {0, 0},
			"expires in a minute": {nowMillis + 60_000, 60_000},
			"has just expired":    {nowMillis, 1},
		} {
			if got := RenewalFor(1, Principal{UntilMillis: c.untilMillis}).LifetimeMillis; got != c.want {
				t.Errorf("a token that %s gives a lifetime of %d ms, want %d", name, got, c.want)
			}
		}
	})
}
