package amqp

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/transport/wire"
)

// phase is where a connection stands.
//
//	opening ──open-ok──▶ running ──▶ closing (connection.close sent: close-ok is awaited, nothing else is sent)
//	   └────────────────────┴─────▶ closed  (close-ok is sent, or the socket is lost)
type phase uint8

const (
	phaseOpening phase = iota
	phaseRunning
	phaseClosing
	phaseClosed
)

// Reasons for which the reader stops that are not I/O errors.
var (
	errClientCloses = errors.New("closed by the client")
	errEnded        = errors.New("ended by the broker")
	errSilent       = errors.New("no sign of life from the client")
)

// connection is one client. Fields above mu belong to the reader goroutine, or do not change once the writer runs.
type connection struct {
	server *Server
	config *Config
	tcp    net.Conn
	socket net.Conn // tcp, paced, below TLS where the door asks for it
	log    hclog.Logger

	traffic broker.Traffic // of tcp

	name         string // "peer -> local"
	tlsVersion   string // "" = no TLS
	client       client
	user         string
	impersonates bool   // its tags let the user publish in other users' names
	mechanism    string // by which the user logged in
	vhost        string
	since        time.Time
	tuned        wire.ConnectionTune // what was agreed on

	ctx        context.Context // ends when the socket is lost or given up: whatever the reader waits for is in vain
	lost       context.CancelCauseFunc
	session    Session
	in         *wire.Reader
	armed      time.Time // when the read deadline was last set; zero: it must be set again
	commands   *buffer   // decoded and not yet submitted; nil while there are none
	tail       *channel  // whose unfinished publish is the end of commands
	tailStart  int
	partial    int  // bytes of unfinished publishes of all channels
	inTx       int  // of those, what transactions keep
	reserved   int  // bytes of the intake
	growth     int  // commands that make something, since they were last awaited
	published  bool // something that publishes was decoded in this read: publishers were not held then
	gatherer   gatherer
	recent     *channel // of the last frame: they come in runs
	publish    wire.BasicPublish
	gate       context.Context // what AwaitPublish is called with; see awaitGate
	leaveGate  context.CancelFunc
	lastOpened uint32         // incarnation of the channel opened last
	replying   sync.WaitGroup // mandatory direct replies that may still come back

	held         atomic.Bool   // the reader waits for the broker, not for the peer
	yieldTold    bool          // the writer's own: a long delay has been logged
	writerSignal chan struct{} // capacity 1
	writerDone   chan struct{}
	readerSignal chan struct{} // capacity 1: see wakeReader

	mu          sync.Mutex // guards what follows
	phase       phase
	out         *buffer // encoded and not yet taken by the writer; nil while there is nothing
	writing     int     // bytes that the writer has taken and not yet written
	writerRuns  bool
	finishing   bool      // the writer is to end once all is written
	hangsUp     bool      // and to end our side of the socket with it
	asked       bool      // the client closes, and all before is being carried out
	saidAt      time.Time // when all was said: see leave.go; zero before
	channels    map[uint16]*channel
	confirming  []*channel  // those with confirms that Flush has to write
	yield       yield       // of out
	delivered   []*consumer // those with deliveries in out
	due         []*consumer // those that want a grant
	gets        int         // basic.get under way
	readerAt    readerPlace
	woken       bool
	awaiting    context.CancelFunc // cancels what the reader waits for at placeAwaiting
	blocked     string             // why publishers are held; "" = they are not
	publishes   bool
	consumes    bool // it has been sent a delivery, and never yields
	toldBlocked bool
}

// client is what its properties say.
type client struct {
	name             string
	properties       []byte
	cancelNotify     bool
	blocked          bool
	authFailureClose bool
	nackReason       bool
	knownHosts       bool
	commitRefused    bool
	knowsUs          bool // it announces a capability that only TriageMQ has
}

// newConnection takes a socket over; secrets is nil for a door without TLS.
func newConnection(s *Server, tcp net.Conn, secrets *tls.Config) *connection {
	tcp = detachable(tcp)
	name := tcp.RemoteAddr().String() + " -> " + tcp.LocalAddr().String()
	c := &connection{
		server:       s,
		config:       &s.config,
		tcp:          tcp,
		log:          s.log.With("connection", name),
		name:         name,
		since:        time.Now(),
		in:           wire.NewReader(),
		writerSignal: make(chan struct{}, 1),
		writerDone:   make(chan struct{}),
		readerSignal: make(chan struct{}, 1),
		channels:     make(map[uint16]*channel),
	}
	c.traffic.Pending = c.pending
	c.socket = &pacedSocket{Conn: tcp, c: c}
	if secrets != nil {
		c.socket = tls.Server(c.socket, secrets)
	}
	c.ctx, c.lost = context.WithCancelCause(context.Background())
	return c
}

// serve is the life of a connection until all is said, on its reader goroutine. seeOff follows.
func (c *connection) serve() {
	defer c.giveBack()
	err := c.handshake()
	c.server.handshakeOver(c)
	c.startWriter()
	if err != nil {
		c.end(err)
		c.log.Info("connection refused", "reason", err)
		return
	}
	c.log.Info("connection opened", "user", c.user, "vhost", c.vhost, "name", c.client.name)
	err = c.read()
	if c.ctx.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, net.ErrClosed)) { // it was given up, mostly by the writer
		err = context.Cause(c.ctx)
	}
	c.end(err)
	c.log.Info("connection closed", "reason", err)
}

// giveBack returns what unfinished messages and transactions held of the server's.
func (c *connection) giveBack() {
	c.server.inTx.Add(-int64(c.inTx))
	if c.reserved > 0 {
		c.server.intake.release(c.reserved)
	}
}

func (c *connection) setPhase(p phase) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.phase = p
}

// closeSession ends the session in the log. A client that asked for it is not told that the node would have ended it, too.
func (c *connection) closeSession(asked bool) {
	if c.session == nil {
		return
	}
	c.mu.Lock()
	c.asked = asked
	c.mu.Unlock()
	c.held.Store(true)
	defer c.held.Store(false)
	c.session.Close(context.Background()) // bounded by the session itself; the socket's loss must not cut it short
}

// closeLocked tells the peer of an exception, once. Called with mu held, from any goroutine.
func (c *connection) closeLocked(x *exception) {
	if c.phase == phaseClosing || c.phase == phaseClosed {
		return
	}
	c.flushConfirms()
	if c.phase == phaseRunning {
		c.log.Warn("closing connection", "reason", x)
	}
	c.phase = phaseClosing
	c.encoder().b = x.connectionClose().AppendFrame(c.out.b, 0)
	c.signalWriter()
	c.wakeReader()
}

func (x *exception) connectionClose() *wire.ConnectionClose {
	return &wire.ConnectionClose{ReplyCode: uint16(x.code), ReplyText: x.replyText(), ClassID: x.method.Class(), MethodID: x.method.Method()}
}

// handleConnectionFrame takes a frame of channel 0.
func (c *connection) handleConnectionFrame(f wire.Frame) error {
	if f.Type != wire.FrameMethod {
		return exceptionf(unexpectedFrame, 0, "expected method frame, got non method frame instead on channel 0")
	}
	id, arguments, err := wire.SplitMethod(f.Payload)
	if err != nil {
		return malformed(0, err)
	}
	switch id {
	case wire.IDConnectionClose:
		return errClientCloses
	case wire.IDConnectionCloseOk:
		return nil // left over from closing at the same time
	case wire.IDConnectionUpdateSecret:
		var m wire.ConnectionUpdateSecret
		if err := m.Decode(arguments); err != nil {
			return malformed(id, err)
		}
		c.mu.Lock() // passwords do not expire: there is nothing to renew
		c.encoder().b = (&wire.ConnectionUpdateSecretOk{}).AppendFrame(c.out.b, 0)
		c.signalWriter()
		c.mu.Unlock()
		return nil
	}
	if wire.NewMethod(id) == nil {
		return exceptionf(commandInvalid, id, "unknown method %v", id)
	}
	return exceptionf(channelError, id, "unexpected method %v on channel 0", id)
}

// malformed is the exception for what does not decode: RabbitMQ has 501 for all of it, but for properties (502).
func malformed(method wire.MethodID, err error) *exception {
	if errors.Is(err, wire.ErrUTF8) {
		method = 0
	}
	return &exception{frameError, err.Error(), method}
}

// isTimeout tells a deadline that passed from a broken socket.
func isTimeout(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }
