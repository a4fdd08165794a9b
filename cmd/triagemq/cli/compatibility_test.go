package cli

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/amqpconn"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/importer"
	"github.com/triagemq/triagemq/testing/certs"
)

// The tests in this file check that command lines that work with the released version keep working.

var loopbackCertificate = certs.Template{IPs: []net.IP{net.IPv4(127, 0, 0, 1)}}

// serveHTTPS starts an HTTPS server with the given certificate and returns its URL.
func serveHTTPS(t *testing.T, cert tls.Certificate, h http.Handler) string {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.URL
}

// fakeAMQPS returns the address of a TLS listener that responds to the protocol header.
func fakeAMQPS(t *testing.T, cert tls.Certificate, auth tls.ClientAuthType) string {
	t.Helper()
	return listen(t, func(c net.Conn) {
		secured := tls.Server(c, &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: auth})
		_, _ = io.CopyN(secured, secured, 8)
	})
}

func TestPlainAMQPBehindTLSProxy(t *testing.T) {
	authority := certs.New(t)
	_, _, ca := authority.Files(t.TempDir(), loopbackCertificate)
	proxy := func(b *clienttest.Broker) string {
		u, _ := url.Parse(b.HTTP)
		amqp, _ := url.Parse(b.URL)
		p := httputil.NewSingleHostReverseProxy(u)
		// A test broker lists its AMQP listener with port 0.
		p.ModifyResponse = func(r *http.Response) error {
			defer r.Body.Close()
			body, err := io.ReadAll(r.Body)
			const entry = `"protocol":"amqp","ip_address":"127.0.0.1","port":`
			r.Body = io.NopCloser(strings.NewReader(strings.Replace(string(body), entry+"0", entry+amqp.Port(), 1)))
			r.Header.Del("Content-Length")
			return err
		}
		return serveHTTPS(t, authority.Sign(loopbackCertificate), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Header.Del("Accept-Encoding")
			p.ServeHTTP(w, r)
		}))
	}
	source, _ := brokerWith(t, "q")
	target, _ := brokerWith(t)
	from, to := proxy(source), proxy(target)
	for _, s := range []step{
		{"publish q --url " + from, exit.OK, "start the nodes with --amqps-addr"},
		{"import-from " + from + "?cacertfile=" + ca, exit.OK, "the source has no AMQPS listener"},
		{"publish q --url " + from, exit.OK, ""},
		{"import-from " + source.URL + " --management " + source.HTTP + " --url " + to, exit.OK, "Moved 1 message"},
		{"consume q --count 2 --exec cat --url " + to, exit.OK, "text\ntext\n"},
	} {
		var out strings.Builder
		code, stderr := runAt(t, target, strings.NewReader("text\n"), &out, append(strings.Fields(s.line), "--ca-file", ca)...)
		if got := out.String() + stderr; code != s.code || !strings.Contains(got, s.want) || strings.Count(stderr, "in clear text") != 1 {
			t.Errorf("%s: exit code %d, output %q; want %d, %q and one warning about clear text", s.line, code, got, s.code, s.want)
		}
	}
}

func TestChoiceOfAMQPS(t *testing.T) {
	authority := certs.New(t)
	certFile, keyFile, ca := authority.Files(t.TempDir(), loopbackCertificate)
	cert := authority.Sign(loopbackCertificate)
	untrusted := fakeAMQPS(t, certs.New(t).Sign(loopbackCertificate), tls.NoClientCert)
	closed := httptest.NewServer(nil)
	closed.Close()
	for _, c := range []struct {
		// amqps is the address of the AMQPS listener. ownHTTPS is "https" if the node serves HTTPS
		// itself and not through a proxy. want is the URL scheme that the command must choose.
		name, amqps, ownHTTPS, want string
	}{
		{"usable", fakeAMQPS(t, cert, tls.NoClientCert), "", "amqps"},
		{"unreachable", closed.Listener.Addr().String(), "", "amqp"},
		{"needs a client certificate", fakeAMQPS(t, cert, tls.RequireAnyClientCert), "", "amqp"},
		{"unknown CA", untrusted, "", "amqps"},
		{"wrong host name", fakeAMQPS(t, authority.Sign(certs.Template{IPs: []net.IP{net.IPv6loopback}}), tls.NoClientCert), "", "amqps"},
		{"unreachable, with --https-addr", closed.Listener.Addr().String(), "https", "amqps"},
	} {
		_, port, _ := net.SplitHostPort(c.amqps)
		apiURL := serveHTTPS(t, cert, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"asked":"n1","quorum":{},"nodes":[{"id":"n1","amqp":"127.0.0.1:1","https":%[1]q}],"product_name":"TriageMQ","listeners":
				[{"protocol":"amqp","port":1},{"protocol":"amqp/ssl","ip_address":"127.0.0.1","port":%[2]s},{"protocol":%[1]q}]}`, c.ownHTTPS, port)
		}))
		var stderr strings.Builder
		f := &amqpconn.Dialer{Stderr: &stderr, API: &api.Options{URLs: apiURL, CAFile: ca}}
		client, _ := f.API.Open()
		if got, err := f.Endpoints(t.Context(), client); err != nil || !strings.HasPrefix(got[0], c.want+"://") {
			t.Errorf("%s: Endpoints() = %v, %v; want the scheme %s", c.name, got, err, c.want)
		}
		o, err := importer.ParseSource(apiURL+"?cacertfile="+ca, "")
		if err != nil {
			t.Fatal(err)
		}
		if err := o.Connect(t.Context(), &stderr); err != nil || o.AMQPURL.Scheme != c.want {
			t.Errorf("%s: Connect() chose the scheme %s and returned %v, want %s", c.name, o.AMQPURL.Scheme, err, c.want)
		}
		if strings.Count(stderr.String(), "in clear text") != map[string]int{"amqp": 2}[c.want] {
			t.Errorf("%s: stderr = %q, want two warnings about clear text for amqp and none for amqps", c.name, &stderr)
		}
	}

	refusing := "amqps://" + fakeAMQPS(t, cert, tls.RequireAndVerifyClientCert) + "?cacertfile=" + ca + "&certfile=" + certFile + "&keyfile=" + keyFile
	if err := amqpconn.ProbeAMQPS(t.Context(), []string{refusing}); err == nil || strings.Contains(err.Error(), amqpconn.ErrUnusableAMQPS.Error()) {
		t.Errorf("a refused client certificate must not lead to plain AMQP: %v", err)
	}
	f := &amqpconn.Dialer{URLs: "amqps://" + untrusted, API: &api.Options{CAFile: ca}}
	if got, err := f.Endpoints(t.Context(), &api.Client{}); err != nil || got[0] != f.URLs {
		t.Errorf("--ca-file must not hide the system's CAs from --amqp: %v, %v", got, err)
	}
}

func TestReleasedLogins(t *testing.T) {
	b, _ := brokerWith(t, "q")
	other, _ := brokerWith(t, "q")
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	amqp, _ := url.Parse(b.URL)
	twoLogins := " --url " + strings.Replace(b.HTTP, "://", "://ann:text@", 1) + " --amqp amqp://guest:guest@" + amqp.Host
	for _, s := range []step{
		{"queue list --password-file " + empty, exit.OK, ""},
		{"queue list --user guest --password-file " + empty, exit.Refused, "is empty"},
		// The user ann has no permissions for AMQP, so the commands must use the login in --amqp.
		{"user set ann --new-password-file - --tags administrator", exit.OK, ""},
		{"publish q" + twoLogins, exit.OK, ""},
		{"publish q --url " + other.HTTP, exit.OK, ""},
		{"import-from " + other.URL + " --messages-only --management " + other.HTTP + twoLogins, exit.OK, "Moved 1 message"},
	} {
		var out strings.Builder
		code, stderr := runAt(t, b, strings.NewReader("text\n"), &out, strings.Fields(s.line)...)
		if got := out.String() + stderr; code != s.code || !strings.Contains(got, s.want) {
			t.Errorf("%s: exit code %d, output %q; want %d and %q", s.line, code, got, s.code, s.want)
		}
	}
}
