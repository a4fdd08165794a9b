package amqp

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// makeUser creates a user whose password equals the user name. It uses RabbitMQ's hash, because our
// own takes seconds under the race detector.
func makeUser(t *testing.T, n *broker.Node, name string, tags ...string) {
	t.Helper()
	const salt = "salt"
	sum := sha256.Sum256([]byte(salt + name))
	hash := base64.StdEncoding.EncodeToString(append([]byte(salt), sum[:]...))
	password := broker.PasswordHash{Hash: hash, Algorithm: broker.HashingSHA256}
	err := n.PutUser(t.Context(), broker.UserSpec{Name: name, Password: password, Tags: tags})
	if err != nil {
		t.Fatal(err)
	}
}

// connectAs connects as a user that makeUser has created.
func connectAs(s *Server, user, vhost string) (*amqp091.Connection, error) {
	return amqp091.Dial("amqp://" + user + ":" + user + "@" + s.Addr().String() + "/" + vhost)
}

// TestUsers checks that permission errors have RabbitMQ's scope, code and text, and that deleting a
// user closes the user's connections.
func TestUsers(t *testing.T) {
	n := newNode(t)
	s := serve(t, ForNode(n), testConfig())
	makeUser(t, n, "ann", "impersonator")
	var e *amqp091.Error
	if _, err := connectAs(s, "ann", ""); !errors.As(err, &e) && !errors.Is(err, amqp091.ErrVhost) {
		t.Errorf("connecting without permissions returned %v, want an AMQP error", err)
	}
	if err := n.PutPermission(t.Context(), fsm.PermissionView{VHost: "/", User: "ann", Configure: "^ann", Write: "^(ann|amq\\.default$)", Read: "^ann"}); err != nil {
		t.Fatal(err)
	}
	conn, err := connectAs(s, "ann", "")
	if err != nil {
		t.Fatal(err)
	}
	closed := conn.NotifyClose(make(chan *amqp091.Error, 1))
	_, err = openChannel(t, conn).QueueDeclare("q", false, false, false, false, nil)
	const want = "ACCESS_REFUSED - configure access to queue 'q' in vhost '/' refused for user 'ann'"
	if !errors.As(err, &e) || e.Code != 403 || e.Reason != want {
		t.Errorf("QueueDeclare without configure permission returned %v, want %s", err, want)
	}
	ch := openChannel(t, conn)
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	// The impersonator tag allows publishing with another user's ID.
	confirm, err := ch.PublishWithDeferredConfirm("", "ann-q", false, false, amqp091.Publishing{UserId: "bob"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitMax)
	defer cancel()
	if ok, err := confirm.WaitContext(ctx); !ok || err != nil {
		t.Errorf("confirm of a publish with another user's ID = %v, %v, want an ack", ok, err)
	}
	if err := n.DeleteUser(t.Context(), "ann"); err != nil {
		t.Fatal(err)
	}
	if reason := receive(t, closed, "the deleted user's connection to close"); reason.Code != 320 || reason.Reason != "CONNECTION_FORCED - user 'ann' was deleted" {
		t.Errorf("the deleted user's connection closed with %v, want code 320 and a text about the deletion", reason)
	}
	if _, err := connectAs(s, "ann", ""); !errors.Is(err, amqp091.ErrCredentials) {
		t.Errorf("connecting as a deleted user returned %v, want ErrCredentials", err)
	}
}

func TestPublishWithOwnUserIDNeedsNoTag(t *testing.T) {
	c := newStreamFixture(t, testConfig()).connect()
	c.do("queue.declare Queue=q")
	c.do("publish q mine UserID=guest", "basic.get Queue=q")
	if got := c.take().body; got != "mine" {
		t.Errorf("got the body %q, want mine", got)
	}
}

// TestReplyPermission checks that a direct reply needs write permission on the default exchange,
// both inside and outside a transaction.
func TestReplyPermission(t *testing.T) {
	n := newNode(t)
	s := serve(t, ForNode(n), testConfig())
	asker := openChannel(t, connect(t, s))
	replies, err := asker.Consume(directReplyTo, "", true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := asker.QueueDeclare("work", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := asker.Publish("", "work", true, false, amqp091.Publishing{ReplyTo: directReplyTo}); err != nil {
		t.Fatal(err)
	}
	// The reply to this shows that the publish has been applied.
	if _, err := asker.QueueDeclarePassive("work", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	makeUser(t, n, "ann")
	allow := func(write string) {
		t.Helper()
		if err := n.PutPermission(t.Context(), fsm.PermissionView{VHost: "/", User: "ann", Configure: ".*", Write: write, Read: ".*"}); err != nil {
			t.Fatal(err)
		}
	}
	allow("^work$")
	conn, err := connectAs(s, "ann", "")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	request, ok, err := openChannel(t, conn).Get("work", true)
	if err != nil || !ok {
		t.Fatalf("Get(work) = ok %v, %v, want the request", ok, err)
	}
	for _, transactional := range []bool{false, true} {
		ch := openChannel(t, conn)
		closed := ch.NotifyClose(make(chan *amqp091.Error, 1))
		if transactional {
			if err := ch.Tx(); err != nil {
				t.Fatal(err)
			}
		}
		if err := ch.Publish("", request.ReplyTo, false, false, amqp091.Publishing{Body: []byte("refused")}); err != nil {
			t.Fatal(err)
		}
		const want = "ACCESS_REFUSED - write access to exchange 'amq.default' in vhost '/' refused for user 'ann'"
		if reason := receive(t, closed, "channel.close"); reason.Code != 403 || reason.Reason != want {
			t.Errorf("reply without write permission (transactional = %v): the channel closed with %v, want %s", transactional, reason, want)
		}
	}
	allow("^amq\\.default$")
	if err := openChannel(t, conn).Publish("", request.ReplyTo, false, false, amqp091.Publishing{Body: []byte("allowed")}); err != nil {
		t.Fatal(err)
	}
	if d := receive(t, replies, "the reply"); string(d.Body) != "allowed" {
		t.Errorf("the requester received %q, want the reply with the body allowed", d.Body)
	}
}

// TestEndSession checks that a client gets the reason when an operator closes its connection.
func TestEndSession(t *testing.T) {
	n := newNode(t)
	s := serve(t, ForNode(n), testConfig())
	closed := connect(t, s).NotifyClose(make(chan *amqp091.Error, 1))
	session := n.Sessions()[0]
	if err := n.EndSession(t.Context(), session.Origin, session.Conn, "Closed via management plugin"); err != nil {
		t.Fatal(err)
	}
	if reason := receive(t, closed, "connection.close"); reason.Code != 320 || reason.Reason != "CONNECTION_FORCED - Closed via management plugin" {
		t.Errorf("the connection closed with %v, want code 320 and the operator's reason", reason)
	}
	var refusal *broker.Refusal
	if err := n.EndSession(t.Context(), session.Origin, session.Conn, "again"); !errors.As(err, &refusal) || refusal.Code != fsm.NotFound {
		t.Errorf("EndSession of a closed connection = %v, want a NotFound refusal", err)
	}
}
