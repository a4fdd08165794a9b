// Package issuer is a token issuer that signs whatever a test asks for, including tokens that a
// real provider would never issue. Tests of the sign-on flows use the real provider in
// testing/servers.
//
// An Issuer serves on loopback until its test ends. It has one lock, which is a leaf. The package
// imports no other package of this module, so the tests of any package can use it.
package issuer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Audience is the audience of a token, unless the test gives another.
const Audience = "triagemq"

// Claims are the claims of a token. A nil value removes a default claim.
type Claims map[string]any

// Issuer publishes one key through OpenID Connect discovery. It is safe for concurrent use.
type Issuer struct {
	URL string
	t   testing.TB

	mu      sync.Mutex // guards the fields below
	key     jose.JSONWebKey
	down    bool
	fetches int
}

// Start starts an Issuer.
func Start(t testing.TB) *Issuer {
	i := &Issuer{t: t, key: NewKey(t)}
	server := httptest.NewServer(i)
	t.Cleanup(server.Close)
	i.URL = server.URL
	return i
}

// NewKey returns a private key with a random ID.
func NewKey(t testing.TB) jose.JSONWebKey {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return jose.JSONWebKey{Key: key, KeyID: rand.Text(), Algorithm: string(jose.ES256)}
}

// ServeHTTP implements http.Handler.
func (i *Issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	key, down := i.key, i.down
	if r.URL.Path == "/keys" {
		i.fetches++
	}
	i.mu.Unlock()
	var body any
	switch {
	case down:
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/keys":
		body = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}}
	default:
		body = map[string]string{"issuer": "http://" + r.Host, "jwks_uri": "http://" + r.Host + "/keys"}
	}
	_ = json.NewEncoder(w).Encode(body) // The client may have left.
}

// Key returns the private key that the Issuer publishes.
func (i *Issuer) Key() jose.JSONWebKey {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.key
}

// Rotate replaces the key.
func (i *Issuer) Rotate() {
	key := NewKey(i.t)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.key = key
}

// SetDown decides whether all requests fail.
func (i *Issuer) SetDown(down bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.down = down
}

// Fetches returns the number of requests for the key.
func (i *Issuer) Fetches() int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.fetches
}

// Token returns a token for the subject mailer that is valid for an hour, unless claims says
// otherwise.
func (i *Issuer) Token(claims Claims) string { return i.TokenWith(i.Key(), claims) }

// TokenWith is like Token, but signs with any key.
func (i *Issuer) TokenWith(key jose.JSONWebKey, claims Claims) string {
	all := map[string]any{"iss": i.URL, "aud": Audience, "sub": "mailer", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, claims)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(key.Algorithm), Key: key}, nil)
	if err != nil {
		i.t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(all).Serialize()
	if err != nil {
		i.t.Fatal(err)
	}
	return token
}
