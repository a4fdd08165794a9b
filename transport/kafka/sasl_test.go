package kafka

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	scramclient "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/oauth"
	"github.com/triagemq/triagemq/testing/certs"
	"github.com/triagemq/triagemq/testing/issuer"
)

// whoAmI replaces DescribeCluster with an API whose cluster ID is the user and the virtual host.
func whoAmI(s *setup) {
	answer := func(c *call, _ *kmsg.DescribeClusterRequest) (*kmsg.DescribeClusterResponse, error) {
		return &kmsg.DescribeClusterResponse{ClusterID: c.who.User + " in " + c.who.VHost}, nil
	}
	s.apis = append(s.apis, serve(0, 2, answer))
}

func (c *rawClient) wantIdentity(want string) {
	c.t.Helper()
	if got := ask[*kmsg.DescribeClusterResponse](c, 0, kmsg.NewPtrDescribeClusterRequest()).ClusterID; got != want {
		c.t.Errorf("logged in as %s, want %s", got, want)
	}
}

// identityWith returns the answer of whoAmI to franz-go.
func (f *fixture) identityWith(options ...kgo.Opt) (string, error) {
	client := f.client(append(options, kgo.RequestRetries(0))...)
	defer client.Close()
	response, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(f.ctx, client.SeedBrokers()[0])
	if err != nil {
		return "", err
	}
	return response.ClusterID, nil
}

// addShop creates the user ann, the virtual host shop, and her access key for it.
func (f *fixture) addShop() broker.AccessKey {
	f.addUser("ann", ".*", ".*", ".*")
	f.must(f.node.PutVHost(f.ctx, broker.VHostSpec{Name: "shop", Creator: "ann"}))
	key, err := f.node.CreateAccessKey(f.ctx, broker.AccessKeySpec{User: "ann", VHost: "shop"})
	f.must(err)
	return key
}

func TestLogins(t *testing.T) {
	f := start(t, whoAmI)
	key := f.addShop()
	withPlain := func(user, pass string) sasl.Mechanism { return plain.Auth{User: user, Pass: pass}.AsMechanism() }
	withSCRAM := func(user, pass string) scramclient.Auth { return scramclient.Auth{User: user, Pass: pass} }
	for _, test := range []struct {
		name              string
		login             sasl.Mechanism
		identity, refusal string
	}{
		{"a password", withPlain("ann", "ann"), "ann in /", ""},
		{"guest", withPlain("guest", "guest"), "guest in /", ""},
		{"a virtual host", withPlain("ann@@shop", "ann"), "ann in shop", ""},
		{"a key with PLAIN", withPlain(key.ID, key.Secret), "ann in shop", ""},
		{"a key with SHA-256", withSCRAM(key.ID, key.Secret).AsSha256Mechanism(), "ann in shop", ""},
		{"a key with SHA-512", withSCRAM(key.ID, key.Secret).AsSha512Mechanism(), "ann in shop", ""},
		{"a wrong password", withPlain("ann", "x"), "", "invalid user name or password"},
		{"an unknown user", withPlain("bob", "x"), "", "invalid user name or password"},
		{"a wrong secret with PLAIN", withPlain(key.ID, "x"), "", "invalid user name or password"},
		{"a wrong secret with SCRAM", withSCRAM(key.ID, "x").AsSha256Mechanism(), "", "invalid access key"},
		{"a password with SCRAM", withSCRAM("ann", "ann").AsSha512Mechanism(), "", "use PLAIN"},
		{"a forbidden virtual host", withPlain("guest@@shop", "guest"), "", "shop"},
		{"a long virtual host", withPlain("ann@@"+strings.Repeat("v", 300), "ann"), "", "longer than"},
		{"a key for another virtual host", withPlain(key.ID+"@@/", key.Secret), "", "another virtual host"},
		{"another user's rights", plain.Auth{Zid: "guest", User: "ann", Pass: "ann"}.AsMechanism(), "", "authorization ID"},
	} {
		identity, err := f.identityWith(kgo.SASL(test.login))
		switch {
		case identity != test.identity:
			t.Errorf("%s: logged in as %q, want %q (error: %v)", test.name, identity, test.identity, err)
		case test.refusal == "":
		case !errors.Is(err, kerr.SaslAuthenticationFailed) || !strings.Contains(err.Error(), test.refusal):
			t.Errorf("%s: got %v, want a refusal with %q", test.name, err, test.refusal)
		}
	}
}

// remoteSocket is a socket that claims to come from another host.
type remoteSocket struct{ net.Conn }

func (remoteSocket) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 50000}
}

// dialRemotely returns a client that is connected through a pipe, and so is not on loopback.
func (f *fixture) dialRemotely() *rawClient {
	near, far := net.Pipe()
	f.t.Cleanup(func() { near.Close() })
	f.must(near.SetDeadline(time.Now().Add(testTimeout)))
	f.server.admit(remoteSocket{far}, nil)
	return &rawClient{fixture: f, conn: near}
}

func TestClientsWithoutLogin(t *testing.T) {
	f := start(t, whoAmI)
	f.dial().wantIdentity("guest in /")
	wantRefused := func(c *rawClient) {
		t.Helper()
		c.send(0, kmsg.NewPtrDescribeClusterRequest())
		c.wantClosed()
	}
	wantRefused(f.dialRemotely())
	halfway := f.dial()
	halfway.login(mechanismSCRAM256, "n,,n=ann,r=x")
	wantRefused(halfway)
	f.must(f.node.DeleteUser(f.ctx, "guest"))
	wantRefused(f.dial())

	f = start(t, whoAmI, func(s *setup) { s.kafka.AnonymousUser, s.kafka.VHost = "ann", "shop" })
	f.addShop()
	f.dialRemotely().wantIdentity("ann in shop")
}

func TestRefusedLoginClosesTheConnection(t *testing.T) {
	f := start(t)
	c := f.dial()
	wantCode(t, "the login", c.login(mechanismPlain, "\x00guest\x00x").ErrorCode, kerr.SaslAuthenticationFailed)
	c.wantClosed()
	c = f.dial()
	handshake := ask[*kmsg.SASLHandshakeResponse](c, 1, &kmsg.SASLHandshakeRequest{Mechanism: "GSSAPI"})
	wantCode(t, "GSSAPI", handshake.ErrorCode, kerr.UnsupportedSaslMechanism)
	c.wantClosed()
	c = f.dial()
	early := ask[*kmsg.SASLAuthenticateResponse](c, 1, kmsg.NewPtrSASLAuthenticateRequest())
	wantCode(t, "a login without a handshake", early.ErrorCode, kerr.IllegalSaslState)
	c.wantClosed()
}

func TestLoginWithBareFrames(t *testing.T) {
	f := start(t, whoAmI)
	f.addShop()
	login := func(message string) *rawClient {
		c := f.dial()
		ask[*kmsg.SASLHandshakeResponse](c, 0, &kmsg.SASLHandshakeRequest{Mechanism: mechanismPlain})
		_, err := c.conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
		f.must(err)
		return c
	}
	c := login("\x00ann\x00ann")
	c.readFrame()
	c.wantIdentity("ann in /")
	login("\x00ann\x00x").wantClosed()
}

func TestRevokingAKeyClosesItsConnections(t *testing.T) {
	t.Parallel()
	f := start(t)
	key := f.addShop()
	c := f.dial()
	wantCode(t, "the login", c.login(mechanismPlain, "\x00"+key.ID+"\x00"+key.Secret).ErrorCode, nil)
	f.must(f.node.RevokeAccessKey(f.ctx, key.ID))
	c.wantClosed()
}

func TestTokensLogInAndRenew(t *testing.T) {
	tokens := issuer.Start(t)
	config := oauth.Default()
	config.Issuer, config.Audience = tokens.URL, issuer.Audience
	verifier, err := oauth.Open([]oauth.Config{config}, t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { verifier.Run(ctx) })
	defer running.Wait()
	defer cancel()
	f := start(t, whoAmI, func(s *setup) { s.broker.Tokens = verifier })
	f.addShop()
	scope := "triagemq.read:*/*"
	token := func(subject string, lifetime time.Duration) string {
		expiry := time.Now().Add(lifetime).Unix()
		return tokens.Token(issuer.Claims{"sub": subject, "exp": expiry, "scope": scope})
	}
	bearer := func(token string) string { return "n,,\x01auth=Bearer " + token + "\x01vhost=shop\x01\x01" }

	c := f.dial()
	first := c.login(mechanismOAuth, bearer(token("mailer", time.Hour)))
	wantCode(t, "the login", first.ErrorCode, nil)
	c.wantIdentity("oauth:mailer in shop")
	wantCode(t, "creating a topic", c.topicsNamed(true, "orders")[0].ErrorCode, kerr.TopicAuthorizationFailed)
	scope += " triagemq.configure:*/*"
	second := c.login(mechanismOAuth, bearer(token("mailer", 3*time.Hour)))
	wantCode(t, "the renewal", second.ErrorCode, nil)
	if first.SessionLifetimeMillis <= 0 || second.SessionLifetimeMillis <= first.SessionLifetimeMillis {
		t.Errorf("the lifetimes are %d and %d ms", first.SessionLifetimeMillis, second.SessionLifetimeMillis)
	}
	wantCode(t, "creating a topic with the new rights", c.topicsNamed(true, "orders")[0].ErrorCode, nil)
	other := c.login(mechanismOAuth, bearer(token("other", time.Hour)))
	wantCode(t, "another subject", other.ErrorCode, kerr.SaslAuthenticationFailed)
	c.wantClosed()

	expired := f.dial().login(mechanismOAuth, bearer(token("mailer", -time.Hour)))
	wantCode(t, "an expired token", expired.ErrorCode, kerr.SaslAuthenticationFailed)
	c = f.dial()
	wantCode(t, "a token as a password", c.login(mechanismPlain, "\x00x\x00"+token("mailer", time.Hour)).ErrorCode, nil)
	c.wantIdentity("oauth:mailer in /")
}

func TestTLS(t *testing.T) {
	authority := certs.New(t)
	own := authority.Sign(certs.Template{Name: "localhost"})
	f := start(t, whoAmI, func(s *setup) { s.tls = &tls.Config{Certificates: []tls.Certificate{own}} })
	_, err := f.identityWith(kgo.DialTLSConfig(&tls.Config{RootCAs: authority.Pool(), ServerName: "localhost"}))
	f.must(err)
}
