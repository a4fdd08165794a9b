package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// origin is the broker that messages are moved from.
type origin struct {
	*Client         // its management API
	amqp    url.URL // with the login, without a virtual host
	vhost   string  // that the address names; "" = none

	isTriageMQ bool
	version    string // of RabbitMQ
	noStats    bool   // its management API reports no message counts
}

// parse takes an address of AMQP or of the management API.
func (o *origin) parse(address, management string) error {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || !slices.Contains([]string{"amqp", "amqps", "http", "https"}, u.Scheme) {
		return UsageErrorf("want amqp://user:password@host:port, or http:// and the port of the management API") // without the address: it has a password
	}
	password, _ := u.User.Password()
	login := ClientFlags{user: cmp.Or(u.User.Username(), defaultLogin), password: cmp.Or(password, defaultLogin), caFile: u.Query().Get("cacertfile"), urls: management}
	u.User = url.UserPassword(login.user, login.password)
	o.amqp = *u
	switch u.Scheme {
	case "http", "https":
		login.urls = cmp.Or(management, u.Scheme+"://"+net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "15672")))
		o.amqp = url.URL{Scheme: "amqp", User: u.User, Host: u.Hostname()} // connect finds the port
	case "amqps":
		login.urls = cmp.Or(management, "https://"+net.JoinHostPort(u.Hostname(), "15671"))
	default:
		login.urls = cmp.Or(management, "http://"+net.JoinHostPort(u.Hostname(), "15672"))
	}
	if u.Scheme == "amqp" || u.Scheme == "amqps" {
		o.vhost = strings.TrimPrefix(u.Path, "/")
		o.amqp.Path, o.amqp.RawPath = "", ""
		if u.Port() == "" {
			o.amqp.Host = net.JoinHostPort(u.Hostname(), map[string]string{"amqp": "5672", "amqps": "5671"}[u.Scheme])
		}
	}
	o.Client, err = login.Open()
	if err != nil && management != "" {
		return UsageErrorf("--management %s: want http://host:port or https://host:port", management)
	}
	return err
}

// connect asks the management API whether it is there, and for the port of AMQP where the address does not say it.
func (o *origin) connect(ctx context.Context) error {
	var overview struct {
		Product   string `json:"product_name"`
		Version   string `json:"rabbitmq_version"`
		NoStats   bool   `json:"disable_stats"`
		Listeners []struct {
			Protocol string
			Port     int
		}
	}
	if err := o.Get(ctx, "/api/overview", &overview); err != nil {
		return fmt.Errorf("the source broker's management API (--management says where it is): %w", err)
	}
	o.isTriageMQ, o.version, o.noStats = overview.Product == "TriageMQ", overview.Version, overview.NoStats
	if o.amqp.Port() != "" {
		return nil
	}
	for _, l := range overview.Listeners {
		if l.Protocol == "amqp" {
			o.amqp.Host = net.JoinHostPort(o.amqp.Hostname(), strconv.Itoa(l.Port))
			return nil
		}
	}
	return fmt.Errorf("%s tells no port for AMQP: use its address amqp://…", o.urls[0])
}

// queueKey identifies a queue on either broker.
type queueKey struct{ VHost, Name string }

// originQueue is a queue of the source broker.
type originQueue struct {
	queueKey
	queueSettings
	queueStatistics
	Type       string
	Exclusive  bool
	AutoDelete bool `json:"auto_delete"`
}

// queueStatistics are the management API's counts. RabbitMQ's are some seconds old, or missing.
type queueStatistics struct {
	Ready       int `json:"messages_ready"`
	Unacked     int `json:"messages_unacknowledged"`
	Delayed     int `json:"messages_delayed"` // wait for a retry
	DeadLetters int `json:"messages_dlx"`     // wait in a quorum queue for their dead-letter queue
	Bytes       int `json:"message_bytes_ready"`
	Consumers   int

	ExclusiveConsumer string `json:"exclusive_consumer_tag"`
	Paused            bool   // only TriageMQ pauses queues
}

// notReady is the number of messages that the queue holds and does not offer to a consumer.
func (s *queueStatistics) notReady() int { return s.Unacked + s.Delayed + s.DeadLetters }

// unmovable says why the import never reads a queue, or is "".
func (q *originQueue) unmovable() string {
	switch {
	case q.Exclusive:
		return "it is exclusive to another connection"
	case q.Type == "stream":
		return "it is a stream"
	case strings.HasPrefix(q.Name, "triagemq."):
		return "it is an internal queue of the source: move its messages to another queue there (triagemq message move)"
	case strings.HasPrefix(q.Name, journalPrefix):
		return "it is the record of an unfinished import into the source"
	}
	return ""
}

// queues lists the queues by virtual host, because a connection serves only one.
func (o *origin) queues(ctx context.Context, vhost string) (queues []originQueue, err error) {
	// With statistics, RabbitMQ reports a queue's policy some seconds late. Without, it is current.
	const settings = "?disable_stats=true&columns=vhost,name,type,exclusive,auto_delete,arguments,effective_policy_definition"
	const counts = "?columns=vhost,name,messages_ready,messages_unacknowledged,messages_delayed,messages_dlx,message_bytes_ready," +
		"consumers,exclusive_consumer_tag,paused"
	var counted []originQueue
	if err := o.Get(ctx, listPath("queues", vhost)+settings, &queues); err != nil {
		return nil, err
	}
	if err := o.Get(ctx, listPath("queues", vhost)+counts, &counted); err != nil {
		return nil, err
	}
	statistics := map[queueKey]queueStatistics{}
	for _, q := range counted {
		statistics[q.queueKey] = q.queueStatistics
	}
	queues = slices.DeleteFunc(queues, func(q originQueue) bool { return q.Name == lockQueue })
	for i := range queues {
		queues[i].queueStatistics = statistics[queues[i].queueKey]
	}
	slices.SortStableFunc(queues, func(a, b originQueue) int { return strings.Compare(a.VHost, b.VHost) })
	return queues, nil
}

// definitions are those of the management API, by section.
type definitions map[string]json.RawMessage

// definitionKeys are the sections that are lists, in the order in which people think of them.
var definitionKeys = []string{"vhosts", "users", "permissions", "topic_permissions", "policies", "exchanges", "queues", "bindings"}

func (d definitions) items(key string) (items []map[string]any) {
	_ = json.Unmarshal(d[key], &items) // where it is no list, it has nothing for this command
	return items
}

func (d definitions) count(key string) int { return len(d.items(key)) }

// definitions are those of the other broker, without users that are here: they keep their passwords, and this command its login.
func (m *migration) definitions(ctx context.Context) (d definitions, err error) {
	if m.vhost != "" {
		return d, m.from.Get(ctx, apiPath("definitions", m.vhost), &d)
	}
	if err := m.from.Get(ctx, apiPath("definitions"), &d); err != nil {
		return nil, err
	}
	var here []struct{ Name string }
	if err := m.to.Get(ctx, "/api/users?columns=name", &here); err != nil {
		return nil, err
	}
	users := slices.DeleteFunc(d.items("users"), func(u map[string]any) bool {
		return slices.ContainsFunc(here, func(h struct{ Name string }) bool { return h.Name == u["name"] })
	})
	d["users"], err = json.Marshal(append([]map[string]any{}, users...))
	return d, err
}

// define brings the definitions here.
func (m *migration) define(ctx context.Context) error {
	d, err := m.definitions(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, importBound)
	defer cancel()
	if m.vhost == "" {
		return m.to.Post(ctx, apiPath("definitions"), d, nil)
	}
	if err := m.to.exchange(ctx, "PUT", apiPath("vhosts", m.vhost), []byte("{}"), nil); err != nil {
		return err
	}
	return m.to.Post(ctx, apiPath("definitions", m.vhost), d, nil)
}
