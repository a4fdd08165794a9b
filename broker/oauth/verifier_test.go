package oauth

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/testing/issuer"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func configFor(url string) Config {
	c := Default()
	c.Issuer, c.Audience = url, issuer.Audience
	return c
}

// start runs a Verifier until the test ends.
func start(t *testing.T, dir string, configs ...Config) *Verifier {
	t.Helper()
	v, err := Open(configs, dir, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { v.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	return v
}

func mustVerify(t *testing.T, v *Verifier, encoded string) *Token {
	t.Helper()
	token, err := v.Verify(t.Context(), encoded)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// wantError checks that err contains a text, or that it is nil if the text is empty.
func wantError(t *testing.T, what string, err error, text string) {
	t.Helper()
	switch {
	case text == "" && err != nil:
		t.Errorf("%s: error = %v, want nil", what, err)
	case text != "" && !strings.Contains(fmt.Sprint(err), text):
		t.Errorf("%s: error = %v, want one that contains %q", what, err, text)
	}
}

func TestInvalidTokensAreRefused(t *testing.T) {
	ours, second, foreign := issuer.Start(t), issuer.Start(t), issuer.Start(t)
	secondConfig := configFor(second.URL)
	secondConfig.UserPrefix = "second:"
	v := start(t, "", configFor(ours.URL), secondConfig)
	mustVerify(t, v, ours.Token(nil))
	mustVerify(t, v, second.Token(nil))

	parts := strings.Split(ours.Token(nil), ".")
	unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + parts[1] + "."
	otherClaims := strings.Split(ours.Token(issuer.Claims{"sub": "admin"}), ".")[1]
	public, err := x509.MarshalPKIXPublicKey(ours.Key().Key.(*ecdsa.PrivateKey).Public())
	if err != nil {
		t.Fatal(err)
	}
	symmetric := jose.JSONWebKey{Key: public, KeyID: ours.Key().KeyID, Algorithm: string(jose.HS256)}
	forged := issuer.NewKey(t)
	forged.KeyID = ours.Key().KeyID
	renamed, unnamed := ours.Key(), ours.Key()
	renamed.KeyID, unnamed.KeyID = "other", ""
	mustVerify(t, v, ours.TokenWith(unnamed, nil))
	in := func(d time.Duration) int64 { return time.Now().Add(d).Unix() }
	for name, c := range map[string]struct{ token, want string }{
		"no signature":          {unsigned, "not signed with RSA"},
		"an empty signature":    {parts[0] + "." + parts[1] + ".", "signature does not match"},
		"a symmetric algorithm": {ours.TokenWith(symmetric, nil), "not signed with RSA"},
		"changed claims":        {parts[0] + "." + otherClaims + "." + parts[2], "signature does not match"},
		"a forged key":          {ours.TokenWith(forged, nil), "signature does not match"},
		"another issuer's key":  {second.Token(issuer.Claims{"iss": ours.URL}), "signature does not match"},
		"another issuer":        {foreign.Token(nil), "is not configured"},
		"no issuer":             {ours.Token(issuer.Claims{"iss": nil}), "is not configured"},
		"another audience":      {ours.Token(issuer.Claims{"aud": []string{"web", "triagemq2"}}), "audience"},
		"no audience":           {ours.Token(issuer.Claims{"aud": nil}), "audience"},
		"expired":               {ours.Token(issuer.Claims{"exp": in(-time.Second)}), "expired at"},
		"no expiry":             {ours.Token(issuer.Claims{"exp": nil}), "no expiry"},
		"valid later":           {ours.Token(issuer.Claims{"nbf": in(30 * time.Minute)}), "not valid until"},
		"issued later":          {ours.Token(issuer.Claims{"iat": in(30 * time.Minute)}), "not valid until"},
		"no subject":            {ours.Token(issuer.Claims{"sub": nil}), "none of the claims"},
		"a long subject":        {ours.Token(issuer.Claims{"sub": strings.Repeat("a", 250)}), "too long"},
		"a line break":          {ours.Token(issuer.Claims{"sub": "a\nb"}), "control character"},
		"too large":             {ours.Token(issuer.Claims{"pad": strings.Repeat("a", 64<<10)}), "larger than"},
		"opaque":                {"an-opaque-access-token", "not a valid JSON Web Token"},
		"an expiry in words":    {ours.Token(issuer.Claims{"exp": "tomorrow"}), "not a valid JSON Web Token"},
		"another key ID":        {ours.TokenWith(renamed, nil), "signature does not match"},
	} {
		_, err := v.Verify(t.Context(), c.token)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Verify() = %v, want an error that contains %q", name, err, c.want)
			continue
		}
		for part := range strings.SplitSeq(c.token, ".") {
			if part != "" && strings.Contains(err.Error(), part) {
				t.Errorf("%s: the error %q quotes the token", name, err)
			}
		}
	}
	if foreign.Fetches() != 0 {
		t.Error("a token made the node call an issuer that is not configured")
	}
}

func TestClaims(t *testing.T) {
	i := issuer.Start(t)
	c := configFor(i.URL)
	c.UserClaims = []string{"email", "sub"}
	c.ScopeClaims = []string{"groups", "realm.roles", "https://example.com/roles"}
	c.Aliases = map[string][]string{"On call": {"triagemq.tag:monitoring", "triagemq.read:*/*"}}
	v := start(t, "", c)
	type claims = issuer.Claims
	const mailer = "oauth:mailer"
	for name, c := range map[string]struct {
		claims       issuer.Claims
		user, scopes string
	}{
		"no scopes":         {claims{"sub": "admin"}, "oauth:admin", ""},
		"scopes of others":  {claims{"scope": "openid rabbitmq.read:*/* read:*/* triagemq.login"}, mailer, ""},
		"a string":          {claims{"scope": "triagemq.write:a/b triagemq.read:a/b"}, mailer, "read:a/b write:a/b"},
		"an array":          {claims{"scope": []any{"triagemq.tag:x", 1, "triagemq.tag:x"}}, mailer, "tag:x"},
		"one invalid scope": {claims{"scope": "triagemq.raed:a/b triagemq.tag:x"}, mailer, "tag:x"},
		"a group":           {claims{"groups": []string{"On call", "sales"}}, mailer, "read:*/* tag:monitoring"},
		"a nested claim":    {claims{"realm": issuer.Claims{"roles": "triagemq.tag:x"}}, mailer, "tag:x"},
		"a name with dots":  {claims{"https://example.com/roles": "triagemq.tag:x"}, mailer, "tag:x"},
		"an unlisted claim": {claims{"roles": "triagemq.tag:x"}, mailer, ""},
		"an address":        {claims{"email": "ann@example.com"}, "oauth:ann@example.com", ""},
		"an unverified one": {claims{"email": "ann@example.com", "email_verified": false}, mailer, ""},
		"a verified one":    {claims{"email": "ann@example.com", "email_verified": true}, "oauth:ann@example.com", ""},
		"an unverified variable": {
			claims{"scope": "triagemq.read:a/{email}", "email": "b", "email_verified": "false"}, mailer, "read:a/{email}",
		},
		"a variable":         {claims{"scope": "triagemq.read:a/{team}", "team": "* b/"}, mailer, "read:a/%2A%20b%2f"},
		"a missing variable": {claims{"scope": "triagemq.read:a/{team}*"}, mailer, "read:a/{team}*"},
		"the virtual host":   {claims{"scope": "triagemq.read:*/{vhost}", "vhost": "b"}, mailer, "read:*/{vhost}"},
	} {
		token := mustVerify(t, v, i.Token(c.claims))
		if token.User != c.user {
			t.Errorf("%s: user = %q, want %q", name, token.User, c.user)
		}
		if !strings.EqualFold(token.Scopes, c.scopes) {
			t.Errorf("%s: scopes = %q, want %q", name, token.Scopes, c.scopes)
		}
	}
	for _, scope := range []string{"triagemq.raed:a/b", "triagemq.read/a/b", "triagemq.read:a/" + strings.Repeat("b", 8<<10)} {
		if _, err := v.Verify(t.Context(), i.Token(issuer.Claims{"scope": scope})); err == nil {
			t.Errorf("a token with only the scope %.30s was accepted", scope)
		}
	}
}

// The user's name may come from a claim such as email, which the issuer can give to another person.
func TestOnlyTheSameSubjectHoldsAToken(t *testing.T) {
	old := Token{Issuer: "first", Subject: "17", User: "ann", Scopes: "read:*/*", Expires: time.Unix(1, 0)}
	for name, c := range map[string]struct {
		next Token
		want bool
	}{
		"other scopes and another expiry":    {Token{Issuer: "first", Subject: "17", User: "ann"}, true},
		"another subject with the same name": {Token{Issuer: "first", Subject: "18", User: "ann"}, false},
		"the same subject with another name": {Token{Issuer: "first", Subject: "17", User: "bob"}, false},
		"another issuer":                     {Token{Issuer: "second", Subject: "17", User: "ann"}, false},
	} {
		if got := c.next.SameHolder(&old); got != c.want {
			t.Errorf("%s: SameHolder() = %v, want %v", name, got, c.want)
		}
	}
}

func TestTokensAreToldFromPasswords(t *testing.T) {
	encode := func(header string) string { return base64.RawURLEncoding.EncodeToString([]byte(header)) }
	for text, want := range map[string]bool{
		encode(`{"alg":"ES256"}`) + ".e30.c2ln\n":       true,
		encode(`{"alg":"ES256"}`) + ".e30":              false,
		encode(`{"typ":"JWT"}`) + ".e30.c2ln":           false,
		encode(`{"alg":"ES256","alg":1}`) + ".e30.c2ln": false,
		"ann.b.smith": false,
	} {
		if got := IsToken(text); got != want {
			t.Errorf("IsToken(%q) = %v, want %v", text, got, want)
		}
		if hidden := Hide(text) != text; hidden != want {
			t.Errorf("%q is hidden in the log = %v, want %v", text, hidden, want)
		}
	}
}

func TestKeyIsUsedOnlyWithItsAlgorithm(t *testing.T) {
	signer := issuer.Start(t)
	for algorithm, want := range map[string]bool{"": true, "ES256": true, "ES384": false} {
		key := signer.Key()
		key.Algorithm = algorithm
		v, _ := startScripted(t, configFor(signer.URL), key)
		_, err := v.Verify(t.Context(), signer.Token(nil))
		if accepted := err == nil; accepted != want {
			t.Errorf("with a key for %q, Verify() of an ES256 token = %v, want accepted = %v", algorithm, err, want)
		}
	}
}

func TestConnectionsMayOutliveTokens(t *testing.T) {
	i := issuer.Start(t)
	expires := time.Now().Add(time.Hour).Truncate(time.Second)
	encoded := i.Token(issuer.Claims{"exp": expires.Unix()})
	strict, grace, keep := configFor(i.URL), configFor(i.URL), configFor(i.URL)
	grace.ExpiryGrace, keep.KeepConnections = time.Minute, true
	for c, want := range map[*Config]time.Time{&strict: expires, &grace: expires.Add(time.Minute), &keep: {}} {
		if got := mustVerify(t, start(t, "", *c), encoded).Until; !got.Equal(want) {
			t.Errorf("Until = %v, want %v", got, want)
		}
	}
}

func TestRotatedKeyIsFetched(t *testing.T) {
	i := issuer.Start(t)
	v := start(t, "", configFor(i.URL))
	old := i.Token(nil)
	mustVerify(t, v, old)
	i.Rotate()
	mustVerify(t, v, i.Token(nil))
	if _, err := v.Verify(t.Context(), old); err == nil {
		t.Error("a token with the withdrawn key was accepted")
	}
}

func TestUnknownKeysCauseFewFetches(t *testing.T) {
	i := issuer.Start(t)
	v := start(t, "", configFor(i.URL))
	began := time.Now()
	var wg sync.WaitGroup
	for range 10 {
		wg.Go(func() {
			for range 30 {
				if _, err := v.Verify(t.Context(), i.TokenWith(issuer.NewKey(t), nil)); err == nil {
					t.Error("a token with an unknown key was accepted")
				}
			}
		})
	}
	wg.Wait()
	// One fetch is at the start, three are the burst, and the rest depend on this machine's speed.
	if got, most := i.Fetches(), 4+int(time.Since(began)/demandInterval); got > most {
		t.Errorf("300 unknown keys caused %d fetches, want at most %d", got, most)
	}
	mustVerify(t, v, i.Token(nil))
}

func TestDemandIsAllowedAgain(t *testing.T) {
	i, now := &Issuer{wake: make(chan struct{}, 1)}, time.Now()
	granted := func() (n int) {
		for ; i.demand(now) != nil; n++ {
			<-i.wake
			i.demanded = nil
		}
		return n
	}
	for _, c := range []struct {
		after time.Duration
		want  int
	}{{0, 3}, {9 * time.Second, 0}, {time.Second, 1}, {time.Hour, 3}} {
		now = now.Add(c.after)
		if got := granted(); got != c.want {
			t.Errorf("after %v, %d fetches were granted, want %d", c.after, got, c.want)
		}
	}
}

func TestOutageLocksNobodyOut(t *testing.T) {
	i, dir := issuer.Start(t), t.TempDir()
	token := i.Token(nil)
	i.SetDown(true)
	v := start(t, dir, configFor(i.URL))
	if _, err := v.Verify(t.Context(), token); !errors.Is(err, ErrUnavailable) {
		t.Errorf("without any key, Verify() = %v, want ErrUnavailable", err)
	}
	i.SetDown(false)
	mustVerify(t, v, token)
	if status := v.Issuers()[0].Status(); status.Error != "" {
		t.Errorf("status = %+v, want no error", status)
	}

	i.SetDown(true)
	restarted := start(t, dir, configFor(i.URL))
	if _, err := restarted.Verify(t.Context(), i.TokenWith(issuer.NewKey(t), nil)); !errors.Is(err, ErrUnavailable) {
		t.Errorf("with an unknown key, Verify() = %v, want ErrUnavailable", err)
	}
	if status := restarted.Issuers()[0].Status(); !strings.Contains(status.Error, "503") {
		t.Errorf("status = %+v, want the failed fetch", status)
	}
	forged := issuer.NewKey(t)
	forged.KeyID = i.Key().KeyID
	_, err := restarted.Verify(t.Context(), i.TokenWith(forged, nil))
	wantError(t, "Verify() with a wrong signature for a known key", err, "signature does not match")
	mustVerify(t, restarted, token)
}

func TestTokenIsNotRefusedBeforeTheFirstFetch(t *testing.T) {
	i := issuer.Start(t)
	token := i.Token(nil)
	faketime.Test(t, func(t *testing.T) {
		v, err := Open([]Config{configFor(i.URL)}, "", hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := v.Verify(t.Context(), token); !errors.Is(err, ErrUnavailable) {
			t.Errorf("Verify() = %v, want ErrUnavailable", err)
		}
	})
}

func FuzzVerify(f *testing.F) {
	i := issuer.Start(f)
	valid := i.Token(nil)
	f.Add(valid)
	f.Add("eyJhbGciOiJub25lIn0.e30.")
	v, err := Open([]Config{configFor(i.URL)}, "", hclog.NewNullLogger())
	if err != nil {
		f.Fatal(err)
	}
	key := issuer.NewKey(f)
	v.issuers[0].published = &published{Keys: []jose.JSONWebKey{key.Public()}}
	ended, cancel := context.WithCancel(f.Context())
	cancel()
	f.Fuzz(func(t *testing.T, encoded string) {
		IsToken(encoded)
		if _, err := v.Verify(ended, encoded); err == nil {
			t.Error("a token was accepted, although the key has signed none")
		}
	})
}
