package amqp

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/descriptor"
	"github.com/triagemq/triagemq/transport/wire"
)

// Config configures a Server. Start from Default, which returns a complete configuration.
type Config struct {
	Version     string // reported in the server properties
	ClusterName string // reported in the server properties
	// ClusterID returns the ID for the server properties. It may be nil.
	ClusterID func() string

	// FrameMaxBytes is the frame_max offered in connection.tune, from 4 KiB to 1 MiB. The default
	// is 128 KiB.
	FrameMaxBytes uint32
	// ChannelMax is the channel_max offered in connection.tune, from 1 to 2047. The default is
	// 2047.
	ChannelMax uint16
	// Heartbeat is the interval offered in connection.tune, in whole seconds. Zero offers no
	// heartbeats. The default is 60 s.
	Heartbeat time.Duration
	// MessageBytesMax is the largest message body, at most 30 MiB. A larger body closes the channel
	// with code 406. The default is 16 MiB.
	MessageBytesMax int

	// CertificateName selects the name in a client certificate that SASL EXTERNAL uses as the user
	// name. The default is CommonName.
	CertificateName CertificateName
	// AnonymousUser is the user for SASL ANONYMOUS logins. If it is empty, which is the default,
	// that mechanism is not offered.
	AnonymousUser string

	// HandshakeTimeout limits the time from accept to connection.open, including the wait for the
	// node to accept clients. The default is 10 s.
	HandshakeTimeout time.Duration
	// OpenTimeout limits how long opening the session in the replicated log may take, including
	// elections. The default is 30 s.
	OpenTimeout time.Duration
	// CloseTimeout is how long a client has to close its socket after the connection has ended. The
	// default is 30 s.
	CloseTimeout time.Duration
	// StopTimeout caps CloseTimeout while the server is stopping, and for clients that never opened
	// a session. The default is 5 s.
	StopTimeout time.Duration
	// LoginDelay is the delay before the socket of a refused login is closed. The default is 1
	// s.
	LoginDelay time.Duration
	// HandshakesPerAddress limits the concurrent handshakes from one IP address. The default is
	// 512.
	HandshakesPerAddress int
	// ConnectionsMax limits the number of connections. Further sockets are closed immediately. The
	// default is 80% of the file descriptor limit.
	ConnectionsMax int
	// OtherConnections, if not nil, returns the number of connections on other ports that count
	// against ConnectionsMax.
	OtherConnections func() int

	// OutputBytesMax is the amount of unsent output above which the server stops reading from a
	// connection. The default is 1 MiB.
	OutputBytesMax int
	// PartialBytesMax limits one connection's partly received messages and uncommitted
	// transactions. Exceeding it closes the connection with code 506. The default is 64 MiB.
	PartialBytesMax int
	// IntakeBytesMax limits the total size of the bodies above 64 KiB that all connections are
	// receiving. One such body is always admitted. The default is 256 MiB.
	IntakeBytesMax int
	// TxBytesMax limits the uncommitted transactions of all connections. Exceeding it closes the
	// connection with code 506. The default is 256 MiB.
	TxBytesMax int
	// ReplayBytesPerSecond limits the total rate at which stream consumers read the backlog that
	// they have after a start, a takeover or a reset. The default is 0, which means no limit.
	ReplayBytesPerSecond int64
	// StreamLimits are the limits that stream consumers share with the node's other front ends. If
	// it is set, it replaces ReplayBytesPerSecond.
	StreamLimits *cursor.Limits
	// WindowMessages is a consumer's credit window: the number of messages that may be delivered to
	// it but not yet written to its socket. The default is 1,000.
	WindowMessages uint32
	// WindowBytes is the credit window in body bytes. The consumers of one connection share it. The
	// default is 1 MiB.
	WindowBytes uint32
	// WriteStallMax is how long a client without heartbeats may accept no output before it is
	// disconnected. The default is 60 s.
	WriteStallMax time.Duration
	Logger        hclog.Logger
}

// Default returns the default configuration, which matches what RabbitMQ's users expect.
func Default() Config {
	return Config{
		Version:              "0.0.0",
		ClusterName:          "triagemq",
		FrameMaxBytes:        128 << 10,
		ChannelMax:           2047,
		Heartbeat:            60 * time.Second,
		MessageBytesMax:      16 << 20,
		CertificateName:      CommonName,
		HandshakeTimeout:     10 * time.Second,
		OpenTimeout:          30 * time.Second,
		CloseTimeout:         30 * time.Second,
		StopTimeout:          5 * time.Second,
		LoginDelay:           time.Second,
		HandshakesPerAddress: 512,
		ConnectionsMax:       descriptor.Limit() * 8 / 10,
		OutputBytesMax:       1 << 20,
		PartialBytesMax:      64 << 20,
		IntakeBytesMax:       256 << 20,
		TxBytesMax:           256 << 20,
		WindowMessages:       1000,
		WindowBytes:          1 << 20,
		WriteStallMax:        60 * time.Second,
		Logger:               hclog.NewNullLogger(),
	}
}

// messageBytesLimit is the upper bound of Config.MessageBytesMax. It leaves room in a command for
// the properties and names.
const messageBytesLimit = command.BytesMax - 2<<20

// Validate checks the configuration and reports all problems at once.
func (c *Config) Validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("amqp: "+format, args...))
		}
	}
	check(c.FrameMaxBytes >= wire.FrameMinMax && c.FrameMaxBytes <= 1<<20, "frame_max must be between %d bytes and 1 MiB, got %d", wire.FrameMinMax, c.FrameMaxBytes)
	check(c.ChannelMax >= 1 && c.ChannelMax <= 2047, "channel_max must be between 1 and 2047, got %d", c.ChannelMax)
	check(c.Heartbeat >= 0 && c.Heartbeat%time.Second == 0 && c.Heartbeat <= 65535*time.Second, "heartbeat must be a whole number of seconds between 0 and 65535, got %v", c.Heartbeat)
	check(c.MessageBytesMax >= 1 && c.MessageBytesMax <= messageBytesLimit, "maximum message size must be between 1 and %d bytes, got %d", messageBytesLimit, c.MessageBytesMax)
	check(c.PartialBytesMax >= c.MessageBytesMax, "limit on partly received messages (%d bytes) is below the maximum message size (%d bytes)", c.PartialBytesMax, c.MessageBytesMax)
	check(slices.Contains([]CertificateName{CommonName, DistinguishedName, SubjectAlternativeName}, c.CertificateName), "certificate name must be common_name, distinguished_name or subject_alternative_name, got %q", c.CertificateName)
	for name, d := range map[string]time.Duration{"handshake timeout": c.HandshakeTimeout, "open timeout": c.OpenTimeout,
		"close timeout": c.CloseTimeout, "stop timeout": c.StopTimeout, "write stall limit": c.WriteStallMax} {
		check(d > 0, "%s must be positive, got %v", name, d)
	}
	check(c.ReplayBytesPerSecond >= 0, "replay rate must not be negative, got %d", c.ReplayBytesPerSecond)
	check(c.LoginDelay >= 0, "login delay must not be negative, got %v", c.LoginDelay)
	for name, n := range map[string]int{"handshakes per address": c.HandshakesPerAddress, "connections": c.ConnectionsMax,
		"output bytes": c.OutputBytesMax, "intake bytes": c.IntakeBytesMax, "transaction bytes": c.TxBytesMax, "window messages": int(c.WindowMessages), "window bytes": int(c.WindowBytes)} {
		check(n >= 1, "limit on %s must be positive, got %d", name, n)
	}
	check(c.Logger != nil, "a logger is required")
	return errors.Join(errs...)
}
