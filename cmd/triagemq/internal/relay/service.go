// Package relay runs the relay of package outbox as a service. It waits for the database and the
// cluster, and serves health checks and metrics.
//
// Run has one goroutine for the HTTP server. Handlers have a connection to the database of their
// own, so they cannot delay the relay. Start reading at [Service.Run].
package relay

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/outbox"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/amqpconn"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/database"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
)

const (
	retryInterval = time.Second
	logInterval   = 30 * time.Second
	// dialTimeout is short, so that the log soon says what the relay waits for.
	dialTimeout = 12 * time.Second
	// closeTimeout is short, because unconfirmed rows stay in the table.
	closeTimeout = 2 * time.Second
)

// Service is a relay with its connections.
type Service struct {
	Database     *database.Database
	Table        outbox.Table
	Dialer       *amqpconn.Dialer
	PollInterval time.Duration
	Health       net.Listener // for the health checks and the metrics, or nil; Run closes it
	Logger       *slog.Logger

	started atomic.Pointer[started] // nil until both connections have worked
}

type started struct {
	*outbox.Relay
	client *client.Client
	at     time.Time
}

// Run publishes rows until ctx is done, and then returns nil. It fails only at its start, and only
// for a fault that waiting cannot fix.
func (s *Service) Run(ctx context.Context) error {
	if s.Health != nil {
		defer s.serve()()
	}
	db := s.Database.Open()
	defer db.Close()
	c, err := s.connect(ctx, db)
	if c != nil {
		defer func() { _ = amqpconn.Close(c, closeTimeout) }()
	}
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	relay, err := outbox.NewRelay(db, c, outbox.RelayConfig{Table: s.Table, PollInterval: s.PollInterval, Logger: s.Logger})
	if err != nil {
		return err
	}
	s.started.Store(&started{relay, c, time.Now()})
	s.Logger.Info("outbox: the relay has started", "table", s.Table.Name, "vhost", c.VirtualHost())
	return relay.Run(ctx)
}

// connect waits until the database and the cluster both work. It tries both in each round, so that
// the outage of one does not hide a wrong password for the other.
func (s *Service) connect(ctx context.Context, db *sql.DB) (c *client.Client, _ error) {
	var loggedAt time.Time
	for ; ctx.Err() == nil; sleep.For(ctx, retryInterval) {
		databaseErr := database.CheckAccess(ctx, db, s.Table)
		if refusal := s.Database.Refusal(databaseErr); refusal != nil {
			return c, refusal
		}
		var clusterErr error
		if c == nil {
			c, clusterErr = s.Dialer.Dial(ctx, dialTimeout)
		}
		if amqpconn.IsPermanent(clusterErr) {
			return nil, clusterErr
		}
		err := errors.Join(databaseErr, clusterErr)
		if err == nil {
			return c, nil
		}
		if ctx.Err() == nil && time.Since(loggedAt) >= logInterval {
			loggedAt = time.Now()
			s.Logger.Warn("outbox: the relay is waiting for the database or the cluster", "error", err)
		}
	}
	return c, ctx.Err()
}
