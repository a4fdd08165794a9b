package cli

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
	"github.com/triagemq/triagemq/testing/certs"
	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/testing/ports"
)

// tlsNode is a node with HTTPS and AMQPS listeners and a certificate for 127.0.0.1.
type tlsNode struct{ http, https, amqps, ca string }

func startTLSNode(t *testing.T) tlsNode {
	t.Helper()
	lease, err := ports.Take(2)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(lease.Close)
	conf, ca := node.Default(), ""
	conf.DataDir, conf.LogLevel = t.TempDir(), "error"
	conf.AMQPAddr, conf.HTTPAddr, conf.PeerAddr, conf.GossipAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	conf.HTTPSAddr, conf.AMQPSAddr = fmt.Sprint("127.0.0.1:", lease.Ports[0]), fmt.Sprint("127.0.0.1:", lease.Ports[1])
	conf.TLSCert, conf.TLSKey, ca = certs.New(t).Files(t.TempDir(), certs.Template{IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
	n, err := node.Open(conf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close(context.Background()) })
	return tlsNode{n.HTTPAddr(), conf.HTTPSAddr, conf.AMQPSAddr, ca}
}

func TestHTTPS(t *testing.T) {
	n := startTLSNode(t)
	secure := "--ca-file " + n.ca + " --url https://" + n.https
	plain, _ := brokerWith(t)
	expect := func(t *testing.T, s step) {
		var out strings.Builder
		code, stderr := runAt(t, plain, strings.NewReader("text\n"), &out, strings.Fields(s.line)...)
		if got := out.String() + stderr; code != s.code || !strings.Contains(got, s.want) || s.code == exit.Failed && strings.Contains(got, "at most") {
			t.Errorf("%s: exit code %d, output %q; want %d and %q", s.line, code, got, s.code, s.want)
		}
	}
	for _, s := range []step{
		// This command waits until the node is ready.
		{"message move none --to none " + secure, exit.Refused, ""},
		{"queue add q " + secure, exit.OK, ""},
		{"publish q " + secure, exit.OK, ""},
		{"consume q --count 1 --exec cat " + secure, exit.OK, "text"},
		// The test certificate expires in an hour.
		{"doctor " + secure, exit.Unhealthy, "certificate"},
		{"cluster members " + secure, exit.OK, "https://" + n.https},
		{"publish q " + secure, exit.OK, ""},
		{"import-from https://" + n.https, exit.Failed, "Add ?cacertfile=FILE"},
		{"import-from https://" + n.https + "?cacertfile=" + n.ca, exit.OK, "Moved 1 message"},
		{"import-from " + plain.URL + " --management " + plain.HTTP + " " + secure, exit.OK, "Moved 1 message"},
		{"queue list --url https://" + n.https, exit.Failed, "unknown certificate authority. Pass the CA certificate with --ca-file"},
		{"message delete q --url https://" + n.https + ",https://" + n.https, exit.Failed, "unknown certificate authority"},
		{"queue list " + strings.Replace(secure, "https://127.0.0.1", "https://localhost", 1), exit.Failed, "not valid for the host name localhost"},
		{"queue list --url http://" + n.https, exit.Refused, "is an HTTPS port"},
		{"queue list --url https://" + n.http, exit.Failed, "is a plain HTTP port"},
	} {
		expect(t, s)
	}
	// The command retries until its timeout. The fake clock is paused while the command waits
	// for a socket, so the timeout cannot cut off the first handshake.
	now := time.Now().Round(0)
	faketime.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now)) // The fake clock starts before the certificate is valid.
		expect(t, step{"publish q --timeout 1s --amqp amqps://" + n.amqps, exit.Failed, "Pass the CA certificate with --ca-file"})
	})
}

// TestHTTPSNeverFallsBackToClearText simulates a node that serves HTTPS itself and has no AMQPS
// listener. No command may connect to it without TLS.
func TestHTTPSNeverFallsBackToClearText(t *testing.T) {
	clear := listen(t, func(c net.Conn) {
		t.Error("a command connected without TLS")
		c.Close()
	})
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/api/cluster":
			fmt.Fprintf(w, `{"asked":"n1","leader":"n1","quorum":{},"nodes":[{"id":"n1","server":"1","https":%[2]q,"http":%[1]q,"amqp":%[1]q},{"id":"n2","server":"2","http":%[1]q}]}`, clear, r.Host)
		case "/api/overview":
			fmt.Fprintf(w, `{"product_name":"TriageMQ","listeners":[{"protocol":"https"},{"protocol":"amqp","ip_address":"127.0.0.1","port":%s}]}`, strings.TrimPrefix(clear, "127.0.0.1:"))
		case "/api/cluster/leave":
		default:
			http.Redirect(w, r, "http://"+clear+r.URL.Path, http.StatusTemporaryRedirect)
		}
	}))
	authority, template := certs.New(t), certs.Template{IPs: []net.IP{net.IPv4(127, 0, 0, 1)}}
	_, _, ca := authority.Files(t.TempDir(), template)
	proxy.TLS = &tls.Config{Certificates: []tls.Certificate{authority.Sign(template)}}
	proxy.StartTLS()
	defer proxy.Close()
	for _, s := range []step{
		{"doctor", exit.Failed, "redirects to http://"},
		{"cluster status", exit.OK, ""},
		{"cluster remove n2", exit.Failed, "redirects to http://"},
		{"cluster leave", exit.OK, "n2"},
		{"publish q", exit.Failed, "no AMQPS listener"},
		{"consume q", exit.Failed, "no AMQPS listener"},
		{"import-from amqp://" + clear, exit.Failed, "no AMQPS listener"},
		{"import-from " + proxy.URL + "?cacertfile=" + ca + " --amqp amqps://" + fakeAMQPS(t, authority.Sign(template), tls.NoClientCert), exit.Failed, "no AMQPS listener"},
	} {
		var out strings.Builder
		code, stderr := runAt(t, &clienttest.Broker{HTTP: proxy.URL}, nil, &out, append(strings.Fields(s.line), "--ca-file", ca)...)
		if got := out.String() + stderr; code != s.code || !strings.Contains(got, s.want) {
			t.Errorf("%s: exit code %d, output %q; want %d and %q", s.line, code, got, s.code, s.want)
		}
	}
}
