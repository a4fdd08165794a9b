package browser_test

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestLockAndUnlockVHost(t *testing.T) {
	t.Parallel()
	p := openSignedIn(t, startNode(t))
	p.navigate("admin/vhosts")
	p.click("button", "Lock…")
	p.awaitText("dialog", "Messages in such queues now: 0.")
	p.click("dialog button", "Lock virtual host")
	p.awaitText("td .badge", "locked")
	p.click("button", "Unlock…")
	p.click("dialog button", "Unlock virtual host")
	p.awaitText("td button", "Lock…")
}

func TestLockAsksBeforeItDeletesMessages(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	conn, err := amqp.Dial(n.URL())
	must(err)
	defer conn.Close()
	ch, err := conn.Channel()
	must(err)
	_, err = ch.QueueDeclare("replies", false, false, true, false, nil)
	must(err)
	must(ch.Publish("", "replies", false, false, amqp.Publishing{}))

	p := openSignedIn(t, n)
	p.awaitJSON("queues/%2F/replies", "r.messages === 1")
	p.navigate("admin/vhosts")
	p.click("button", "Lock…")
	p.click("dialog label", "Delete the messages in replies")
	p.click("dialog button", "Lock virtual host")
	p.awaitText("td .badge", "locked")
}
