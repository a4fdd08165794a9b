package kafka

import (
	"context"
	"strings"
)

// oauthStep checks an OAUTHBEARER message (RFC 7628). The extension "vhost" chooses the virtual
// host. A refusal is reported at once, without the RFC's further round trip, so that the client
// shows the reason.
func (c *connection) oauthStep(ctx context.Context, message []byte) ([]byte, *credentials, error) {
	gs2Header, pairs, _ := strings.Cut(string(message), "\x01")
	var token, vhost string
	for pair := range strings.SplitSeq(pairs, "\x01") {
		switch name, value, _ := strings.Cut(pair, "="); name {
		case "auth":
			scheme, rest, _ := strings.Cut(value, " ")
			if strings.EqualFold(scheme, "Bearer") {
				token = strings.TrimSpace(rest)
			}
		case "vhost":
			vhost = value
		}
	}
	if !strings.HasPrefix(gs2Header, "n,") || token == "" {
		return nil, nil, refuseLogin("the OAUTHBEARER message is malformed")
	}
	if err := checkVHostName(vhost); err != nil {
		return nil, nil, err
	}
	identity, err := c.server.node.LoginToken(ctx, token, c.peer())
	if err != nil {
		return nil, nil, err
	}
	return nil, &credentials{identity: identity, vhost: vhost}, nil
}
