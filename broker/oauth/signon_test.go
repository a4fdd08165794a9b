package oauth

import (
	"errors"
	"net/url"
	"testing"
	"testing/synctest"

	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/testing/issuer"
)

const authorizationEndpoint, tokenEndpoint = "authorization_endpoint", "token_endpoint"

func signOnConfig(url string) Config {
	c := configFor(url)
	c.ClientID = "ui"
	return c
}

func TestSignOnAsksForTheConfiguredScopes(t *testing.T) {
	for want, configured := range map[string][]string{
		"openid profile email offline_access": nil,
		"openid groups":                       {"openid", "groups"},
	} {
		faketime.Test(t, func(t *testing.T) {
			c := signOnConfig(scriptedURL)
			c.LoginScopes = configured
			v, _ := startScripted(t, c, issuer.NewKey(t), authorizationEndpoint, tokenEndpoint)
			address, err := v.Issuers()[0].AuthorizationURL(t.Context(), Attempt{}, "")
			if err != nil {
				t.Fatal(err)
			}
			page, err := url.Parse(address)
			if err != nil {
				t.Fatal(err)
			}
			if got := page.Query().Get("scope"); got != want {
				t.Errorf("scope = %q, want %q", got, want)
			}
		})
	}
}

func TestSignOnNeedsBothEndpoints(t *testing.T) {
	for _, only := range []string{authorizationEndpoint, tokenEndpoint} {
		faketime.Test(t, func(t *testing.T) {
			v, _ := startScripted(t, signOnConfig(scriptedURL), issuer.NewKey(t), only)
			_, err := v.Issuers()[0].AuthorizationURL(t.Context(), Attempt{}, "")
			wantError(t, "only "+only, err, "does not offer the authorization code flow")
		})
	}
}

func TestSignOnDuringAnOutage(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := signOnConfig(scriptedURL)
		v, script := startScripted(t, c, issuer.NewKey(t), authorizationEndpoint, tokenEndpoint)
		synctest.Wait()
		script.metadata.Store("")
		script.keys.Store("")
		if _, err := v.Issuers()[0].AuthorizationURL(t.Context(), Attempt{}, ""); !errors.Is(err, ErrUnreachable) {
			t.Errorf("AuthorizationURL() = %v, want ErrUnreachable", err)
		}
		restarted := script.start(t, c)
		if _, err := restarted.Issuers()[0].Exchange(t.Context(), Attempt{}, "code"); !errors.Is(err, ErrUnreachable) {
			t.Errorf("Exchange() on a node without the metadata = %v, want ErrUnreachable", err)
		}
	})
}

func TestIDTokenBelongsToTheSignOn(t *testing.T) {
	signer := issuer.Start(t)
	v, script := startScripted(t, signOnConfig(signer.URL), signer.Key(), authorizationEndpoint, tokenEndpoint)
	for name, c := range map[string]struct {
		party, nonce any
		isRefresh    bool
		want         string
	}{
		"no authorized party":            {nonce: "n"},
		"this client":                    {party: "ui", nonce: "n"},
		"another client":                 {party: "other", nonce: "n", want: "another client"},
		"another nonce":                  {nonce: "other", want: "another sign-in"},
		"no nonce":                       {want: "another sign-in"},
		"a refresh without a nonce":      {isRefresh: true},
		"a refresh with the first nonce": {isRefresh: true, nonce: "n"},
	} {
		id := signer.Token(issuer.Claims{"aud": "ui", "azp": c.party, "nonce": c.nonce})
		script.tokens.Store(encodeJSON(t, map[string]string{"access_token": "opaque", "id_token": id}))
		var err error
		if c.isRefresh {
			_, err = v.Issuers()[0].Refresh(t.Context(), "refresh token")
		} else {
			_, err = v.Issuers()[0].Exchange(t.Context(), Attempt{Nonce: "n"}, "code")
		}
		wantError(t, name, err, c.want)
	}
}
