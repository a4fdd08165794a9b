package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// operatorConn is an operator's access to one node: an AMQP channel and the management API.
type operatorConn struct {
	*connection
	managementClient
	channel *amqp.Channel
	node    string
	queue   string // any queue that exists
}

func openOperatorConn(ctx context.Context, s dialer, queue string) (*operatorConn, error) {
	api, err := newManagementClient(s.node)
	if err != nil {
		return nil, &refusal{reason: err.Error()}
	}
	conn, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	ch, err := conn.Channel()
	if err != nil {
		conn.close()
		return nil, err
	}
	return &operatorConn{connection: conn, managementClient: api, channel: ch, node: s.node.Name, queue: queue}, nil
}

// linearizable runs f while the node's replica is known to be up to date.
//
// The management API reads the local replica, which may lag. A round trip through the log before f
// brings it up to date. A second one on the same connection shows that the node has not restarted
// meanwhile. Without the second one, neither a result nor a refusal of f can be trusted.
func (c *operatorConn) linearizable(f func() error) error {
	if err := c.catchUp(); err != nil {
		return err
	}
	err := f()
	if lost := c.catchUp(); lost != nil {
		return lost
	}
	return err
}

// catchUp returns when the node has applied everything that was committed before the call.
func (c *operatorConn) catchUp() error {
	_, err := c.channel.QueueDeclarePassive(c.queue, true, false, false, false, nil)
	return err
}

// awaitNoConsumer waits until a queue has no consumer. That of a lost node stays for a while, and
// would take messages that the next operation is to move.
func (c *operatorConn) awaitNoConsumer(ctx context.Context, queue string) error {
	return poll(ctx, func() (bool, error) {
		q, err := c.channel.QueueDeclarePassive(queue, true, false, false, false, nil)
		return q.Consumers == 0, err
	})
}

// poll calls check until it reports that it is done or fails.
func poll(ctx context.Context, check func() (done bool, err error)) error {
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(movePollEvery):
		}
	}
}

// managementClient calls the management API of one node, for one user and virtual host.
type managementClient struct {
	address        string
	user, password string
	vhost          string // escaped for a path
}

func newManagementClient(n Node) (managementClient, error) {
	uri, err := amqp.ParseURI(n.URL)
	return managementClient{address: n.HTTP, user: uri.Username, password: uri.Password, vhost: url.PathEscape(uri.Vhost)}, err
}

// refusal is a definite error that retrying the request will not change.
type refusal struct {
	status int // 0 if it was not an HTTP status
	reason string
}

func (r *refusal) Error() string { return r.reason }

func isNotFound(err error) bool {
	var r *refusal
	return errors.As(err, &r) && r.status == http.StatusNotFound
}

func (m managementClient) queuePath(queue string) string {
	return "queues/" + m.vhost + "/" + url.PathEscape(queue)
}

func (m managementClient) messagesPath(queue string) string { return m.queuePath(queue) + "/messages" }

func (m managementClient) movePath(name string) string {
	return "moves/" + m.vhost + "/" + url.PathEscape(name)
}

// call sends a request and decodes the answer. A 4xx status is a *refusal.
func (m managementClient) call(ctx context.Context, method, path string, query url.Values, answer any) error {
	return m.send(ctx, method, path+"?"+query.Encode(), "", answer)
}

// send is like call, with a JSON body. It ignores the answer if answer is nil.
func (m managementClient) send(ctx context.Context, method, target, body string, answer any) error {
	path, _, _ := strings.Cut(target, "?")
	r, err := http.NewRequestWithContext(ctx, method, "http://"+m.address+"/api/"+target, strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Close = true // An idle connection would not survive the next fault.
	r.SetBasicAuth(m.user, m.password)
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	response, err := new(http.Transport).RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode < http.StatusMultipleChoices {
		if answer == nil {
			return nil
		}
		return json.NewDecoder(response.Body).Decode(answer)
	}
	// The status is enough if this fails.
	text, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10))
	reason := fmt.Sprintf("%s %s: %s: %s", method, path, response.Status, strings.TrimSpace(string(text)))
	if response.StatusCode < http.StatusInternalServerError {
		return &refusal{response.StatusCode, reason}
	}
	return errors.New(reason)
}

// CanMove reports whether all nodes have the management API for moving messages. Versions before
// 0.3.0 do not.
func CanMove(ctx context.Context, nodes []Node) (bool, error) {
	for _, n := range nodes {
		api, err := newManagementClient(n)
		if err == nil {
			err = api.call(ctx, http.MethodGet, "moves/"+api.vhost, nil, new(any))
		}
		if isNotFound(err) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}
