package http

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"maps"
	nethttp "net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

// testClient is an HTTP client with a cookie jar, a remote address and extra headers.
type testClient struct {
	server  *Server
	from    string
	header  nethttp.Header
	cookies map[string]*nethttp.Cookie

	usesTLS   bool
	impatient bool // hangs up instead of waiting
}

func newTestClient(s *Server) *testClient {
	return &testClient{server: s, from: "127.0.0.1:40000", header: nethttp.Header{}, cookies: map[string]*nethttp.Cookie{}}
}

// call sends a request below /api/ and updates the cookie jar from the response.
func (v *testClient) call(method, path, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "/api/"+path, strings.NewReader(body))
	r.RemoteAddr = v.from
	if v.usesTLS {
		r.TLS = &tls.ConnectionState{}
	}
	if v.impatient {
		r = r.WithContext(canceledContext())
	}
	maps.Copy(r.Header, v.header)
	for _, c := range v.cookies {
		r.AddCookie(c)
	}
	w := httptest.NewRecorder()
	v.server.dispatchAndValidate(w, r)
	for _, c := range w.Result().Cookies() {
		v.cookies[c.Name] = c
		if c.Expires.Before(time.Now()) {
			delete(v.cookies, c.Name)
		}
	}
	return w
}

// want sends a request and checks the status and a substring of the body.
func (v *testClient) want(t *testing.T, method, path, body string, status int, contains string) {
	t.Helper()
	if w := v.call(method, path, body); w.Code != status || !strings.Contains(w.Body.String(), contains) {
		t.Errorf("%s %s %s = %d %s, want %d with %q", method, path, body, w.Code, w.Body, status, contains)
	}
}

func TestSessions(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{{"PUT", "users/ann", `{"password":"right","tags":"monitoring"}`, 201, ""}, {"PUT", "users/app", `{"password":"right","tags":""}`, 201, ""}})
	ann := newTestClient(s)
	ann.from = "192.0.2.1:5"
	ann.want(t, "POST", "session", `{}`, 401, "Login failed")
	ann.want(t, "POST", "session", `{"user":"ann","password":"wrong"}`, 401, "Login failed")
	// guest may log in only from loopback.
	ann.want(t, "POST", "session", `{"user":"guest","password":"guest"}`, 401, "Login failed")
	ann.want(t, "POST", "session", `{"user":"app","password":"right"}`, 401, "Not management user")
	ann.want(t, "GET", "whoami", ``, 401, "Login failed")
	ann.want(t, "POST", "session", `{"user":"ann","password":"right"}`, 200, `"tags":["monitoring"]`)
	ann.want(t, "GET", "whoami", ``, 200, `"name":"ann"`)
	// Roles apply to sessions too.
	ann.want(t, "GET", "users", ``, 401, "Not administrator user")
	ann.want(t, "POST", "session", `{}`, 200, `"ticket":`) // renews the session
	for _, c := range ann.cookies {
		if !c.HttpOnly || c.SameSite != nethttp.SameSiteStrictMode || c.Secure || time.Until(c.Expires) < cookieTTL-time.Minute {
			t.Errorf("cookie = %v, want HttpOnly, SameSite=Strict, not Secure, and valid for cookieTTL", c)
		}
	}

	other := newTestClient(s)
	other.want(t, "POST", "session", `{"user":"ann","password":"right"}`, 200, "")
	ann.want(t, "DELETE", "session", ``, 204, "")
	ann.want(t, "GET", "whoami", ``, 401, "Login failed")
	other.want(t, "GET", "whoami", ``, 200, `"name":"ann"`)
	s.runSteps(t, []step{{"PUT", "users/ann", `{"password":"right","tags":"monitoring"}`, 204, ""}})
	// Setting the password ends sessions, even if it is the same password.
	other.want(t, "GET", "whoami", ``, 401, "Login failed")
	other.want(t, "POST", "session", `{"user":"ann","password":"right"}`, 200, "")
	s.runSteps(t, []step{{"DELETE", "users/ann", ``, 204, ""}})
	other.want(t, "GET", "whoami", ``, 401, "Login failed")
}

func TestCookieIsSecureOverHTTPS(t *testing.T) {
	s, _ := startNode(t)
	for name, c := range map[string]struct {
		usesTLS bool
		header  nethttp.Header
		want    bool
	}{
		"TLS":                           {usesTLS: true, want: true},
		"a proxy that names the scheme": {header: nethttp.Header{"X-Forwarded-Proto": {"https"}}, want: true},
		"a proxy that does not":         {header: nethttp.Header{"Origin": {"https://example.com"}}, want: true},
		"plain HTTP":                    {header: nethttp.Header{"Origin": {"http://example.com"}}},
	} {
		browser := newTestClient(s)
		browser.usesTLS, browser.header = c.usesTLS, c.header
		cookies := browser.call("POST", "session", `{"user":"guest","password":"guest"}`).Result().Cookies()
		if len(cookies) != 1 || cookies[0].Secure != c.want {
			t.Errorf("%s: cookies = %v, want one with Secure = %v", name, cookies, c.want)
		}
	}
}

func TestSigningOutEndsEveryTokenOfTheSession(t *testing.T) {
	s, n := startNode(t)
	otherNode := New(Default(), n)
	const signIn = `{"user":"guest","password":"guest"}`
	for _, fromOlderNode := range []bool{false, true} {
		browser, thief, moved := newTestClient(s), newTestClient(otherNode), newTestClient(otherNode)
		browser.want(t, "POST", "session", signIn, 200, "")
		if key := s.sessionKey(); fromOlderNode {
			guest, _ := n.User("guest")
			token := key.sign(purposeCookie, &guest, browserSession{}, time.Now().Add(time.Hour))
			browser.cookies[key.cookieName()].Value = token
		}
		maps.Copy(thief.cookies, browser.cookies)
		var renewed struct{ Ticket string }
		if err := json.Unmarshal(browser.call("POST", "session", `{}`).Body.Bytes(), &renewed); err != nil {
			t.Fatal(err)
		}
		redeem := `{"ticket":"` + renewed.Ticket + `"}`
		moved.want(t, "POST", "session", redeem, 200, "")
		thief.want(t, "GET", "whoami", ``, 200, "guest")

		moved.want(t, "DELETE", "session", ``, 204, "")
		for _, v := range []*testClient{browser, thief} {
			v.want(t, "GET", "whoami", ``, 401, "Login failed")
			v.want(t, "POST", "session", `{}`, 401, "Login failed")
			v.want(t, "POST", "session", redeem, 401, "Login failed")
		}
		browser.want(t, "POST", "session", signIn, 200, "")
		browser.want(t, "GET", "whoami", ``, 200, "guest")
	}
}

// TestEndAllSessions checks that deleting the session key ends all sessions.
func TestEndAllSessions(t *testing.T) {
	s, _ := startNode(t)
	v := newTestClient(s)
	v.want(t, "POST", "session", `{"user":"guest","password":"guest"}`, 200, "")
	s.runSteps(t, []step{{"DELETE", "global-parameters/" + sessionKeyParameter, ``, 204, ""}})
	v.want(t, "GET", "whoami", ``, 401, "Login failed")
	v.want(t, "POST", "session", `{"user":"guest","password":"guest"}`, 200, "")
	v.want(t, "GET", "whoami", ``, 200, "guest")
}

// TestTicketContinuesSessionOnAnotherNode checks the ticket, a token that the web UI exchanges for
// a session cookie when it switches to another node.
func TestTicketContinuesSessionOnAnotherNode(t *testing.T) {
	s, _ := startNode(t)
	first, second := newTestClient(s), newTestClient(s)
	var session struct{ Ticket string }
	if err := json.Unmarshal(first.call("POST", "session", `{"user":"guest","password":"guest"}`).Body.Bytes(), &session); err != nil {
		t.Fatal(err)
	}
	second.want(t, "POST", "session", `{"ticket":"`+session.Ticket[1:]+`"}`, 401, "Login failed")
	second.from = "192.0.2.1:5"
	// guest may log in only from loopback.
	second.want(t, "POST", "session", `{"ticket":"`+session.Ticket+`"}`, 401, "Login failed")
	second.from = first.from
	second.want(t, "POST", "session", `{"ticket":"`+session.Ticket+`"}`, 200, `"name":"guest"`)
	second.want(t, "GET", "whoami", ``, 200, `"name":"guest"`)
	for name := range second.cookies {
		second.cookies[name] = &nethttp.Cookie{Name: name, Value: session.Ticket}
	}
	// A ticket cannot be used as a cookie.
	second.want(t, "GET", "whoami", ``, 401, "Login failed")
}

func TestTokenExpiry(t *testing.T) {
	s, n := startNode(t)
	guest, _ := n.User("guest")
	key := sessionKey("k")
	for _, c := range []struct {
		life time.Duration
		want bool
	}{{time.Minute, true}, {-time.Second, false}} {
		token := key.sign(purposeCookie, &guest, browserSession{number: 1}, time.Now().Add(c.life))
		if _, ok := s.verifyToken(key, purposeCookie, token); ok != c.want {
			t.Errorf("verifyToken() of a token that expires in %v = %v, want %v", c.life, ok, c.want)
		}
	}
	for _, token := range []string{"", ".", "..", "Z3Vlc3Q.9999999999.", "Z3Vlc3Q.9999999999.AAAA", "%.1.%"} {
		if _, ok := s.verifyToken(key, purposeCookie, token); ok {
			t.Errorf("verifyToken(%q) accepted a malformed token", token)
		}
	}
	// Another version may sign a field that this one cannot read. The field must not be ignored.
	for claim, want := range map[string]bool{
		"Z3Vlc3Q.9999999999.1":           true,
		"Z3Vlc3Q.99999999999999999999.1": false,
		"Z3Vlc3Q.9999999999.one":         false,
		"Z3Vlc3Q.9999999999.1.AAAA":      false,
	} {
		signature := base64.RawURLEncoding.EncodeToString(key.signature(purposeCookie, &guest, claim))
		if _, ok := s.verifyToken(key, purposeCookie, claim+"."+signature); ok != want {
			t.Errorf("verifyToken() of the signed claim %s = %v, want %v", claim, ok, want)
		}
	}
}

func TestTheSessionKeyIsNotShown(t *testing.T) {
	s, _ := startNode(t)
	newTestClient(s).want(t, "POST", "session", `{"user":"guest","password":"guest"}`, 200, "")
	if s.sessionKey() == nil {
		t.Fatal("no session key was created")
	}
	s.runSteps(t, []step{{"GET", "global-parameters/" + sessionKeyParameter, ``, 404, ""}})
	for _, path := range []string{"global-parameters", "definitions", "parameters"} {
		if w := s.call("GET", path, ""); strings.Contains(w.Body.String(), string(s.sessionKey())) || w.Code != 200 {
			t.Errorf("GET %s = %d %s, want 200 without the session key", path, w.Code, w.Body)
		}
	}
}

// TestCrossOriginRequests checks that another website cannot make changes with the credentials that
// a browser has stored. Clients other than browsers send none of these headers.
func TestCrossOriginRequests(t *testing.T) {
	s, _ := startNode(t)
	for _, c := range []struct {
		name, value string
		status      int
	}{
		{"Sec-Fetch-Site", "cross-site", 403}, {"Sec-Fetch-Site", "same-site", 403}, {"Sec-Fetch-Site", "same-origin", 201}, {"Sec-Fetch-Site", "none", 204},
		{"Origin", "http://elsewhere.example", 403}, {"Origin", "http://example.com", 204}, {"X-Nothing", "", 204},
	} {
		v := newTestClient(s)
		v.header.Set("Authorization", "Basic Z3Vlc3Q6Z3Vlc3Q=")
		v.header.Set(c.name, c.value)
		if w := v.call("PUT", "queues/%2F/q", `{}`); w.Code != c.status {
			t.Errorf("PUT with the header %s: %s = %d %s, want %d", c.name, c.value, w.Code, w.Body, c.status)
		}
		if w := v.call("GET", "queues", ``); w.Code != 200 {
			t.Errorf("GET with the header %s: %s = %d, want 200", c.name, c.value, w.Code)
		}
	}
}

// TestNoBasicAuthChallengeForScripts checks that the web UI's requests do not open the browser's
// password dialog.
func TestNoBasicAuthChallengeForScripts(t *testing.T) {
	s, _ := startNode(t)
	v := newTestClient(s)
	if w := v.call("GET", "whoami", ``); w.Header().Get("WWW-Authenticate") == "" {
		t.Error("the response lacks WWW-Authenticate")
	}
	v.header.Set("X-Requested-With", "page")
	if w := v.call("GET", "whoami", ``); w.Code != 401 || w.Header().Get("WWW-Authenticate") != "" {
		t.Errorf("GET whoami from a script = %d with headers %v, want 401 without WWW-Authenticate", w.Code, w.Header())
	}
}

func TestSignInIsLoggedOnce(t *testing.T) {
	s, _ := startNode(t)
	var log strings.Builder
	s.log = hclog.New(&hclog.LoggerOptions{Output: &log})
	browser := newTestClient(s)
	browser.want(t, "POST", "session", `{"user":"guest","password":"guest"}`, 200, "")
	browser.want(t, "POST", "session", `{}`, 200, "") // renews the session
	if got := strings.Count(log.String(), "signed in to the web UI: user=guest"); got != 1 {
		t.Errorf("the log has %d sign-ins, want 1:\n%s", got, &log)
	}
}
