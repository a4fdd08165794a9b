package node

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/certs"
	"github.com/triagemq/triagemq/transport/sqs/sigv4"
)

// TestSQSListeners checks that both listeners serve the same queues, and that the management port
// reports their metrics and the beginning of a shutdown.
func TestSQSListeners(t *testing.T) {
	const free = "127.0.0.1:0"
	authority, cfg := certs.New(t), Default()
	cfg.DataDir, cfg.LogLevel = filepath.Join(t.TempDir(), "data"), "error"
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.GossipAddr, cfg.SQSAddr, cfg.SQSTLSAddr = free, free, free, free, free, free
	cfg.TLSCert, cfg.TLSKey, _ = authority.Files(t.TempDir(), certs.Template{IPs: []net.IP{net.IPv4(127, 0, 0, 1)}})
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close(t.Context())
	_, accepting := n.broker.Accepting()
	select {
	case <-accepting:
	case <-time.After(time.Minute):
		t.Fatal("the node does not accept clients")
	}

	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: authority.Pool()}, DisableKeepAlives: true}}
	expect := func(url string, signed bool, want string) {
		t.Helper()
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if signed {
			sigv4.Signer{KeyID: "guest", Secret: "guest", Region: "us-east-1", Service: "sqs"}.Sign(r, nil, time.Now())
		}
		response, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), want) {
			t.Errorf("%s returned %.1000s, want %s", url, body, want)
		}
	}
	plain, secure := "http://"+n.cfg.SQSAddr, "https://"+n.cfg.SQSTLSAddr
	expect(secure+"/?Action=CreateQueue&QueueName=jobs", true, secure+"/000000000000/jobs")
	expect(plain+"/?Action=ListQueues", true, plain+"/000000000000/jobs")
	expect(secure+"/?Action=ListQueues", false, "MissingAuthenticationToken")
	expect("http://"+n.HTTPAddr()+"/metrics", false, `triagemq_sqs_requests_total{action="CreateQueue",result="Success",service="sqs"} 1`)

	if n.needsDrain() {
		t.Error("the only member of a cluster would delay its shutdown for a load balancer")
	}
	n.drain(t.Context())
	expect("http://"+n.HTTPAddr()+"/readyz", false, "this node is shutting down")
}
