package browser_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/triagemq/triagemq/testing/certs"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/ports"
)

// TestFailoverOverHTTPS uses a cluster in which n1 and n3 have an HTTPS listener and n2 has none.
func TestFailoverOverHTTPS(t *testing.T) {
	t.Parallel()
	lease, err := ports.Take(2)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(lease.Close)
	https := map[string]string{"n1": fmt.Sprint("127.0.0.1:", lease.Ports[0]), "n3": fmt.Sprint("127.0.0.1:", lease.Ports[1])}
	authority := certs.New(t)
	cert, key, _ := authority.Files(t.TempDir(), certs.Template{})
	c := harness.StartConfig(t, harness.Config{Nodes: 3, ArgsOf: func(name string) []string {
		if https[name] == "" {
			return nil
		}
		return []string{"--https-addr", https[name], "--tls-cert", cert, "--tls-key", key}
	}})
	n1 := c.Nodes[0]
	api(t, n1, "PUT", "queues/%2F/emails", fields{})
	publish(t, n1, "emails", []byte("to ada"), nil)
	const path = "queues/%2F/emails?state=ready"
	start := func(t *testing.T, origin string) *pageDriver {
		p := openOrigin(t, origin)
		p.must(p.SignIn(p.ctx, "guest", "guest"))
		p.navigate(path)
		p.awaitText("td.message", "to ada")
		p.awaitText(".cluster", "All 3 nodes are healthy")
		return p
	}

	t.Run("stays with a TLS proxy", func(t *testing.T) {
		proxy := startTLSProxy(t, &url.URL{Scheme: "https", Host: https["n1"]}, &tls.Config{RootCAs: authority.Pool(), ServerName: "node"})
		p := start(t, proxy.URL)
		proxy.down.Store(true)
		p.awaitText(".outage", "is not responding")
		p.must(p.Run(p.ctx, "window.checks = 0; fetch = (real => (to, how) => { checks += to === 'healthz'; return real(to, how); })(fetch)", nil))
		// Five health checks take longer than a failover would.
		p.await("window.checks >= 5 || location.origin !== '" + proxy.URL + "'")
		p.check("to stay with the proxy", "location.origin === '"+proxy.URL+"'")
		proxy.down.Store(false)
		p.await("!document.querySelector('.outage')")
	})

	t.Run("moves to the other HTTPS listener", func(t *testing.T) {
		p := start(t, "https://"+https["n1"])
		// Wait for the prober, the web worker that checks which nodes respond. Without it, the web
		// UI could not know which node to move to.
		p.must(harness.Poll(p.ctx, func() error {
			if has, err := p.HasWorker(p.ctx); err != nil || has {
				return err
			}
			return errors.New("the prober has not started")
		}))
		n1.Kill()
		p.await("location.host !== '" + https["n1"] + "' && location.hash === '#/" + path + "'")
		p.check("to continue on n3 over HTTPS", "location.origin === 'https://"+https["n3"]+"'")
		p.awaitText("td.message", "to ada")
		p.awaitText(".account", "guest")
		p.awaitText(".cluster a", "n1 is unreachable")
	})
}

// tlsProxy is a reverse proxy that terminates TLS. While it is down, it drops every request.
type tlsProxy struct {
	*httptest.Server
	down atomic.Bool
}

func startTLSProxy(t *testing.T, node *url.URL, trust *tls.Config) *tlsProxy {
	transport := &http.Transport{TLSClientConfig: trust}
	t.Cleanup(transport.CloseIdleConnections)
	forward := &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(node)
		r.SetXForwarded()
		r.Out.Host = r.In.Host
	}}
	proxy := &tlsProxy{}
	proxy.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if proxy.down.Load() {
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy
}
