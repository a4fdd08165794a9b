package helm

import (
	"errors"
	"net/url"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestClusterWithTLS runs three nodes that use TLS for everything, and import definitions.
func TestClusterWithTLS(t *testing.T) {
	t.Parallel()
	k := newKubelet(t, render(t, image, values(t, `
listeners: {amqp: false, amqps: true, http: false, https: true, sqsTLS: true}
tls: {secretName: certificate}
peerTLS: {secretName: certificate, name: node}
definitions:
  configMapName: topology
  inline:
    queues: [{vhost: /, name: emails, durable: true, arguments: {x-max-length-bytes: 10000000000}}]
`)))
	nodes := k.startNodes()
	nodes[0].cli(t, "ada", "publish", "emails")
	address := url.URL{Scheme: "amqps", User: url.UserPassword("admin", password), Host: nodes[2].addrs["amqps"]}
	eventually(t, func() error {
		conn, err := amqp.DialTLS(address.String(), k.trust())
		if err != nil {
			return err
		}
		defer conn.Close()
		return peek(conn, "emails", "ada")
	})
}

// peek returns an error unless the first message of a queue has the given body.
func peek(conn *amqp.Connection, queue, body string) error {
	channel, err := conn.Channel()
	if err != nil {
		return err
	}
	message, _, err := channel.Get(queue, false)
	if err == nil && string(message.Body) != body {
		return errors.New("the queue does not begin with the message")
	}
	return err
}
