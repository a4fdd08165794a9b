package http

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	nethttp "net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/oauth"
)

// scriptedProvider gives the answers that the real provider of testing/browser never would.
type scriptedProvider struct {
	*httptest.Server
	key ed25519.PrivateKey

	mu        sync.Mutex     // guards the fields below
	answer    map[string]any // of the token endpoint; nil for an outage
	exchanges int
}

type tokenClaims = map[string]any

// startSignOnNode returns a node that trusts a new provider.
func startSignOnNode(t *testing.T) (*Server, *scriptedProvider) {
	public, private, _ := ed25519.GenerateKey(nil)
	p := &scriptedProvider{key: private}
	p.Server = httptest.NewServer(nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		p.mu.Lock()
		defer p.mu.Unlock()
		w.Header().Set("Content-Type", "application/json")
		base := "http://" + r.Host
		switch r.URL.Path {
		case "/keys":
			const format = `{"keys": [{"kty": "OKP", "crv": "Ed25519", "x": %q}]}`
			fmt.Fprintf(w, format, base64.RawURLEncoding.EncodeToString(public))
		case "/token":
			p.exchanges++
			if p.answer == nil {
				w.WriteHeader(nethttp.StatusBadGateway)
			}
			_ = json.NewEncoder(w).Encode(p.answer)
		default:
			_ = json.NewEncoder(w).Encode(oauth.Metadata{
				Issuer: base, KeysURL: base + "/keys",
				AuthorizationEndpoint: base + "/auth", TokenEndpoint: base + "/token",
			})
		}
	}))
	t.Cleanup(p.Close)
	issuer := oauth.Default()
	issuer.Issuer, issuer.Audience, issuer.ClientID = p.URL, "mq", "ui"
	issuer.UserClaims, issuer.ScopeClaims = []string{"email", "sub"}, []string{"groups"}
	issuer.Aliases = map[string][]string{"ops": {"mq.tag:monitoring"}, "admins": {"mq.tag:administrator"}}
	verifier, err := oauth.Open([]oauth.Config{issuer}, "", hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { verifier.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	s, _ := startNode(t, func(c *broker.Config) { c.Tokens = verifier })
	return s, p
}

// issue returns a token for ann that is valid for ten minutes, unless the claims say otherwise.
func (p *scriptedProvider) issue(claims tokenClaims) string {
	all := tokenClaims{"iss": p.URL, "sub": "ann", "aud": "mq", "exp": time.Now().Add(10 * time.Minute).Unix()}
	maps.Copy(all, claims)
	payload, _ := json.Marshal(all)
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(payload)
	return signed + "." + encode(ed25519.Sign(p.key, []byte(signed)))
}

func (p *scriptedProvider) answerWith(answer map[string]any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answer = answer
}

// start starts a sign-on, and returns the parameters for the provider.
func (p *scriptedProvider) start(t *testing.T, browser *testClient) url.Values {
	t.Helper()
	w := browser.call("POST", "sign-on", fmt.Sprintf(`{"issuer": %q, "path": "/"}`, p.URL))
	var reply struct{ URL string }
	_ = json.Unmarshal(w.Body.Bytes(), &reply)
	address, found := strings.CutPrefix(reply.URL, p.URL+"/auth?")
	if !found {
		t.Fatalf("POST sign-on = %d %s, want the provider's page", w.Code, w.Body)
	}
	query, _ := url.ParseQuery(address)
	return query
}

func answerTo(query url.Values) string {
	return fmt.Sprintf(`{"state": %q, "code": "c"}`, query.Get("state"))
}

func TestSignOnChecksTokens(t *testing.T) {
	s, p := startSignOnNode(t)
	ops := []string{"ops"}
	for i, c := range []struct {
		access, id tokenClaims // nil for an opaque access token, or for no ID token
		status     int
		want       string
	}{
		{tokenClaims{"groups": ops}, nil, 200, `"tags":["monitoring"]`},
		{nil, tokenClaims{"groups": ops}, 200, `"tags":["monitoring"]`},
		{tokenClaims{}, tokenClaims{"groups": ops, "email": "a@example.com"}, 200, `"name":"oauth:ann"`},
		{tokenClaims{"groups": ops}, tokenClaims{"groups": []string{"admins"}}, 200, `"tags":["monitoring"]`},
		{tokenClaims{"groups": ops, "aud": "other"}, tokenClaims{}, 401, "no access to the web UI"},
		{tokenClaims{"scope": "mq.read:*/*"}, nil, 401, "no management tag"},
		{tokenClaims{"groups": ops}, tokenClaims{"nonce": "other"}, 401, "another sign-in"},
		{tokenClaims{"groups": ops}, tokenClaims{"aud": "other"}, 401, "ID token is invalid"},
		{tokenClaims{"groups": ops}, tokenClaims{"azp": "other"}, 401, "another client"},
		{nil, nil, 401, "no ID token"},
	} {
		browser := newTestClient(s)
		browser.from = fmt.Sprintf("192.0.2.%d:5", i)
		query := p.start(t, browser)
		answer := map[string]any{"access_token": "opaque"}
		if c.access != nil {
			answer["access_token"] = p.issue(c.access)
		}
		if c.id != nil {
			id := tokenClaims{"aud": "ui", "nonce": query.Get("nonce")}
			maps.Copy(id, c.id)
			answer["id_token"] = p.issue(id)
		}
		p.answerWith(answer)
		browser.want(t, "POST", "sign-on/finish", answerTo(query), c.status, c.want)
		browser.want(t, "GET", "whoami", "", c.status, "")
	}
}

func TestSignOnStateIsBoundToBrowser(t *testing.T) {
	s, p := startSignOnNode(t)
	p.answerWith(map[string]any{"access_token": p.issue(tokenClaims{"groups": "ops"})})
	ann, other := newTestClient(s), newTestClient(s)
	query := p.start(t, ann)
	const refused = "was not started in this browser"
	other.want(t, "POST", "sign-on/finish", answerTo(query), 401, refused)
	p.start(t, other)
	other.want(t, "POST", "sign-on/finish", answerTo(query), 401, refused)
	ann.want(t, "POST", "sign-on/finish", strings.Replace(answerTo(query), ".", ".A", 1), 401, refused)
	ann.want(t, "POST", "sign-on/finish", `{"code": "c"}`, 401, refused)
	mixedUp := strings.Replace(answerTo(query), "}", `, "iss": "https://other.example"}`, 1)
	ann.want(t, "POST", "sign-on/finish", mixedUp, 401, "another provider")
	p.mu.Lock()
	if p.exchanges != 0 {
		t.Errorf("the provider saw %d exchanges, want none", p.exchanges)
	}
	p.mu.Unlock()

	key := s.sessionKey()
	browserID := ann.cookies[key.cookieName()+"_sign_on"].Value
	if _, _, valid := key.openAttempt(browserID, query.Get("state"), time.Now().Add(signOnTTL)); valid {
		t.Error("an expired state is valid")
	}
	p.start(t, ann) // in a second tab
	ann.want(t, "POST", "sign-on/finish", answerTo(query), 200, `"name":"oauth:ann"`)
}

func TestSignOnStaysOnThisSite(t *testing.T) {
	s, p := startSignOnNode(t)
	browser := newTestClient(s)
	for _, path := range []string{"", "//other.example/", "/\\other.example/", "@other.example/", "/../", "/a?b=/"} {
		browser.want(t, "POST", "sign-on", fmt.Sprintf(`{"issuer": %q, "path": %q}`, p.URL, path), 400, "path")
	}
	browser.want(t, "POST", "sign-on", `{"issuer": "https://other.example", "path": "/"}`, 400, "no sign-on")
	w := browser.call("GET", "sign-on/callback?state=//other.example&redirect_uri=//other.example", "")
	if got, want := w.Header().Get("Location"), "../../#sign-on&state=%2F%2Fother.example"; got != want {
		t.Errorf("the callback redirects to %q, want %q", got, want)
	}
	browser.header.Set("X-Forwarded-Proto", "https")
	if got, want := p.start(t, browser).Get("redirect_uri"), "https://example.com/"+callbackPath; got != want {
		t.Errorf("redirect_uri = %q, want %q", got, want)
	}
}

func TestSessionEndsWithItsToken(t *testing.T) {
	s, p := startSignOnNode(t)
	expires := time.Now().Add(10 * time.Minute).Truncate(time.Second)
	token := p.issue(tokenClaims{"groups": "ops", "exp": expires.Unix()})
	ends := fmt.Sprintf(`"ends":%d`, expires.UnixMilli())
	ann := newTestClient(s)
	ann.header.Set("Authorization", "Bearer "+token)
	ann.want(t, "POST", "session", "{}", 200, ends)
	ann.header.Del("Authorization")
	var renewed struct{ Ticket string }
	_ = json.Unmarshal(ann.call("POST", "session", `{"refresh": true}`).Body.Bytes(), &renewed)
	elsewhere := newTestClient(s)
	elsewhere.want(t, "POST", "session", fmt.Sprintf(`{"ticket": %q}`, renewed.Ticket), 200, ends)
	elsewhere.want(t, "GET", "whoami", "", 200, `"scopes":["tag:monitoring"]`)

	cookie := ann.cookies[s.sessionKey().cookieName()]
	for _, signed := range []string{cookie.Value, renewed.Ticket} {
		if got := strings.Split(signed, ".")[1]; got != fmt.Sprint(expires.Unix()) {
			t.Errorf("%s expires at %s, want %d like its token", signed, got, expires.Unix())
		}
		if strings.Contains(signed, strings.Split(token, ".")[2]) {
			t.Errorf("%s contains the token", signed)
		}
	}

	genuine := cookie.Value
	parts := strings.Split(genuine, ".")
	parts[3] = encodeTokenClaim(&oauth.Token{Issuer: p.URL, Scopes: "tag:administrator", Expires: expires})
	cookie.Value = strings.Join(parts, ".")
	ann.want(t, "GET", "whoami", "", 401, "Login failed")
	cookie.Value = genuine
	ann.want(t, "DELETE", "session", "", 204, "")
	elsewhere.want(t, "GET", "whoami", "", 401, "Login failed")
}

func TestSessionIsRefreshed(t *testing.T) {
	s, p := startSignOnNode(t)
	for _, c := range []struct {
		next   tokenClaims // nil for an outage
		status int
		want   string
	}{
		{tokenClaims{"groups": "admins"}, 200, `"tags":["administrator"]`},
		{tokenClaims{"groups": "admins", "sub": "bob"}, 200, `"tags":["monitoring"]`},
		{nil, 200, `"tags":["monitoring"]`},
		{tokenClaims{}, 200, `"tags":["monitoring"]`},
		{tokenClaims{"scope": "mq.read:*/*"}, 401, "no access to the web UI"},
	} {
		ann := newTestClient(s)
		p.answerWith(map[string]any{"access_token": p.issue(tokenClaims{"groups": "ops"}), "refresh_token": "r"})
		ann.want(t, "POST", "sign-on/finish", answerTo(p.start(t, ann)), 200, "")
		p.answerWith(nil)
		if c.next != nil {
			p.answerWith(map[string]any{"access_token": p.issue(c.next)})
		}
		ann.want(t, "POST", "session", `{"refresh": true}`, c.status, c.want)
	}
}

func TestRefreshTableIsBounded(t *testing.T) {
	var table refreshTable
	now := time.Now()
	ann := browserSession{user: "ann"}
	table.add(ann, "r", now)
	for i := range 2 * refreshesMax {
		table.add(browserSession{user: "bob", number: uint64(i)}, "r", now)
	}
	if table.use(ann, now) == nil {
		t.Error("one user's sessions have pushed out that of another")
	}
	for i := range 2 * refreshesMax {
		table.add(browserSession{user: fmt.Sprint(i)}, "r", now)
	}
	if n := len(table.entries); n != refreshesMax {
		t.Errorf("the table has %d entries, want %d", n, refreshesMax)
	}
}

func TestOwnPermissionsFromScopes(t *testing.T) {
	s, p := startSignOnNode(t)
	ann := newTestClient(s)
	ann.header.Set("Authorization", "Bearer "+p.issue(tokenClaims{"scope": "ops mq.read:*/a.* mq.read:%2F/b"}))
	const want = `[{"user":"oauth:ann","vhost":"/","configure":"","write":"","read":"^(b|a\\..*)$"}]`
	ann.want(t, "GET", "users/oauth:ann/permissions", "", 200, want)
}

func TestWhoamiShowsInvalidScopes(t *testing.T) {
	s, p := startSignOnNode(t)
	program := newTestClient(s)
	program.header.Set("Authorization", "Bearer "+p.issue(tokenClaims{"scope": "mq.tag:management mq.raed:a/b"}))
	program.want(t, "GET", "whoami", "", 200, `"invalid_scopes":["mq.raed:a/b"]`)
}
