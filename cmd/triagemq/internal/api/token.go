package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/login"
)

// chooseToken decides between the client's password, a token file and a stored login. A flag wins
// over the environment, and both win over a stored login.
func (o *Options) chooseToken(c *Client) (err error) {
	hasPassword := c.User != "" || c.Password != "" || o.PasswordFile != ""
	switch {
	case o.TokenFile == "" && hasPassword:
		return nil
	case o.TokenFile == "":
		c.Session, err = o.Logins.Find(c.URLs)
		return err
	case hasPassword && o.hasPasswordFlag(c) == (o.TokenFile != o.Inherited.TokenFile):
		return exit.UsageErrorf("both a user and a token file are set. Use either --user or TRIAGEMQ_USER, " +
			"or --token-file or TRIAGEMQ_TOKEN_FILE")
	case hasPassword && o.hasPasswordFlag(c):
		return nil
	}
	c.User, c.Password = "", ""
	c.TokenFile, err = login.OpenFile(o.TokenFile)
	if err != nil {
		return exit.UsageErrorf("%w", err)
	}
	return nil
}

// hasPasswordFlag reports whether a part of the client's password login comes from a flag.
func (o *Options) hasPasswordFlag(c *Client) bool {
	env := &o.Inherited
	inURL := o.User == "" && c.User != "" && o.URLs != env.URLs
	return inURL || o.User != env.User || o.Password != env.Password || o.PasswordFile != env.PasswordFile
}

// HasToken reports whether the client logs in with a token.
func (c *Client) HasToken() bool { return c.TokenFile != nil || c.Session != nil }

// token returns the token for the selected node, or "" if there is none.
func (c *Client) token(ctx context.Context) (string, error) {
	var token login.Token
	var err error
	switch {
	case c.TokenFile != nil:
		token, err = c.TokenFile.Token(ctx)
	case c.Session != nil && c.Session.Covers(c.baseURL):
		token, err = c.Session.Token(ctx)
	}
	if err != nil {
		return "", TokenError(err)
	}
	return token.Text, nil
}

// TokenError attaches an exit code to the error of a login.Source.
func TokenError(err error) error {
	if errors.Is(err, login.ErrEnded) {
		return &exit.Error{Code: exit.Refused, Err: err}
	}
	return &exit.Error{Code: exit.Failed, Err: err}
}

// ConnectionToken returns the source of tokens for AMQP connections. The client must have a token.
func (c *Client) ConnectionToken() login.Source {
	if c.TokenFile != nil {
		return c.TokenFile.Token
	}
	return c.Session.LastingToken
}

// loginAdvice returns the advice for a token that the selected node has refused, or "" if the
// client has no token.
func (c *Client) loginAdvice() string {
	switch {
	case c.TokenFile != nil:
		return fmt.Sprintf("Check that the token in %s is meant for this cluster and has not expired", c.TokenFile.Path)
	case c.Session == nil:
		return ""
	case !c.Session.Covers(c.baseURL):
		return `Your stored login is not for this address. Run "triagemq login" with the same --url`
	}
	return login.Advice
}

// LearnMembers lets a stored login be used at all members of the cluster. Unlike GetCluster, it
// waits for a slow node.
func (c *Client) LearnMembers(ctx context.Context) error {
	var status ClusterStatus
	if err := c.Get(ctx, "/api/cluster", &status); err != nil {
		return err
	}
	c.addMembers(status.Nodes)
	return nil
}

// addMembers lets a stored login be used at the members that the selected node has reported.
func (c *Client) addMembers(members []Member) {
	if c.Session == nil {
		return
	}
	var addresses []string
	for _, m := range members {
		addresses = append(addresses, c.MemberURL(&m))
		if m.AMQPS != "" {
			addresses = append(addresses, "amqps://"+m.AMQPS)
		}
		if m.AMQP != "" && !c.UsesHTTPS() {
			addresses = append(addresses, "amqp://"+m.AMQP)
		}
	}
	c.Session.AddMembers(c.baseURL, addresses)
}
