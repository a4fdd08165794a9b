package broker

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/triagemq/triagemq/broker/oauth"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/faketime"
)

// TestTokenLoginWaitsForItsLevel keeps the level low by cutting off a node whose version is
// unknown.
func TestTokenLoginWaitsForItsLevel(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3, memConfig)
		defer c.close()
		defer c.runInBackground()()
		synctest.Wait()
		c.nodes[2].setPartitioned(true)
		c.step.Lock()
		c.elect(0, 0)
		c.step.Unlock()
		n := c.nodes[0].node
		_, accepting := n.Accepting()
		<-accepting
		token := &oauth.Token{User: "oauth:ann", Scopes: "read:*/*"}
		_, err := n.LoginVerified(t.Context(), token, "10.0.0.1:5000")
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
