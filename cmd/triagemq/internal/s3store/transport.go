package s3store

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/transport/text"
)

const (
	dialTimeout  = 10 * time.Second
	stallTimeout = time.Minute // for which a connection may transfer nothing
)

func newTransport() (*http.Transport, error) {
	authorities, err := readAuthorities()
	if err != nil {
		return nil, err
	}
	dialer := &net.Dialer{Timeout: dialTimeout}
	return &http.Transport{
		Proxy:              http.ProxyFromEnvironment,
		DialContext:        dialWithStallTimeout(dialer.DialContext),
		TLSClientConfig:    &tls.Config{RootCAs: authorities, MinVersion: tls.VersionTLS12},
		IdleConnTimeout:    stallTimeout / 2,
		DisableCompression: true,
	}, nil
}

// readAuthorities returns the system's certificate authorities and those in AWS_CA_BUNDLE, or nil
// for only the system's.
func readAuthorities() (*x509.CertPool, error) {
	path := setting("AWS_CA_BUNDLE")
	if path == "" {
		return nil, nil
	}
	bundle, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	if bundle, err = text.UTF8(bundle); err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s is not a PEM file", path)
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	if !pool.AppendCertsFromPEM(bundle) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s contains no PEM certificate", path)
	}
	return pool, nil
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

func dialWithStallTimeout(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return stallConn{conn}, nil
	}
}

// stallConn extends both deadlines with each read and write, because the HTTP client already waits
// for the response while it sends a request.
type stallConn struct{ net.Conn }

func (c stallConn) Read(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // fails only if the read fails too
	return c.Conn.Read(b)
}

func (c stallConn) Write(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout))
	return c.Conn.Write(b)
}

// completion is in the context of a request that completes an upload, under completionKey.
type completion struct {
	ifAbsent bool         // the request must not replace an object
	sent     atomic.Int32 // how often the library has sent it
}

type completionKey struct{}

// completionTransport counts the requests of a completion. It also adds the header If-None-Match,
// which the library cannot send with them.
type completionTransport struct{ next http.RoundTripper }

func (t completionTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	c, completes := r.Context().Value(completionKey{}).(*completion)
	if !completes || !r.URL.Query().Has("uploadId") {
		return t.next.RoundTrip(r)
	}
	c.sent.Add(1)
	if c.ifAbsent {
		r = r.Clone(r.Context())
		r.Header.Set("If-None-Match", "*")
	}
	return t.next.RoundTrip(r)
}
