package outbound

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// never is a limit that no test reaches.
const never = time.Hour

// listen returns a port that completes TCP connections, and never answers.
func listen(t *testing.T) net.Listener {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener
}

func get(ctx context.Context, transport http.RoundTripper, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func TestHandshakeThatHangsLeaksNoSocket(t *testing.T) {
	limits := Limits{Dial: never, Handshake: 20 * time.Millisecond, Silence: never}
	for name, transport := range map[string]http.RoundTripper{
		"Transport": limits.Transport(nil), "PerRequest": limits.PerRequest(nil),
	} {
		listener := listen(t)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- get(ctx, transport, "https://"+listener.Addr().String()) }()
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		cancel() // This ends the request, but not its handshake.
		<-ended
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s left the socket open", name)
		}
		conn.Close()
	}
}

func TestDialHasALimit(t *testing.T) {
	limits := Limits{Dial: -time.Second, Handshake: never, Silence: never}
	address := listen(t).Addr().String()
	_, watchedErr := limits.DialContext(t.Context(), "tcp", address)
	_, plainErr := limits.DialForHandshake(t.Context(), "tcp", address)
	for _, err := range []error{watchedErr, plainErr} {
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a dial without any time returned %v, want a timeout", err)
		}
	}
}

func TestHandshakeOfAnotherProtocolHasALimit(t *testing.T) {
	limits := Limits{Dial: never, Handshake: time.Millisecond, Silence: never}
	conn, err := limits.DialForHandshake(t.Context(), "tcp", listen(t).Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Read() = %v, want a timeout", err)
	}
}

func TestOnlySilenceEndsAConnection(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		go io.Copy(io.Discard, far)
		conn := ToService().Watch(near)
		failed := make(chan error)
		go func() {
			_, err := conn.Read(make([]byte, 1))
			failed <- err
		}()
		start := time.Now()
		for range 10 { // An upload keeps the wait for its response alive.
			time.Sleep(30 * time.Second)
			if _, err := conn.Write([]byte{1}); err != nil {
				t.Fatal(err)
			}
		}
		if err := <-failed; !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Read() = %v, want a timeout", err)
		}
		if got := time.Since(start); got != 6*time.Minute {
			t.Errorf("the read failed after %v, want 6 minutes", got)
		}
	})
}

func TestRequestMayBeSilentUntilItsDeadline(t *testing.T) {
	// A TLS handshake reads and writes in one goroutine. Without TLS, a read that times out closes
	// the socket, and a late write may report that instead of the timeout.
	transport := Limits{Dial: never, Handshake: never, Silence: 20 * time.Millisecond}.PerRequest(nil)
	silent := "https://" + listen(t).Addr().String()
	if err := get(t.Context(), transport, silent); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a request without a deadline returned %v, want a timeout", err)
	}

	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	transport = Limits{Dial: never, Handshake: never, Silence: -time.Second}.PerRequest(nil)
	ctx, cancel := context.WithTimeout(t.Context(), never)
	defer cancel()
	if err := get(ctx, transport, server.URL); err != nil {
		t.Errorf("a request with a deadline returned %v", err)
	}
}

func TestSilenceOutlastsATimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{
		time.Second:   time.Minute,
		time.Minute:   time.Minute + 5*time.Second,
		time.Hour:     time.Hour + 5*time.Second,
		math.MaxInt64: math.MaxInt64,
	} {
		if got := ToService().Allowing(timeout).Silence; got != want {
			t.Errorf("with a timeout of %v, the limit for silence is %v, want %v", timeout, got, want)
		}
	}
}
