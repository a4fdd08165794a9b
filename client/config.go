package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Config configures a [Client]. Only Endpoints is required. A zero value in any other field selects
// that field's default.
type Config struct {
	// Endpoints lists nodes of one cluster, one node per element. Each has the form
	// "amqp://user:password@host:5672/vhost", "amqps://..." for TLS, or "host:port". To use the
	// virtual host "/", omit the path or write "/%2F".
	//
	// The client connects to any node that responds, and learns the addresses of the other nodes
	// from it. List several nodes so that the client can start while one is down. If the cluster
	// has a standby site, list nodes of both sites.
	//
	// A URL can have these RabbitMQ query parameters: heartbeat, connection_timeout, channel_max,
	// auth_mechanism, cacertfile, certfile, keyfile, verify and server_name_indication. Other
	// parameters are an error. The login, virtual host and parameters of one URL apply to all
	// endpoints. The other fields of Config take precedence over the URL.
	//
	// A standby refuses a connection at once. The client then tries again without waiting for its
	// connection attempts to a lost site to time out.
	Endpoints []string

	// User and Password override the login in Endpoints. If neither place has a login, the client
	// logs in as guest with the password guest.
	User, Password string

	// VirtualHost overrides the virtual host in Endpoints. The default is "/".
	VirtualHost string

	// TokenFile names a file that holds an OAuth 2.0 access token, such as a Kubernetes
	// service-account token. It replaces User and Password. The client reads the file before each
	// login, and updates its open connections when the token in it changes.
	//
	// The client checks the file every second, and sends a new token with connection.update-secret.
	// The token must be for the same user as the old one. [Open] fails immediately if the file
	// holds no token.
	TokenFile string

	// Credentials, if set, is called before each login and replaces User and Password. Use it for
	// tokens that your program fetches, and for rotating passwords. If the result expires, the
	// client calls the function again before that time and updates its open connections. Each
	// connection calls it separately, so it must be safe for concurrent use.
	//
	// Return a token as the Password. The next call comes when three quarters of the token's
	// lifetime have passed. If the function fails or returns the same token, the client tries again
	// at shorter intervals.
	Credentials func(ctx context.Context) (Credentials, error)

	// TLS configures amqps connections. If it is nil, the client trusts the system's certificate
	// authorities. If it has a client certificate and no user is set, the client logs in with the
	// certificate (SASL EXTERNAL).
	TLS *tls.Config

	// Codec encodes Message.Value and decodes bodies for [Typed] handlers. The default is JSON.
	Codec Codec

	// Name is the connection name shown in the web UI and the management API. The default is the
	// program's name and process ID.
	Name string

	// Logger receives events such as lost connections and failed handlers. The default is
	// [slog.Default].
	Logger *slog.Logger

	// OnPublish lists hooks for tracing and metrics. Each hook is called before a message is sent,
	// and may add headers. If a hook returns a function, that function is later called with the
	// result of the publish. It must not block, because it holds up the confirms of other messages.
	// In particular, it must not publish a completion job (Message.AfterBatch), even with Send:
	// that waits for the confirms of the members, which cannot arrive until the function returns.
	OnPublish []func(ctx context.Context, m *Message) func(outcome error)

	// Heartbeat is the AMQP heartbeat interval, in whole seconds. The client switches to another
	// node after two intervals of silence, or immediately if the connection closes. The default is
	// 5 seconds.
	Heartbeat time.Duration

	// DialTimeout limits one attempt to connect and log in. If a node has not responded after 250
	// ms, the client tries the next node in parallel. The default is 10 seconds.
	DialTimeout time.Duration

	// Reconnect is the delay before the next round of attempts, after every endpoint has failed.
	// The default is 50 ms to 5 seconds. While standbys answer, the delay is at most 1 second.
	Reconnect Backoff
}

// These errors report an invalid Config.
var (
	errNoEndpoints = errors.New("client: Config.Endpoints is empty; list at least one node, such as \"amqp://guest:guest@127.0.0.1:5672\"")
	// errEndpoint replaces the error from package url, which would quote the password.
	errEndpoint           = errors.New("invalid URL; use amqp://user:password@host:port/vhost and percent-encode special characters, such as %2F for a slash")
	errEndpointList       = errors.New("it contains several addresses; put each node in its own element of Config.Endpoints, for example with strings.Split")
	errEmptyEndpoint      = errors.New("client: Config.Endpoints contains an empty string; if it comes from an environment variable, check that the variable is set")
	errTLSWithPlainScheme = errors.New("client: Config.TLS is set but Config.Endpoints uses amqp://; use amqps:// or omit the scheme")
	errMixedSchemes       = errors.New("client: Config.Endpoints cannot mix amqp:// and amqps://")
)

// resolvedConfig is a Config with its endpoints parsed and its defaults applied.
type resolvedConfig struct {
	Config
	addrs []string // host:port
	tls   *tls.Config
	uri   uriParameters

	// unusable has an error for each of addrs that can never be dialed. They are fatal only if no
	// other address is left, because a program with one good endpoint works.
	unusable []error
}

// resolve validates c and applies the defaults. It reports all problems at once.
func (c Config) resolve() (resolvedConfig, error) {
	r := resolvedConfig{Config: c}
	var errs []error
	if len(c.Endpoints) == 0 {
		errs = append(errs, errNoEndpoints)
	}
	schemes := map[string]bool{}
	for _, e := range c.Endpoints {
		switch {
		case e == "":
			errs = append(errs, errEmptyEndpoint)
			continue
		case strings.Contains(e, "://"):
		case c.TLS != nil:
			e = "amqps://" + e
		default:
			e = "amqp://" + e
		}
		scheme, err := r.addEndpoint(e)
		if err != nil {
			errs = append(errs, endpointError(e, err))
		}
		schemes[scheme] = true
	}
	if len(r.unusable) == len(r.addrs) {
		errs = append(errs, r.unusable...)
	}
	if schemes["amqp"] && schemes["amqps"] {
		errs = append(errs, errMixedSchemes)
	}
	if schemes["amqp"] && c.TLS != nil {
		errs = append(errs, errTLSWithPlainScheme)
	}
	if schemes["amqps"] {
		switch {
		case c.TLS == nil:
			var err error
			if r.tls, err = r.uri.tls(); err != nil {
				errs = append(errs, fmt.Errorf("client: %w", err))
			}
		case r.uri.needsTLS():
			errs = append(errs, errors.New("client: set TLS options either in Config.TLS or in the endpoint URL, not in both"))
		default:
			r.tls = c.TLS
		}
	}
	if r.uri.external && c.User == "" {
		r.User = ""
	}
	errs = append(errs, c.checkTokenFile())
	if r.User == "" && r.Credentials == nil && (r.tls == nil || len(r.tls.Certificates) == 0 && r.tls.GetClientCertificate == nil) {
		r.User, r.Password = "guest", cmp.Or(r.Password, "guest")
	}
	r.VirtualHost = cmp.Or(r.VirtualHost, "/")
	r.Name = cmp.Or(r.Name, fmt.Sprintf("%s[%d]", filepath.Base(os.Args[0]), os.Getpid()))
	if r.Codec == nil {
		r.Codec = jsonCodec{}
	}
	r.Logger = cmp.Or(r.Logger, slog.Default())
	r.Heartbeat = cmp.Or(r.Heartbeat, r.uri.heartbeat, 5*time.Second)
	r.DialTimeout = cmp.Or(r.DialTimeout, r.uri.timeout, 10*time.Second)
	r.Reconnect = r.Reconnect.withDefaults(Backoff{Min: 50 * time.Millisecond, Max: 5 * time.Second})
	if r.Heartbeat < time.Second || r.DialTimeout < 0 {
		errs = append(errs, errors.New("client: Config.Heartbeat must be at least one second, and Config.DialTimeout must not be negative"))
	}
	return r, errors.Join(errs...)
}

// checkTokenFile reports a token file that cannot work, which Open would otherwise wait for.
func (c Config) checkTokenFile() error {
	if c.TokenFile == "" {
		return nil
	}
	if c.Credentials != nil {
		return errors.New("client: set either Config.TokenFile or Config.Credentials, not both")
	}
	if _, err := readTokenFile(c.TokenFile); err != nil {
		return fmt.Errorf("client: Config.TokenFile: %w", err)
	}
	return nil
}
