package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/amqpconn"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// Source is the broker from which an import moves messages.
type Source struct {
	*api.Client         // its management API
	AMQPURL     url.URL // includes the login, but no virtual host
	vhost       string  // the virtual host in the URL, if any

	// host is set if the user gave the URL of the management API. Connect then looks up the AMQP
	// port.
	host string
	// otherAPIURL is tried if the default port of an https:// URL does not serve HTTPS.
	otherAPIURL string

	isTriageMQ bool
	version    string // the RabbitMQ version
	noStats    bool   // its management API reports no message counts
}

// ParseSource returns the source for an AMQP URL or a management API URL. If management is not
// empty, it overrides the URL of the management API. ParseSource does not connect.
func ParseSource(address, management string) (*Source, error) {
	s := &Source{}
	if err := s.parse(address, management); err != nil {
		return nil, err
	}
	return s, nil
}

// parse sets the addresses and the login from an AMQP URL or a management API URL.
func (s *Source) parse(address, management string) error {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || !slices.Contains([]string{"amqp", "amqps", "http", "https"}, u.Scheme) || u.User == nil && api.HasMisplacedLogin(u) {
		return exit.UsageErrorf("invalid source URL: expected amqp://USER:PASSWORD@HOST:PORT, or the http:// URL of the management API. " +
			// The message omits the URL, which contains a password.
			"Percent-encode special characters in the password")
	}
	password, _ := u.User.Password()
	login := api.Options{User: cmp.Or(u.User.Username(), api.DefaultLogin), Password: cmp.Or(password, api.DefaultLogin), CAFile: u.Query().Get("cacertfile"), URLs: management, IsSource: true}
	u.User = url.UserPassword(login.User, login.Password)
	s.AMQPURL = *u
	switch u.Scheme {
	case "https":
		login.URLs = cmp.Or(management, "https://"+net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "15672")))
		if management == "" && u.Port() == "" {
			s.otherAPIURL = "https://" + net.JoinHostPort(u.Hostname(), "15671")
		}
		s.host, s.AMQPURL = u.Hostname(), url.URL{Scheme: "amqps", User: u.User, RawQuery: u.RawQuery}
	case "http":
		login.URLs = cmp.Or(management, "http://"+net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "15672")))
		s.host, s.AMQPURL = u.Hostname(), url.URL{Scheme: "amqp", User: u.User}
	case "amqps":
		login.URLs = cmp.Or(management, "https://"+net.JoinHostPort(u.Hostname(), "15671"))
	default:
		login.URLs = cmp.Or(management, "http://"+net.JoinHostPort(u.Hostname(), "15672"))
	}
	if u.Scheme == "amqp" || u.Scheme == "amqps" {
		s.vhost = strings.TrimPrefix(u.Path, "/")
		s.AMQPURL.Path, s.AMQPURL.RawPath = "", ""
		if u.Port() == "" {
			s.AMQPURL.Host = net.JoinHostPort(u.Hostname(), map[string]string{"amqp": "5672", "amqps": "5671"}[u.Scheme])
		}
	}
	s.Client, err = login.Open()
	if err != nil && management != "" && strings.HasPrefix(err.Error(), "--url") {
		return exit.UsageErrorf("--management %s: expected http://host:port or https://host:port", output.RedactURLs(management))
	}
	return err
}

// Connect fetches the source's product and version from its management API. It also looks up the
// AMQP port if the URL does not give it.
func (s *Source) Connect(ctx context.Context, stderr io.Writer) error {
	var overview struct {
		Node      string
		Product   string `json:"product_name"`
		Version   string `json:"rabbitmq_version"`
		NoStats   bool   `json:"disable_stats"`
		Listeners []api.Listener
	}
	err := s.Get(ctx, "/api/overview", &overview)
	if s.otherAPIURL != "" && (api.IsDialError(err) || errors.Is(err, api.ErrNotHTTPS)) {
		s.Client = s.WithURLs([]string{s.otherAPIURL})
		if second := s.Get(ctx, "/api/overview", &overview); api.IsDialError(second) {
			err = errors.Join(err, second)
		} else {
			err = second
		}
	}
	if err != nil {
		return fmt.Errorf("cannot use the source's management API: %w", err)
	}
	s.isTriageMQ, s.version, s.noStats = overview.Product == "TriageMQ", overview.Version, overview.NoStats
	if s.host == "" {
		return nil
	}
	addresses, servesHTTPS := map[string]string{}, false // keyed by protocol
	for _, l := range overview.Listeners {
		if addresses[l.Protocol] == "" || l.Node == overview.Node && l.Protocol == "amqp/ssl" {
			addresses[l.Protocol] = net.JoinHostPort(s.host, strconv.Itoa(l.Port))
		}
		servesHTTPS = servesHTTPS || s.isTriageMQ && l.Protocol == "https" && l.Node == overview.Node
	}
	s.AMQPURL.Host = addresses[map[string]string{"amqp": "amqp", "amqps": "amqp/ssl"}[s.AMQPURL.Scheme]]
	if s.AMQPURL.Scheme == "amqps" && !servesHTTPS && addresses["amqp"] != "" {
		s.fallBackToPlain(ctx, stderr, addresses["amqp"])
	}
	if s.AMQPURL.Host == "" {
		return fmt.Errorf("%s reports no %s listener. Give the source's AMQP URL instead, and this address as --management", s.URLs[0], strings.ToUpper(s.AMQPURL.Scheme))
	}
	return nil
}

// fallBackToPlain switches to plain AMQP at address if the source has no usable AMQPS listener.
// Package amqpconn describes the rules.
func (s *Source) fallBackToPlain(ctx context.Context, stderr io.Writer, address string) {
	reason := "the source has no AMQPS listener"
	if s.AMQPURL.Host != "" {
		err := amqpconn.ProbeAMQPS(ctx, []string{s.AMQPURL.String()})
		if !errors.Is(err, amqpconn.ErrUnusableAMQPS) {
			return
		}
		reason = err.Error()
	}
	s.AMQPURL = url.URL{Scheme: "amqp", User: s.AMQPURL.User, Host: address}
	amqpconn.WarnOfClearText(stderr, "the source's password", reason, "enable AMQPS on the source and give its amqps:// URL")
}

// queueKey identifies a queue on either broker.
type queueKey struct{ VHost, Name string }

// sourceQueue is a queue of the source broker.
type sourceQueue struct {
	queueKey
	queueSettings
	queueStatistics
	Type       string
	Exclusive  bool
	AutoDelete bool `json:"auto_delete"`
}

// queueStatistics holds the counts from the management API. RabbitMQ's counts may be several
// seconds old, or missing.
type queueStatistics struct {
	Ready       int `json:"messages_ready"`
	Unacked     int `json:"messages_unacknowledged"`
	Delayed     int `json:"messages_delayed"` // waiting for a retry
	DeadLetters int `json:"messages_dlx"`     // held by a quorum queue until dead-lettered
	Bytes       int `json:"message_bytes_ready"`
	Consumers   int

	ExclusiveConsumer string `json:"exclusive_consumer_tag"`
	Paused            bool   // only TriageMQ pauses queues

	// Stream is reported only by TriageMQ. The offsets are sums over the partitions.
	Stream struct {
		First      int `json:"first_offset"`
		Next       int `json:"next_offset"`
		Vacant     int `json:"vacant_offsets"`
		Partitions int
	}
}

// isPartitioned reports whether the queue is a topic with several partitions.
func (s *queueStatistics) isPartitioned() bool { return s.Stream.Partitions > 1 }

// records returns the number of messages in a stream of TriageMQ.
func (s *queueStatistics) records() int { return s.Stream.Next - s.Stream.First - s.Stream.Vacant }

// notReady returns the number of messages in the queue that cannot be delivered now.
func (s *queueStatistics) notReady() int { return s.Unacked + s.Delayed + s.DeadLetters }

func (q *sourceQueue) isStream() bool { return q.Type == "stream" }

// skipReason returns why the import never reads the queue, or "" if it does.
func (q *sourceQueue) skipReason() string {
	switch {
	case q.Exclusive:
		return "it is exclusive to another connection"
	case strings.HasPrefix(q.Name, "triagemq."):
		return "it is an internal queue of the source: move its messages to another queue there (triagemq message move)"
	case IsJournal(q.Name):
		return "it is the record of an import into the source: delete it when that import is finished"
	case q.isPartitioned():
		return "it is a topic with several partitions, which an import cannot copy"
	}
	return ""
}

// addEffectiveSettings fetches the settings in effect for a queue that has overrides.
func (s *Source) addEffectiveSettings(ctx context.Context, q *sourceQueue) error {
	if len(q.Overrides) == 0 {
		return nil
	}
	var single queueSettings
	err := s.Get(ctx, api.Path("queues", q.VHost, q.Name)+"?columns=effective_settings", &single)
	if respErr, ok := errors.AsType[*api.ResponseError](err); ok && respErr.Status == http.StatusNotFound {
		return nil // The queue has been deleted since it was listed.
	}
	q.Effective = single.Effective
	return err
}

// queues lists the source's queues, sorted by virtual host because a connection serves only one.
func (s *Source) queues(ctx context.Context, vhost string) (queues []sourceQueue, err error) {
	// With statistics enabled, RabbitMQ reports a queue's policy several seconds late, so the
	// settings are fetched separately.
	const settings = "?disable_stats=true&columns=vhost,name,type,exclusive,auto_delete,arguments,overrides," +
		"effective_policy_definition"
	const counts = "?columns=vhost,name,messages_ready,messages_unacknowledged,messages_delayed,messages_dlx,message_bytes_ready," +
		"consumers,exclusive_consumer_tag,paused,stream"
	var counted []sourceQueue
	if err := s.Get(ctx, api.ListPath("queues", vhost)+settings, &queues); err != nil {
		return nil, err
	}
	if err := s.Get(ctx, api.ListPath("queues", vhost)+counts, &counted); err != nil {
		return nil, err
	}
	statistics := map[queueKey]queueStatistics{}
	for _, q := range counted {
		statistics[q.queueKey] = q.queueStatistics
	}
	queues = slices.DeleteFunc(queues, func(q sourceQueue) bool { return q.Name == lockQueue })
	for i := range queues {
		queues[i].queueStatistics = statistics[queues[i].queueKey]
		if err := s.addEffectiveSettings(ctx, &queues[i]); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(queues, func(a, b sourceQueue) int { return strings.Compare(a.VHost, b.VHost) })
	return queues, nil
}
