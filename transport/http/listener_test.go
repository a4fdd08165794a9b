package http

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	nethttp "net/http"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/transport/httpport"
)

// asGuest is the header line that logs in as guest.
const asGuest = "Authorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n"

// rawClient writes HTTP by hand, so that it can stop halfway.
type rawClient struct {
	net.Conn
	t *testing.T
}

// startListener opens a server's listener, and returns a function that connects to it and sends a
// text.
func startListener(t *testing.T, s *Server) (dial func(text string) rawClient) {
	addr, err := s.Open("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	// This runs after the clients have hung up. A forced close would not wait for a connection that
	// net/http keeps for 500 ms after it has rejected an upload.
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := s.Close(ctx); err != nil {
			t.Errorf("closing the server: %v", err)
		}
	})
	return func(text string) rawClient {
		conn, err := net.Dial("tcp", addr.String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(time.Minute))
		c := rawClient{conn, t}
		c.send(text)
		return c
	}
}

func (c rawClient) send(text string) {
	c.t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		c.t.Fatal(err)
	}
}

// want reads a response and checks its status and a substring of its body.
func (c rawClient) want(status int, contains string) {
	c.t.Helper()
	reply, err := nethttp.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		c.t.Fatalf("reading the response: %v, want status %d", err, status)
	}
	if body, _ := io.ReadAll(reply.Body); reply.StatusCode != status || !strings.Contains(string(body), contains) {
		c.t.Errorf("response = %d %s, want %d with %q", reply.StatusCode, body, status, contains)
	}
}

// wantClosed checks that the server closes the connection without sending anything more.
func (c rawClient) wantClosed() {
	c.t.Helper()
	if n, err := io.Copy(io.Discard, c); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Errorf("read %d bytes (error: %v), want the server to close the connection without a response", n, err)
	}
}

// requestHead returns the request line and headers of a request whose body has the given length.
func requestHead(method, path, header string, length int) string {
	return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: x\r\n%sContent-Length: %d\r\n\r\n", method, path, header, length)
}

// await spins until the condition holds for the server's port.
func (s *Server) await(holds func(httpport.Usage) bool) {
	for !holds(s.port.Usage()) {
		runtime.Gosched()
	}
}

// changeLimits gives a server that has not been opened a port with other limits.
func (s *Server) changeLimits(change func(*httpport.Limits)) {
	limits := httpport.LimitsFor(s.cfg.BodyBytesMax)
	change(&limits)
	s.port = httpport.New(nethttp.HandlerFunc(s.dispatch), limits, s.log)
}

func TestIdleConnectionsAreEvicted(t *testing.T) {
	s, _ := startNode(t)
	s.changeLimits(func(l *httpport.Limits) { l.ConnectionsMax, l.HeaderTimeout = 8, time.Minute })
	dial := startListener(t, s)
	upload := dial(requestHead("PUT", "/api/queues/%2F/q", asGuest, 2) + "{")
	s.await(func(u httpport.Usage) bool { return u.Transferring > 0 })
	first := dial("GET /")
	for range 20 {
		dial("GET /")
	}
	dial(requestHead("GET", "/healthz", "", 0)).want(200, "ok")
	first.wantClosed()
	upload.send("}")
	upload.want(201, "")
}

func TestHeadersBeforeALoginShareABudget(t *testing.T) {
	s, _ := startNode(t)
	s.changeLimits(func(l *httpport.Limits) { l.HeaderTimeout = time.Minute })
	dial := startListener(t, s)
	padding := "Padding: " + strings.Repeat("x", 30<<10) + "\r\n"
	first := dial("GET / HTTP/1.1\r\n" + padding)
	s.await(func(u httpport.Usage) bool { return u.AnonymousBytes > len(padding) })
	for range httpport.AnonymousBytesMax / (20 << 10) {
		dial("GET / HTTP/1.1\r\n" + padding)
	}
	first.wantClosed()
	dial(requestHead("GET", "/api/whoami", asGuest+padding, 0)).want(200, "guest")
	dial(requestHead("GET", "/api/whoami", asGuest+strings.Repeat("A: b\r\n", httpport.HeaderFieldsMax), 0)).want(431, "header fields")
}

func TestRejectedUploadGetsResponse(t *testing.T) {
	s, _ := startNode(t)
	dial, body := startListener(t, s), strings.Repeat("x", 16<<20)
	dial(requestHead("POST", "/api/session", "", len(body))+body).want(400, "at most 4096 bytes")
	dial(requestHead("POST", "/api/definitions", "", len(body))+body).want(401, "Login failed")
}

func TestSlowUploadIsEvicted(t *testing.T) {
	s, _ := startNode(t)
	s.changeLimits(func(l *httpport.Limits) { l.MemoryBytes = 1 << 20 })
	dial, body := startListener(t, s), "{}"+strings.Repeat(" ", 1<<20)
	slow := dial(requestHead("POST", "/api/definitions", asGuest, len(body)) + body[:len(body)-1])
	s.await(func(u httpport.Usage) bool { return u.Overdraft })
	dial(requestHead("POST", "/api/definitions", asGuest, len(body))+body).want(204, "")
	slow.wantClosed()
}

func TestKeepAliveIsLimited(t *testing.T) {
	s, _ := startNode(t)
	s.changeLimits(func(l *httpport.Limits) { l.ConnectionsMax = 8 })
	dial, probe := startListener(t, s), requestHead("GET", "/healthz", "", 0)
	first := dial(probe)
	first.want(200, "ok")
	second := dial(probe)
	second.want(200, "ok")
	second.wantClosed()
	first.send(probe)
	first.want(200, "ok")
}
