package amqpconn

import (
	"context"
	"net/url"
	"slices"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// useToken makes an AMQP client log in with the token of an API client, and renew it.
func useToken(conf *client.Config, c *api.Client) {
	if c.TokenFile != nil && !c.TokenFile.IsPipe() {
		conf.TokenFile = c.TokenFile.Path
		return
	}
	source := c.ConnectionToken()
	conf.Credentials = func(ctx context.Context) (client.Credentials, error) {
		token, err := source(ctx)
		return client.Credentials{Password: token.Text, Expires: token.Expires}, err
	}
}

// UsesToken reports whether AMQP connections log in with the token of c. A login in --amqp takes
// precedence over a stored login and TRIAGEMQ_TOKEN_FILE, but not over --token-file.
func (d *Dialer) UsesToken(c *api.Client) bool {
	hasFlag := d.API.TokenFile != d.API.Inherited.TokenFile
	return c.HasToken() && (hasFlag || !d.OverridesLogin())
}

// checkToken returns an error if a stored login has ended, or would be sent to an endpoint that
// does not belong to its cluster.
func (d *Dialer) checkToken(ctx context.Context, c *api.Client, endpoints []string) error {
	if c.Session == nil || !d.UsesToken(c) {
		return nil
	}
	if _, err := c.Session.Token(ctx); err != nil {
		return api.TokenError(err)
	}
	isForeign := func(address string) bool { return !c.Session.Covers(address) }
	if d.URLs != "" && slices.ContainsFunc(endpoints, isForeign) {
		// The endpoint may be that of a member which has joined since the sign-in.
		_ = c.LearnMembers(ctx)
	}
	i := slices.IndexFunc(endpoints, isForeign)
	if i < 0 {
		return nil
	}
	u, err := url.Parse(endpoints[i])
	if err != nil {
		return err
	}
	address := u.Scheme + "://" + u.Host
	return exit.UsageErrorf("your stored login is not for %s. If that address belongs to the cluster, "+
		"run \"triagemq login --amqp %s\". Otherwise, pass --amqp with a login or with --token-file", address, address)
}
