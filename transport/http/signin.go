package http

import (
	"fmt"
	nethttp "net/http"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// signInBackend is the part of the broker that signInHandlers uses.
type signInBackend interface {
	FeatureLevel() uint32
	User(name string) (fsm.UserView, bool)
	OwnDetails() broker.NodeDetails
}

// signInHandlers serves /api/session, where browsers sign in and out.
type signInHandlers struct {
	broker     signInBackend
	parameters *parameterHandlers
}

// postSession starts a browser session with a password, continues one with a ticket, or renews the
// session of the request's cookie. A ticket is a short-lived token from another node, with which
// the web UI fails over. Scripts cannot read the cookie.
func (h *signInHandlers) postSession(r *request) (response, error) {
	r.server.catchUp(r.ctx())
	identity, session, err := r.signIn()
	if err != nil {
		return response{}, err
	}
	if identity.Token != nil {
		return response{}, badRequest("a token cannot be exchanged for a browser session")
	}
	r.identity = identity
	if err := requireManagement(r); err != nil {
		return response{}, err
	}
	key, err := r.ensureSessionKey()
	if err != nil {
		return response{}, err
	}
	u, known := h.broker.User(identity.User)
	if !known || key == nil {
		return response{}, loginFailed(r.http)
	}
	expires := time.Now().Add(cookieTTL)
	return response{
		status: nethttp.StatusOK,
		cookie: r.sessionCookie(key, key.sign(purposeCookie, &u, session.number, expires), expires),
		body: object{
			{"name", u.Name}, {"tags", orEmpty(u.Tags)}, {"cluster_name", h.parameters.clusterName()}, {"node", h.broker.OwnDetails().Name}, {"ends", expires.UnixMilli()},
			{"ticket", key.sign(purposeTicket, &u, session.number, time.Now().Add(ticketTTL))},
		},
	}, nil
}

// signIn checks the credentials in the body, or else those in the header.
func (r *request) signIn() (identity broker.Identity, session browserSession, err error) {
	var ticket, user, password string
	for name, to := range map[string]*string{"ticket": &ticket, "user": &user, "password": &password} {
		if *to, err = r.fields.text(name); err != nil {
			return identity, session, err
		}
	}
	s := r.server
	switch _, hasUser := r.fields["user"]; {
	case ticket != "":
		identity, err = s.loginToSession(r.http, func() (_ browserSession, ok bool) {
			session, ok = s.verifyToken(s.sessionKey(), purposeTicket, ticket)
			return session, ok
		})
		return identity, session, err
	case hasUser:
		identity, err = s.loginWithPassword(r.http, user, password)
	case r.http.Header.Get("Authorization") != "" || !hasCredentials(r.http):
		identity, err = s.login(r.http)
	default:
		identity, err = s.loginToSession(r.http, func() (_ browserSession, ok bool) {
			session, ok = s.cookieSession(r.http)
			return session, ok
		})
		return identity, session, err
	}
	if err != nil {
		return identity, session, err
	}
	return identity, s.newBrowserSession(identity.User), nil
}

// deleteSession ends the session of the request's cookie on every node, and clears the cookie.
func (h *signInHandlers) deleteSession(r *request) (response, error) {
	r.server.catchUp(r.ctx())
	key := r.server.sessionKey()
	if key == nil {
		return noContent()
	}
	cleared := r.sessionCookie(key, "", time.Unix(1, 0))
	if h.broker.FeatureLevel() < feature.Level4 {
		return response{status: nethttp.StatusNoContent, cookie: cleared}, nil
	}
	for _, session := range r.server.cookieSessions(r.http) {
		err := r.operate(nil, func(ref command.Ref) command.Command {
			return &command.SignOut{Ref: ref, User: session.user, Session: session.number}
		})
		if err != nil {
			apiErr := unavailable(fmt.Sprintf("the cookie was cleared, but the cluster could not end the session, so a copy of the cookie may still work: %v", toAPIError(err).reason))
			apiErr.cookie = cleared
			return response{}, apiErr
		}
	}
	return response{status: nethttp.StatusNoContent, cookie: cleared}, nil
}

func (r *request) sessionCookie(key sessionKey, token string, expires time.Time) *nethttp.Cookie {
	return &nethttp.Cookie{
		Name: key.cookieNameFor(r.http), Value: token, Path: "/", Expires: expires, HttpOnly: true, SameSite: nethttp.SameSiteStrictMode,
		// X-Forwarded-Proto covers the case in which a proxy terminates TLS.
		Secure: r.http.TLS != nil || r.http.Header.Get("X-Forwarded-Proto") == "https",
	}
}
