package servers

import (
	_ "embed"
	"encoding/json"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/ports"
)

//go:embed oidc/provider.mjs
var oidcProgram []byte

// These names are configured in oidc/provider.mjs, which also lists the accounts.
const (
	OIDCAudience = "triagemq"
	// OIDCClient is a public client for the code flow, the device flow and refresh tokens.
	OIDCClient = "triagemq-login"
	// OIDCOpaqueClient gets opaque access tokens and no refresh tokens. It needs OIDCSecret.
	OIDCOpaqueClient = "triagemq-opaque"
	OIDCSecret       = "secret"
)

// OIDCProvider is a running OpenID Connect provider.
type OIDCProvider struct {
	// Issuer has the host localhost, which browsers treat as another site than 127.0.0.1.
	Issuer string
}

// OIDC runs oidc-provider until the test ends. The tokens of people are valid for lifetime.
func OIDC(t testing.TB, lifetime time.Duration) *OIDCProvider {
	t.Helper()
	node, modules := find(t, "node"), toolDir("oidc")
	Need(t, filepath.Join(modules, "installed"))
	// The provider runs as the test's user, because "nobody" cannot read that user's modules.
	ws := &workspace{dir: t.TempDir()}
	program := filepath.Join(ws.dir, "provider.mjs")
	if err := os.WriteFile(program, oidcProgram, 0o644); err != nil {
		t.Fatal(err)
	}
	lease, err := ports.Take(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(lease.Close)
	port := strconv.Itoa(lease.Ports[0])
	ws.serve(t, "The provider is ready.", syscall.SIGTERM, node, program,
		"--modules", modules, "--port", port, "--token-seconds", wholeSeconds(lifetime))
	return &OIDCProvider{Issuer: "http://localhost:" + port}
}

func wholeSeconds(d time.Duration) string { return strconv.Itoa(int(d / time.Second)) }

// Token returns an access token from the client credentials flow. The client, which is also the
// token's subject, is "worker" or "mailer".
func (p *OIDCProvider) Token(t testing.TB, client string, lifetime time.Duration, scopes ...string) string {
	t.Helper()
	browser := newFormClient()
	response, err := browser.PostForm(p.Issuer+"/token", url.Values{
		"grant_type": {"client_credentials"}, "client_id": {client}, "client_secret": {OIDCSecret},
		"scope": {strings.Join(scopes, " ")}, "expires_in": {wholeSeconds(lifetime)},
	})
	body := readPage(t, response, err)
	var reply struct {
		AccessToken string `json:"access_token"`
	}
	if err := json.Unmarshal([]byte(body), &reply); err != nil {
		t.Fatal(err)
	}
	return reply.AccessToken
}

var (
	formAction  = regexp.MustCompile(`<form[^>]* action="([^"]*)"`)
	hiddenInput = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)"`)
)

// ApproveDevice opens the address that a device shows, including its code, and signs in as an
// account. With an empty account, it cancels the sign-in.
func (p *OIDCProvider) ApproveDevice(t testing.TB, address, account string) {
	t.Helper()
	browser := newFormClient()
	response, err := browser.Get(address)
	// The forms submit the code, confirm it, and choose the account.
	for range 3 {
		page := readPage(t, response, err)
		action := formAction.FindStringSubmatch(page)
		if action == nil {
			t.Fatalf("the provider's page has no form:\n%s", page)
		}
		fields := url.Values{"account": {account}}
		for _, input := range hiddenInput.FindAllStringSubmatch(page, -1) {
			fields.Set(input[1], html.UnescapeString(input[2]))
		}
		path := strings.TrimPrefix(html.UnescapeString(action[1]), p.Issuer)
		response, err = browser.PostForm(p.Issuer+path, fields)
	}
	readPage(t, response, err)
}

// newFormClient returns a client that keeps cookies and leaves no connection open.
func newFormClient() *http.Client {
	jar, _ := cookiejar.New(nil) // cannot fail without options
	return &http.Client{Jar: jar, Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
}

func readPage(t testing.TB, response *http.Response, err error) string {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s\n%s", response.Request.URL.Path, response.Status, body)
	}
	return string(body)
}
