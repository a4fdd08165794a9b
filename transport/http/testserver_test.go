package http

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha512"
	"encoding/base64"
	"encoding/binary"
	"io"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/alone"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// startNode starts a real broker without a cluster, and returns a server for it that is not bound
// to a port.
func startNode(t testing.TB, configure ...func(*broker.Config)) (*Server, *broker.Node) {
	t.Helper()
	cfg := broker.Default()
	cfg.HashIterations = 1
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.Version = "127.0.0.1:5672", "127.0.0.1:15672", "127.0.0.1:7672", "0.1.0"
	for _, f := range configure {
		f(&cfg)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	n, err := alone.Start(ctx, cfg)
	if err != nil {
		t.Fatalf("starting the node: %v", err)
	}
	t.Cleanup(n.Close)
	s := New(Default(), n.Node)
	s.handlers.users.hashPassword = hashCheaply
	return s, n.Node
}

// startAtLevel is like startNode for a cluster that stays at an older feature level. Its clock
// does not advance.
func startAtLevel(t *testing.T, level uint32) *Server {
	t.Helper()
	password, err := hashCheaply("guest")
	if err != nil {
		t.Fatal(err)
	}
	// A node without users would found a cluster at the newest level.
	guest := &command.InitUsers{Name: "guest", Hash: password.Hash, Algorithm: password.Algorithm}
	founder := command.Origin{Node: "founder", Boot: 1}
	state := fsm.New(fsm.Options{})
	state.Apply(1, command.AppendEntry(nil, time.Now().UnixMilli(), [][]byte{
		command.AppendFeatureLevel(nil, level),
		command.AppendOriginOpen(nil, founder),
		command.AppendBatch(nil, founder, 1, guest.Append(nil)),
	}))
	n, err := alone.StartCopy(t.Context(), state.Outline(fsm.NewOutlineScope()))
	if err != nil {
		t.Fatalf("starting the node: %v", err)
	}
	t.Cleanup(n.Close)
	if got := n.FeatureLevel(); got != level {
		t.Fatalf("the feature level is %d, want %d", got, level)
	}
	return New(Default(), n.Node)
}

// hashCheaply hashes a password with one iteration. With the real number, setting a password and
// logging in with it take seconds under the race detector.
func hashCheaply(password string) (broker.PasswordHash, error) {
	iterations, salt := []byte{0, 0, 0, 1}, []byte(rand.Text()[:16])
	key, err := pbkdf2.Key(sha512.New, password, salt, 1, 32)
	hash := base64.StdEncoding.EncodeToString(slices.Concat(iterations, salt, key))
	return broker.PasswordHash{Hash: hash, Algorithm: broker.HashingPBKDF2}, err
}

// The other tests use hashCheaply.
func TestPasswordsAreHashedAtFullCost(t *testing.T) {
	_, n := startNode(t)
	New(Default(), n).runSteps(t, []step{{"PUT", "users/ada", `{"password":"secret","tags":""}`, 201, ""}})
	user, _ := n.User("ada")
	hash, err := base64.StdEncoding.DecodeString(user.Hash)
	if err != nil {
		t.Fatal(err)
	}
	if iterations := binary.BigEndian.Uint32(hash); iterations < 210_000 {
		t.Errorf("the password was hashed with %d iterations, want at least 210,000", iterations)
	}
}

// call sends a request as guest from loopback.
func (s *Server) call(method, path, body string) *httptest.ResponseRecorder {
	return s.callAs("guest", "guest", method, path, body)
}

// callAs sends a request from loopback with the given login. path is relative to /api/.
func (s *Server) callAs(user, password, method, path, body string) *httptest.ResponseRecorder {
	var b io.Reader
	if body != "" {
		b = strings.NewReader(body)
	}
	r := httptest.NewRequest(method, "/api/"+path, b)
	r.RemoteAddr = "127.0.0.1:40000"
	r.SetBasicAuth(user, password)
	w := httptest.NewRecorder()
	s.dispatchAndValidate(w, r)
	return w
}

// testSession stands in for an AMQP client. It runs commands on channel 1 of a broker session.
type testSession struct {
	*session
	t testing.TB
}

func openTestSession(t testing.TB, n *broker.Node, spec broker.SessionSpec) *testSession {
	t.Helper()
	s := &session{outcomes: make(chan outcome, sessionWindow), ended: make(chan struct{})}
	c := &testSession{session: s, t: t}
	b, err := n.OpenSession(t.Context(), spec, c)
	if err != nil {
		t.Fatal(err)
	}
	s.broker = b
	return c
}

// Effect implements broker.Handler. It drops deliveries to consumers. The sessions of the API never
// consume, so a session would take a delivery for the outcome of its next command, and would return
// before that command has been applied.
func (c *testSession) Effect(e *fsm.Effect) {
	if e.Kind == fsm.Delivered && !e.Get {
		return
	}
	c.session.Effect(e)
}

// mustDo runs the command that build returns, and fails the test on an error.
func (c *testSession) mustDo(build func(ref command.Ref) command.Command) outcome {
	c.t.Helper()
	o, err := c.do(c.t.Context(), build)
	if err != nil {
		c.t.Fatal(err)
	}
	return o
}
