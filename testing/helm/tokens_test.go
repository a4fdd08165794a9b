package helm

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
)

// logInWithServiceAccount runs a node as the installed release describes it, with the CA and the
// token that the API server would mount in its pod. A client then logs in with its own account.
func logInWithServiceAccount(c tools, issuer string) {
	t := c.t
	c.run("helm", "install", "triagemq", chart, image, values(t, fmt.Sprintf(`
replicas: 1
oauth:
  kubernetes: {enabled: true, issuer: %[1]q, keysURL: "%[1]s/openid/v1/jwks"}
definitions:
  inline:
    queues: [{vhost: /, name: emails, durable: true}]
`, issuer)))
	c.run("kubectl", "wait", "configmap/kube-root-ca.crt", "--for=create", "--timeout=3m")
	_, err := c.try("kubectl", "get", "--raw=/openid/v1/jwks", "--as=system:anonymous")
	check(t, "whether the keys need a login", strings.Contains(fmt.Sprint(err), "Forbidden"), true)

	token := func(account string, flags ...string) string {
		return c.run("kubectl", append([]string{"create", "token", account}, flags...)...)
	}
	k := newKubelet(t, c.get("statefulsets,configmaps"))
	k.token = func(account string) string { return token(account) }
	node := k.startNodes()[0]
	user := "k8s:system:serviceaccount:" + c.namespace + ":mailer"
	node.cli(t, "", "user", "set", user, "--no-password")
	node.cli(t, "", "permission", "set", user, "--configure=^$", "--write=^$", "--read=^emails$")
	node.cli(t, "ada", "publish", "emails")

	// read returns the outcome of logging in with a token and reading the message.
	read := func(token string) error {
		login := url.UserPassword("", strings.TrimSpace(token))
		address := url.URL{Scheme: "amqp", User: login, Host: node.addrs["amqp"]}
		conn, err := amqp.Dial(address.String())
		if err != nil {
			return err
		}
		defer conn.Close()
		return peek(conn, "emails", "ada")
	}
	c.run("kubectl", "create", "serviceaccount", "mailer")
	valid := token("mailer", "--audience=triagemq")
	eventually(t, func() error { return read(valid) })
	for what, refused := range map[string]string{
		"a token for another audience":         token("mailer", "--audience=billing"),
		"a token for the API server":           token("mailer"),
		"the token of an account with no user": token("triagemq", "--audience=triagemq"),
	} {
		if err := read(refused); !errors.Is(err, amqp.ErrCredentials) {
			t.Errorf("logging in with %s: got %v, want %v", what, err, amqp.ErrCredentials)
		}
	}
}
