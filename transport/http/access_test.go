package http

import (
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/content"
)

// startWithNamesake starts a node with the virtual hosts "/", "shop" and "zoo". In each, the stored
// user oauth:ann has permissions and a connection named "ann-root", "ann-shop" or "ann-zoo". The
// provider's tokens have that user's name. guest has the connection "guest" in "shop".
func startWithNamesake(t *testing.T) (*Server, *scriptedProvider) {
	s, p := startSignOnNode(t)
	connect := func(user, vhost, name string) {
		details := content.Table{{Name: "client_properties", Value: content.Table{{Name: "connection_name", Value: name}}}}
		spec := broker.SessionSpec{VHost: vhost, User: user, Name: name, Details: details.Append(nil)}
		openTestSession(t, s.broker.(*broker.Node), spec)
	}
	s.createUser(t, "oauth:ann", "management", ".*", ".*")
	connect("oauth:ann", "/", "ann-root")
	for _, vhost := range []string{"shop", "zoo"} {
		s.runSteps(t, []step{
			{"PUT", "vhosts/" + vhost, "{}", 201, ""},
			{"PUT", "permissions/" + vhost + "/oauth:ann", `{"configure":".*","write":".*","read":".*"}`, 201, ""},
		})
		connect("oauth:ann", vhost, "ann-"+vhost)
	}
	connect("guest", "shop", "guest")
	return s, p
}

const connectionNames = "connections?columns=user_provided_name"

func TestTokenWithScopesIsNotItsNamesake(t *testing.T) {
	s, p := startWithNamesake(t)
	key := s.createKey(t, "shop/oauth:ann")
	const notAdmin = "Not administrator user"
	scoped := p.bearer(s, tokenClaims{"scope": "mq.tag:management mq.read:shop/*"})
	scoped.want(t, "GET", "vhosts?columns=name", "", 200, `[{"name":"shop"}]`)
	scoped.want(t, "GET", connectionNames, "", 200, `[{"user_provided_name":"ann-shop"}]`)
	scoped.want(t, "GET", "users/oauth:ann", "", 401, notAdmin)
	scoped.want(t, "GET", "access-keys", "", 200, "[]")
	scoped.want(t, "GET", "access-keys/shop/oauth:ann", "", 401, notAdmin)
	scoped.want(t, "POST", "access-keys/shop/oauth:ann", "", 401, notAdmin)
	scoped.want(t, "DELETE", "access-keys/shop/oauth:ann/"+key.ID, "", 401, notAdmin)

	stored := p.bearer(s, nil)
	stored.want(t, "GET", "users/oauth:ann", "", 200, `"name":"oauth:ann"`)
	stored.want(t, "GET", "access-keys", "", 200, key.ID)
	stored.want(t, "GET", "users/oauth:ann/permissions", "", 200, `"vhost":"zoo","configure":".*"`)
}

func TestMonitorsCloseOnlyTheirOwnConnections(t *testing.T) {
	s, p := startWithNamesake(t)
	const notAdmin = "Not administrator user"
	scoped := p.bearer(s, tokenClaims{"scope": "mq.tag:monitoring mq.read:shop/*"})
	scoped.want(t, "DELETE", "connections/guest", "", 401, notAdmin)
	scoped.want(t, "DELETE", "connections/ann-zoo", "", 401, notAdmin)
	scoped.want(t, "DELETE", "connections/username/oauth:ann", "", 204, "")
	s.runSteps(t, []step{
		{"GET", "connections/ann-shop", "", 404, ""},
		{"GET", "connections/ann-root", "", 200, ""},
		{"GET", "connections/ann-zoo", "", 200, ""},
		{"DELETE", "permissions/zoo/oauth:ann", "", 204, ""},
	})

	stored := p.bearer(s, nil)
	stored.want(t, "DELETE", "connections/ann-zoo", "", 204, "")
	s.runSteps(t, []step{
		{"DELETE", "connections/username/oauth:ann", "", 204, ""},
		{"GET", connectionNames, "", 200, `[{"user_provided_name":"guest"}]`},
	})
}
