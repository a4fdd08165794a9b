package system

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/issuer"
)

const allScopes = "triagemq.configure:*/* triagemq.write:*/* triagemq.read:*/*"

// tokenCluster is a cluster that accepts the tokens of one issuer.
type tokenCluster struct {
	*harness.Cluster
	issuer *issuer.Issuer
	issued []string
}

func (c *tokenCluster) token(claims issuer.Claims) string {
	c.issued = append(c.issued, c.issuer.Token(claims))
	return c.issued[len(c.issued)-1]
}

func dialWith(n *harness.Node, user, password string) (*amqp.Connection, error) {
	login := &amqp.PlainAuth{Username: user, Password: password}
	return amqp.DialConfig("amqp://"+n.AMQP+"/", amqp.Config{SASL: []amqp.Authentication{login}, Vhost: "/"})
}

// dialToken connects with a token, and returns the channel that reports the end of the connection.
func dialToken(t *testing.T, n *harness.Node, token string) (*amqp.Connection, <-chan *amqp.Error) {
	t.Helper()
	conn := must(dialWith(n, "", token))(t)
	t.Cleanup(func() { conn.Close() })
	return conn, conn.NotifyClose(make(chan *amqp.Error, 1))
}

func expectClose(t *testing.T, closed <-chan *amqp.Error, code int, reason string) {
	t.Helper()
	select {
	case err := <-closed:
		if err == nil || err.Code != code || !strings.Contains(err.Reason, reason) {
			t.Errorf("the connection was closed with %v, want %d and %q", err, code, reason)
		}
	case <-time.After(time.Minute):
		t.Fatalf("the connection was not closed with %d", code)
	}
}

// expectBearer sends a request with a token. request is a method, a path and an optional body.
func expectBearer(t *testing.T, n *harness.Node, token, request string, status int, text string) string {
	t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	url := "http://" + n.HTTP + "/api/" + path
	r := must(http.NewRequestWithContext(within(t, 30*time.Second), method, url, strings.NewReader(body)))(t)
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	response := must(http.DefaultClient.Do(r))(t)
	defer response.Body.Close()
	got := string(must(io.ReadAll(response.Body))(t))
	if response.StatusCode != status || !strings.Contains(got, text) {
		t.Errorf("%s = %d %.500s, want %d and %q", request, response.StatusCode, got, status, text)
	}
	return got
}

func TestTokenLogins(t *testing.T) {
	t.Parallel()
	c := &tokenCluster{issuer: issuer.Start(t)}
	args := []string{"--oauth-issuer", c.issuer.URL, "--oauth-audience", issuer.Audience, "--log-level", "debug"}
	c.Cluster = harness.StartConfig(t, harness.Config{Nodes: 3, Args: args})
	ch := channel(t, c.Nodes[0])
	for _, queue := range []string{"emails", "secret"} {
		must(ch.QueueDeclare(queue, true, false, false, false, nil))(t)
	}
	t.Run("stored users", c.testStoredUsers)
	t.Run("scopes", c.testScopes)
	t.Run("what outlives a token", c.testOwnership)
	t.Run("moves and topics", c.testMovesAndTopics)
	t.Run("renewal", c.testRenewal)
	t.Run("expiry, outage and failover", c.testExpiry)
	check(t, c.AwaitEqualDigests(within(t, time.Minute)))
	t.Run("no token is stored", c.testSecrecy)
}

func (c *tokenCluster) testStoredUsers(t *testing.T) {
	n := c.Nodes[1]
	asGuest := c.token(issuer.Claims{"sub": "guest"})
	expectBearer(t, n, asGuest, "GET whoami", 401, `there is no stored user \"oauth:guest\"`)
	if _, err := dialWith(n, "guest", asGuest); err == nil {
		t.Error("the issuer's guest logged in as the local administrator")
	}
	if _, err := dialWith(n, c.token(nil), "a token in place of the user"); err == nil {
		t.Error("a token was accepted as a user name")
	}
	ctx := within(t, 30*time.Second)
	check(t, n.Send(ctx, "PUT", "/api/users/oauth:mailer", map[string]string{"password_hash": "", "tags": "management"}))
	rights := map[string]string{"configure": "^$", "write": "^$", "read": "^emails$"}
	check(t, n.Send(ctx, "PUT", "/api/permissions/%2F/oauth:mailer", rights))
	token := c.token(nil)
	expectBearer(t, n, token, "GET whoami", 200, `"name":"oauth:mailer","tags":["management"],"is_internal_user":true`)
	expectBearer(t, n, token, "POST access-keys/%2F/oauth:mailer {}", 201, "secret_access_key")
	conn, _ := dialToken(t, n, token)
	ch := must(conn.Channel())(t)
	must(ch.Consume("emails", "", false, false, false, false, nil))(t)
	if _, err := ch.Consume("secret", "", false, false, false, false, nil); err == nil {
		t.Error("the token read a queue that its user may not read")
	}
}

func (c *tokenCluster) testScopes(t *testing.T) {
	n := c.Nodes[2]
	const scopes = "triagemq.tag:management triagemq.read:%2F/emails triagemq.write:%2F/amq.default"
	token := c.token(issuer.Claims{"sub": "ann", "scope": scopes})
	const publish = ` {"routing_key": "emails", "payload": "a", "payload_encoding": "string", "properties": {}}`
	const get = ` {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}`
	expectBearer(t, n, token, "GET queues", 200, `"name":"emails"`)
	expectBearer(t, n, token, "GET users", 401, "Not administrator")
	expectBearer(t, n, token, "POST exchanges/%2F/amq.default/publish"+publish, 200, `"routed":true`)
	expectBearer(t, n, token, "POST queues/%2F/emails/get"+get, 200, `"payload":"a"`)
	expectBearer(t, n, token, "GET queues/%2F/emails/messages", 200, `"payload":"a"`)
	expectBearer(t, n, token, "GET queues/%2F/secret/messages", 401, "read access to queue 'secret'")
	expectBearer(t, n, token, "PUT queues/%2F/new {}", 401, "configure access")
	elsewhere := c.token(issuer.Claims{"scope": "triagemq.tag:management triagemq.read:shop/*"})
	expectBearer(t, n, elsewhere, "GET queues/%2F", 401, "virtual host")
	if _, err := dialWith(n, "", elsewhere); err == nil {
		t.Error("a token without scopes for the virtual host connected to it")
	}
}

// testOwnership uses tokens with scopes that have the name of the stored user oauth:mailer.
func (c *tokenCluster) testOwnership(t *testing.T) {
	n := c.Nodes[0]
	const schedule = `PUT schedules/%2F/nightly {"cron": "30 2 * * *", "routing_key": "emails", "payload": "a"`
	narrow := c.token(issuer.Claims{"scope": allScopes + " triagemq.tag:policymaker"})
	expectBearer(t, n, narrow, "POST access-keys/%2F/oauth:mailer {}", 401, "Not administrator")
	if keys := expectBearer(t, n, narrow, "GET access-keys", 200, ""); strings.Contains(keys, "mailer") {
		t.Errorf("a token with scopes sees the keys of a stored user: %s", keys)
	}
	expectBearer(t, n, narrow, "GET users/oauth:mailer", 401, "Not administrator")
	dialToken(t, n, c.token(nil))
	elsewhere := c.token(issuer.Claims{"scope": "triagemq.tag:management triagemq.read:shop/*"})
	expectBearer(t, n, narrow, "GET connections", 200, `"user":"oauth:mailer"`)
	if list := expectBearer(t, n, elsewhere, "GET connections", 200, ""); strings.Contains(list, "mailer") {
		t.Errorf("a token sees a connection in a virtual host for which it has no scope: %.200s", list)
	}
	expectBearer(t, n, narrow, schedule+"}", 401, "must belong to a stored user")
	admin := c.token(issuer.Claims{"sub": "root", "scope": allScopes + " triagemq.tag:administrator"})
	expectBearer(t, n, admin, schedule+"}", 400, "must belong to a stored user")
	expectBearer(t, n, admin, schedule+`, "user": "guest"}`, 201, "")
	expectBearer(t, n, admin, "DELETE schedules/%2F/nightly", 204, "")
	const definitions = ` {"vhosts": [{"name": "shop"}], "queues": [{"vhost": "shop", "name": "q", "durable": true}],
		"schedules": [{"vhost": "/", "name": "s", "cron": "@daily", "routing_key": "emails", "user": "guest"}]}`
	expectBearer(t, n, admin, "POST definitions-check"+definitions, 200, "shop")
	expectBearer(t, n, admin, "POST definitions"+definitions, 204, "")
	expectBearer(t, n, admin, "GET queues/shop/q", 200, "")
	expectBearer(t, n, admin, "GET audit", 200, `"user":"oauth:root"`)
}

// testMovesAndTopics covers the requests that do not run in a session of their own.
func (c *tokenCluster) testMovesAndTopics(t *testing.T) {
	n := c.Nodes[0]
	const management = " triagemq.tag:management"
	ann := c.token(issuer.Claims{"sub": "ann", "scope": allScopes + management})
	reader := c.token(issuer.Claims{"sub": "bob", "scope": "triagemq.read:*/topic" + management})
	expectBearer(t, n, ann, "PUT queues/%2F/from {}", 201, "")
	expectBearer(t, n, ann, `PUT exchanges/%2F/topic {"type": "x-sns-topic"}`, 201, "")
	expectBearer(t, n, ann, "POST bindings/%2F/e/topic/q/from {}", 201, "")
	expectBearer(t, n, reader, `POST exchanges/%2F/topic/sns-publish {"message": "a"}`, 401, "")
	expectBearer(t, n, ann, `POST exchanges/%2F/topic/sns-publish {"message": "a"}`, 200, `"from"`)

	expectBearer(t, n, ann, "POST queues/%2F/from/messages/move?to=secret&background=true&name=m", 202, "")
	check(t, harness.Poll(within(t, time.Minute), func() error {
		if move := expectBearer(t, n, ann, "GET moves/%2F/m", 200, ""); strings.Contains(move, `"running"`) {
			return errors.New(move)
		}
		return nil
	}))
	expectBearer(t, n, ann, "GET moves/%2F/m", 200, `"moved":1`)
	expectBearer(t, n, reader, "GET moves/%2F", 200, "[]")
}

func (c *tokenCluster) testRenewal(t *testing.T) {
	n := c.Nodes[1]
	conn, closed := dialToken(t, n, c.token(issuer.Claims{"scope": "triagemq.read:*/emails"}))
	ch := must(conn.Channel())(t)
	canceled := ch.NotifyCancel(make(chan string, 1))
	must(ch.Consume("emails", "", false, false, false, false, nil))(t)
	check(t, conn.UpdateSecret(c.token(issuer.Claims{"scope": "triagemq.read:*/secret"}), "renewal"))
	must(ch.Consume("secret", "", false, false, false, false, nil))(t)
	select {
	case <-canceled:
	default:
		t.Error("the consumer of a queue that the new token may not read was not canceled")
	}
	_ = conn.UpdateSecret(c.token(issuer.Claims{"sub": "ann", "scope": allScopes}), "renewal")
	expectClose(t, closed, amqp.NotAllowed, "another subject")

	for reason, claims := range map[string]issuer.Claims{
		"audience":        {"aud": "web", "scope": allScopes},
		"access to vhost": {"scope": "triagemq.read:shop/*"},
	} {
		conn, closed = dialToken(t, n, c.token(issuer.Claims{"scope": allScopes}))
		if conn.UpdateSecret(c.token(claims), "renewal") == nil {
			t.Errorf("the renewal succeeded, want it refused for the %s", reason)
		}
		expectClose(t, closed, amqp.NotAllowed, reason)
	}
}

func (c *tokenCluster) testExpiry(t *testing.T) {
	leader := must(c.AwaitLeader(within(t, time.Minute)))(t)
	token := c.token(issuer.Claims{"scope": allScopes})
	dialToken(t, leader, token) // The node has now saved the keys.
	var closed <-chan *amqp.Error
	// On a busy machine, the token can expire before the login.
	check(t, harness.Poll(within(t, time.Minute), func() error {
		brief := c.token(issuer.Claims{"scope": allScopes, "exp": time.Now().Add(3 * time.Second).Unix()})
		conn, err := dialWith(c.Others(leader)[0], "", brief)
		if err != nil {
			return err
		}
		closed = conn.NotifyClose(make(chan *amqp.Error, 1))
		if conn.IsClosed() {
			return amqp.ErrClosed
		}
		return nil
	}))
	c.issuer.SetDown(true)
	leader.Kill()
	check(t, leader.Start())
	expectClose(t, closed, amqp.ConnectionForced, "has expired")

	check(t, c.AwaitReady(within(t, time.Minute), leader))
	conn, _ := dialToken(t, leader, token)
	ch := must(conn.Channel())(t)
	check(t, ch.Confirm(false))
	publishAndConfirm(t, ch, "emails", amqp.Publishing{UserId: "oauth:mailer"})
}

func (c *tokenCluster) testSecrecy(t *testing.T) {
	for _, n := range c.Nodes {
		n.Kill()
		check(t, filepath.WalkDir(n.Dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			content, err := os.ReadFile(path)
			text := strings.TrimRight(string(content), "\x00")
			for _, token := range c.issued {
				if signature := token[strings.LastIndexByte(token, '.'):]; strings.Contains(text, signature) {
					t.Errorf("%s contains a token", path)
				}
			}
			return err
		}))
	}
}
