package browser_test

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

// signOnConfig is the configuration of a cluster that trusts a provider. Its second issuer is down.
const signOnConfig = `
[[oauth]]
issuer = %q
audience = "triagemq"
label = "Example ID"
group-claims = ["groups"]
%s

[oauth.aliases]
developers = [
  "triagemq.tag:management", "triagemq.configure:shop/dev-*", "triagemq.write:shop/*", "triagemq.read:shop/*",
]
monitors = [%s]

[[oauth]]
issuer = %q
audience = "triagemq"
label = "Broken ID"
user-prefix = "broken:"
client-id = "any"
`

// startWithProvider starts a cluster with the virtual host shop. client holds the settings of the
// provider's client.
func startWithProvider(t *testing.T, provider *servers.OIDCProvider, nodes int, client string) *harness.Cluster {
	var manyScopes []string
	for i := range 200 {
		manyScopes = append(manyScopes, fmt.Sprintf(`"triagemq.read:shop/queue-%d"`, i))
	}
	broken := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(broken.Close)
	config := fmt.Sprintf(signOnConfig, provider.Issuer, client, strings.Join(manyScopes, ", "), broken.URL)
	c := harness.Start(t, nodes, "--config", writeSecret(t, filepath.Join(t.TempDir(), "node.toml"), config))
	api(t, c.Nodes[0], "PUT", "vhosts/shop", fields{})
	return c
}

// writeSecret replaces a file atomically, and returns its path.
func writeSecret(t *testing.T, path, content string) string {
	t.Helper()
	if err := os.WriteFile(path+".new", []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestSignOn shares one provider and one cluster between its parts, to save time.
func TestSignOn(t *testing.T) {
	t.Parallel()
	provider := servers.OIDC(t, time.Hour)
	c := startWithProvider(t, provider, 2, fmt.Sprintf("client-id = %q", servers.OIDCClient))
	t.Run("across nodes", func(t *testing.T) { testSignOnAcrossNodes(t, c) })
	t.Run("expiry", func(t *testing.T) { testSignOnExpiry(t, c) })
	t.Run("refusals", func(t *testing.T) { testSignOnRefusals(t, c) })
	t.Run("opaque access token", func(t *testing.T) { testSignOnWithIDToken(t, provider) })
	t.Run("device flow", func(t *testing.T) { testDeviceFlow(t, provider, c) })
	t.Run("amqp091-go", func(t *testing.T) { testForeignClientRenewsToken(t, provider, c) })
	t.Run("token file", func(t *testing.T) { testClientRenewsTokenFile(t, provider, c) })
	t.Run("no token in logs", func(t *testing.T) {
		for _, n := range c.Nodes {
			if tail := n.LogTail(1000); strings.Contains(tail, "eyJ") {
				t.Errorf("the log of %s has a token:\n%s", n.Name, tail)
			}
		}
	})
}

// balancer terminates TLS. It sends the start of a sign-on to the first node, and everything else
// to the second.
type balancer struct {
	*httptest.Server
	cookies atomic.Value // the Cookie header of the latest request for /api/whoami
	expired atomic.Bool  // withholds the cookies from the nodes until the next sign-on
}

func startBalancer(t *testing.T, c *harness.Cluster) *balancer {
	b := &balancer{}
	quiet := log.New(io.Discard, "", 0)
	route := func(r *httputil.ProxyRequest) {
		node := c.Nodes[1]
		switch path := r.In.URL.Path; {
		case path == "/api/sign-on":
			node = c.Nodes[0]
		case path == "/api/sign-on/finish":
			b.expired.Store(false)
		case path == "/api/whoami":
			b.cookies.Store(r.In.Header.Get("Cookie"))
		case b.expired.Load():
			r.Out.Header.Del("Cookie")
		}
		r.SetURL(&url.URL{Scheme: "http", Host: node.HTTP})
		r.SetXForwarded()
		r.Out.Host = r.In.Host
	}
	b.Server = httptest.NewUnstartedServer(&httputil.ReverseProxy{ErrorLog: quiet, Rewrite: route})
	b.Config.ErrorLog = quiet
	b.StartTLS()
	t.Cleanup(b.Close)
	return b
}

// signOn signs in at the provider. The account "Cancel" refuses.
func (p *pageDriver) signOn(account string) {
	p.t.Helper()
	p.click("button", "Continue with Example ID")
	p.awaitText("h1", "Test provider")
	p.check("to send the browser to a page without external resources",
		"performance.getEntriesByType('resource').length === 0")
	p.click("button", account)
}

// expectStatus sends a request from the page, and checks its status.
func (p *pageDriver) expectStatus(method, path string, want int) {
	p.t.Helper()
	body := "'{}'"
	if method == "GET" {
		body = "undefined"
	}
	const format = "fetch('api/%s', {method: %q, headers: {'X-Requested-With': 'test'}, body: %s}).then(r => r.status)"
	var got int
	p.must(p.Run(p.ctx, fmt.Sprintf(format, path, method, body), &got))
	if got != want {
		p.t.Errorf("%s %s = %d, want %d", method, path, got, want)
	}
}

func testSignOnAcrossNodes(t *testing.T, c *harness.Cluster) {
	front := startBalancer(t, c)
	p := openOrigin(t, front.URL)
	p.navigate("queues?name=dev")
	p.signOn("developer")
	p.awaitText(`.account [title="oauth:developer"]`, "developer")
	p.check("to return to the view where the sign-on began", "location.hash === '#/queues?name=dev'")
	p.check("to hide its cookies from scripts", "document.cookie === ''")

	p.expectStatus("PUT", "queues/shop/dev-mail", http.StatusCreated)
	p.expectStatus("PUT", "queues/shop/orders", http.StatusUnauthorized)
	p.expectStatus("PUT", "queues/%2F/dev-mail", http.StatusUnauthorized)
	awaitAudit(t, c.Nodes[0], "oauth:developer", "dev-mail")

	p.navigate("admin/access-keys")
	p.awaitText("main", "Access keys belong to stored users")
	p.navigate("schedules")
	p.awaitText("main", "A schedule belongs to a stored user")

	// A new token ends later as soon as the provider's clock has reached the next second.
	const renew = "fetch('api/session', {method: 'POST', body: '{\"refresh\": true}'}).then(r => r.json())"
	p.must(p.Run(p.ctx, "fetch('api/session', {method: 'POST', body: '{}'}).then(r => r.json())"+
		".then(s => { window.firstEnd = s.ends; })", nil))
	p.await(renew + ".then(s => s.ends > firstEnd)")

	p.expectStatus("GET", "whoami", http.StatusOK)
	cookies := front.cookies.Load().(string)
	expectCookieStatus(t, c, cookies, http.StatusOK)
	p.signOut()
	p.awaitText("button", "Continue with Example ID")
	expectCookieStatus(t, c, cookies, http.StatusUnauthorized)

	// The provider still has its own session, but must ask who the next person is.
	p.signOn("Cancel")
	p.awaitText(".failure", "Example ID refused the sign-in (access_denied): The user canceled")
}

// expectCookieStatus waits until every node answers a request with the cookies with a status.
func expectCookieStatus(t *testing.T, c *harness.Cluster, cookies string, want int) {
	t.Helper()
	for _, n := range c.Nodes {
		awaitSuccess(t, func() error {
			r, _ := http.NewRequestWithContext(t.Context(), "GET", "http://"+n.HTTP+"/api/whoami", nil)
			r.Header.Set("Cookie", cookies)
			response, err := http.DefaultClient.Do(r)
			if err != nil {
				return err
			}
			response.Body.Close()
			if response.StatusCode != want {
				return fmt.Errorf("%s answered the cookie with %s, want %d", n.Name, response.Status, want)
			}
			return nil
		})
	}
}

func testSignOnExpiry(t *testing.T, c *harness.Cluster) {
	front := startBalancer(t, c)
	p := openOrigin(t, front.URL)
	expire := func() {
		const later = "void (now => { Date.now = () => now() + 2 * 3600_000; })(Date.now)"
		p.must(p.Run(p.ctx, later, nil))
		front.expired.Store(true)
	}
	p.navigate("admin/access-keys")
	p.signOn("admin")

	p.click("button", "New access key")
	p.fill("dialog input[name=description]", "half typed")
	expire()
	p.awaitText("dialog h2", "Your session has expired")
	front.expired.Store(false) // as after a sign-on in another tab
	p.await("!document.querySelector('#expired-title')")
	p.check("to keep what was typed", "document.querySelector('dialog[open] input').value === 'half typed'")
	p.click("dialog button", "Cancel")
	p.await("!document.querySelector('dialog')")

	p.awaitReloadBy(expire)
	p.await("document.querySelector('.account')")
	p.check("to return to the same view without a click", "location.hash === '#/admin/access-keys'")
}

func testSignOnRefusals(t *testing.T, c *harness.Cluster) {
	p := openUI(t, c.Nodes[0])
	p.click("button", "Continue with Broken ID")
	p.awaitText(".failure", "The sign-in with Broken ID failed: this node cannot reach the provider")

	p.must(p.Go(p.ctx, p.address+"/api/sign-on/callback?code=c&state=//localhost/&error_description=Call+us"))
	p.awaitText(".failure", "was not started in this browser")
	p.check("to stay at the node", fmt.Sprintf("location.href === %q", p.address+"/#/"))

	p.signOn("visitor")
	p.awaitText(".failure", "You signed in as oauth:visitor, but have no access to the web UI")

	// The person may have chosen the wrong account, so the provider must ask again.
	p.signOn("monitor")
	p.awaitText(".failure", "your rights do not fit into a browser cookie")

	p.must(p.SignIn(p.ctx, "guest", "guest"))
}

func testSignOnWithIDToken(t *testing.T, provider *servers.OIDCProvider) {
	secret := writeSecret(t, filepath.Join(t.TempDir(), "secret"), servers.OIDCSecret+"\n")
	client := fmt.Sprintf("client-id = %q\nclient-secret-file = %q", servers.OIDCOpaqueClient, secret)
	p := openUI(t, startWithProvider(t, provider, 1, client).Nodes[0])
	p.signOn("developer")
	p.awaitText(`.account [title="oauth:developer"]`, "developer")
	p.expectStatus("PUT", "queues/shop/dev-mail", http.StatusCreated)
}
