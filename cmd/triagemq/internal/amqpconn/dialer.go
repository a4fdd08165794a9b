package amqpconn

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// ConnectTimeout limits how long a command tries to make its first connection. After that, the
// client reconnects by itself without a time limit.
const ConnectTimeout = 30 * time.Second

// CloseTimeout limits how long a command waits at exit for operations in flight.
const CloseTimeout = 30 * time.Second

// Dialer finds the AMQP listeners of a cluster and connects to them.
type Dialer struct {
	API    *api.Options // the login, and the management API for discovery
	URLs   string       // comma-separated AMQP URLs from --amqp; empty for discovery
	VHost  string
	Name   string    // the connection name that the broker shows
	Stderr io.Writer // receives warnings

	apiClient *api.Client // set by Dial
	// unavailable is the reason why the cluster could not serve clients when its endpoints were
	// discovered. It is nil if the cluster was available, or if there was no discovery.
	unavailable error
}

// Dial connects and logs in. It retries until the timeout has passed.
func (d *Dialer) Dial(parent context.Context, timeout time.Duration) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(parent, timeout)
	defer cancel()
	apiClient, err := d.API.Open()
	if err != nil {
		return nil, err
	}
	d.apiClient = apiClient
	conf := client.Config{User: apiClient.User, Password: apiClient.Password, VirtualHost: d.VHost, Name: d.Name}
	if d.URLs != "" && d.VHost == "/" { // the URL may name a virtual host
		conf.VirtualHost = ""
	}
	if conf.Endpoints, err = d.Endpoints(ctx, apiClient); err != nil {
		return nil, err
	}
	if d.OverridesLogin() {
		conf.User, conf.Password = "", ""
	}
	if d.UsesToken(apiClient) {
		useToken(&conf, apiClient)
	}
	var level slog.LevelVar
	level.Set(slog.LevelWarn)
	// The node that responded may be the one that is partitioned, so the client still tries the
	// others. They are expected to close connections, which is not worth a warning.
	if d.unavailable != nil {
		output.Printf(d.Stderr, "Waiting up to %v for a node that accepts clients: %v\n", timeout, d.unavailable)
		level.Set(slog.LevelError)
	}
	conf.Logger = slog.New(slog.NewTextHandler(d.Stderr, &slog.HandlerOptions{Level: &level}))
	c, err := client.Open(ctx, conf)
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return nil, fmt.Errorf("%w. %s", err, api.CAFileAdvice)
	}
	if err != nil && ctx.Err() == nil { // Open waits unless the login or its configuration is wrong.
		err = permanentError{err}
	}
	if err != nil {
		return nil, cmp.Or(d.ExplainUnavailable(parent, err), WithExitCode(err))
	}
	level.Set(slog.LevelWarn) // A worker's failed jobs are logged as warnings.
	return c, nil
}

type permanentError struct{ error }

// Unwrap returns the cause.
func (e permanentError) Unwrap() error { return e.error }

// IsPermanent reports whether waiting cannot fix an error of Dial.
func IsPermanent(err error) bool {
	code := exit.CodeOf(err)
	return code == exit.Usage || code == exit.Refused || errors.As(err, new(permanentError)) ||
		errors.As(err, new(api.TLSError)) || errors.As(err, new(*tls.CertificateVerificationError))
}

// ExplainUnavailable returns the reason why the cluster cannot serve clients, if that may be the
// cause of err. Otherwise it returns nil. An AMQP client cannot see the reason itself, because it
// only sees closed connections and missing responses.
func (d *Dialer) ExplainUnavailable(ctx context.Context, err error) error {
	if err == nil || d.URLs != "" || errors.Is(err, client.ErrRefused) {
		return nil
	}
	status, failed := api.GetCluster(ctx, d.apiClient)
	if unavailable := status.CheckServesClients(); failed == nil && unavailable != nil {
		return &exit.Error{Code: exit.Failed, Err: fmt.Errorf("%w. Run \"triagemq doctor\" for details", unavailable)}
	}
	return nil
}

// WithExitCode attaches the matching exit code to an error of package client.
func WithExitCode(err error) error {
	switch {
	case errors.Is(err, client.ErrRefused):
		return &exit.Error{Code: exit.Refused, Err: err}
	case errors.Is(err, client.ErrUnknownOutcome):
		return &exit.Error{Code: exit.Unknown, Err: err}
	}
	return err
}

// Close closes a client and waits up to timeout for operations in flight. It returns an error if
// some of them have not finished.
func Close(c *client.Client, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return c.Close(ctx)
}
