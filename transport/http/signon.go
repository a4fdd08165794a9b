package http

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	nethttp "net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/oauth"
	"github.com/triagemq/triagemq/transport/http/schema"
	"github.com/triagemq/triagemq/transport/httpport"
)

// Single sign-on takes three requests, each of which may reach another node:
//
//  1. The web UI calls startSignOn, and sends the browser to the provider's page.
//  2. The provider sends the browser to returnFromProvider, which passes the answer to the web UI.
//  3. The web UI calls finishSignOn with that answer, and gets the session's cookie.
//
// The second request comes from another site, so the browser sends no SameSite=Strict cookie with
// it. That is why it does no work. The view to return to stays in the browser, so no request can
// choose where the browser goes next.

// callbackPath is where providers send the browser, relative to the web UI.
const callbackPath = "api/sign-on/callback"

// uiPath matches the path of the web UI, which has a prefix behind some proxies.
var uiPath = regexp.MustCompile(`^/([\w~-][\w.~-]*/){0,8}$`)

// getAuth lists the providers at which people can sign in. The first fields are RabbitMQ's.
func (h *signInHandlers) getAuth(r *request) (response, error) {
	var body schema.AuthSettings
	for _, issuer := range h.broker.TokenIssuers() {
		c := issuer.Config()
		if c.ClientID == "" && c.CLIClientID == "" {
			continue
		}
		body.OAuthEnabled = body.OAuthEnabled || c.ClientID != ""
		body.Issuers = append(body.Issuers, schema.Issuer{
			Issuer: c.Issuer, Label: c.DisplayName(), Audience: c.Audience, Scopes: issuer.SignOnScopes(),
			ClientID: c.ClientID, CLIClientID: cmp.Or(c.CLIClientID, c.ClientID),
			// Unlike the secret of the web UI's client, this one is public.
			CLIClientSecret: c.CLIClientSecret,
		})
	}
	return ok(objectOf(body))
}

// startSignOn returns the provider's page for a new attempt. The node stores nothing about it.
func (h *signInHandlers) startSignOn(r *request) (response, error) {
	body, err := r.textFields("issuer", "path", "prompt")
	if err != nil {
		return response{}, err
	}
	issuer := r.server.issuerNamed(body["issuer"])
	switch {
	case issuer == nil || issuer.Config().ClientID == "":
		return response{}, badRequest("this node offers no sign-on with that issuer")
	case !uiPath.MatchString(body["path"]):
		return response{}, badRequest(`"path" must be the path of the web UI, such as /`)
	case !slices.Contains([]string{"", "none", "login"}, body["prompt"]):
		return response{}, badRequest(`"prompt" must be none or login`)
	}
	key, err := h.sessionKeyForAnybody(r)
	if err != nil {
		return response{}, err
	}
	// Several tabs may sign on at once, so they share the cookie.
	browser := key.browserID(r.http)
	if browser == "" {
		browser = rand.Text()
	}
	expires := time.Now().Add(signOnTTL)
	attempt := key.newAttempt(browser, signOnState{
		Issuer: body["issuer"], RedirectURL: originOf(r.http) + body["path"] + callbackPath, Expires: expires.Unix(),
	})
	address, err := issuer.AuthorizationURL(r.ctx(), attempt, body["prompt"])
	if err != nil {
		return response{}, signOnError(issuer, err)
	}
	cookie := r.sessionCookie(key, browser, expires)
	cookie.Name = key.browserCookieName(r.http)
	return response{status: nethttp.StatusOK, cookie: cookie, body: objectOf(schema.SignOnPage{URL: address})}, nil
}

// originOf returns the origin at which the browser sees this node.
func originOf(r *nethttp.Request) string {
	if isHTTPS(r) {
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

// sessionKeyForAnybody is like ensureSessionKey for a request without a login. Only one such
// request at a time may create the key, so that any number of them add only one entry to the log.
func (h *signInHandlers) sessionKeyForAnybody(r *request) (sessionKey, error) {
	if key := r.server.sessionKey(); key != nil {
		return key, nil
	}
	if !r.server.broker.KnowsUsers() {
		return nil, broker.ErrNotAccepting
	}
	wait, cancel := context.WithTimeout(r.ctx(), loginWaitTimeout)
	defer cancel()
	if !acquire(wait, h.creatingKey) {
		return nil, busy("this node is waiting for the cluster; try again shortly")
	}
	defer func() { <-h.creatingKey }()
	// A client that hangs up must not free the slot while its command is still on its way.
	attached := r.http
	r.http = attached.WithContext(context.WithoutCancel(r.ctx()))
	defer func() { r.http = attached }()
	r.server.catchUp(r.ctx())
	key, err := r.ensureSessionKey()
	if err == nil && key == nil {
		return nil, busy("the cluster's session key has just been deleted; try again")
	}
	return key, err
}

// answerFields lists what a provider sends back with the browser.
var answerFields = []string{"state", "code", "iss", "error", "error_description"}

// returnFromProvider sends the browser to the web UI, with the provider's answer in the fragment.
func returnFromProvider(r *request) (response, error) {
	query, answer := r.http.URL.Query(), url.Values{}
	for _, name := range answerFields {
		if query.Has(name) {
			answer.Set(name, query.Get(name))
		}
	}
	return response{
		status: nethttp.StatusSeeOther, location: "../../#sign-on&" + answer.Encode(),
		header: nethttp.Header{"Cache-Control": {"no-store"}, "Referrer-Policy": {"no-referrer"}},
	}, nil
}

// finishSignOn redeems a provider's answer, and starts a browser session.
func (h *signInHandlers) finishSignOn(r *request) (response, error) {
	answer, err := r.textFields(answerFields...)
	if err != nil {
		return response{}, err
	}
	r.server.catchUp(r.ctx())
	key := r.server.sessionKey()
	state, attempt, valid := key.openAttempt(key.browserID(r.http), answer["state"], time.Now())
	issuer := r.server.issuerNamed(state.Issuer)
	switch {
	case !valid:
		return response{}, notAuthorized("this sign-in has expired, or was not started in this browser; try again")
	case issuer == nil || issuer.Config().ClientID == "":
		return response{}, notAuthorized("the sign-in reached a node that is not configured for its provider")
	case answer["iss"] != "" && answer["iss"] != state.Issuer: // See RFC 9207.
		return response{}, notAuthorized("the answer came from another provider than the one that was asked")
	case answer["code"] == "":
		return response{}, providerRefusal(issuer, answer["error"], answer["error_description"])
	}
	grant, err := r.exchangeCode(issuer, attempt, answer["code"])
	if err != nil {
		return response{}, err
	}
	identity, err := r.loginWithGrant(grant)
	if err != nil {
		return response{}, err
	}
	session := r.server.newBrowserSession(identity)
	reply, err := h.respondWithSession(r, identity, session)
	if err != nil {
		return response{}, err
	}
	h.refreshes.add(session, grant.RefreshToken, time.Now())
	r.logSignIn()
	return reply, nil
}

// exchangeCode redeems a code. Anybody can start a sign-on and invent a code, so failures are
// throttled like wrong passwords, to spare the provider.
func (r *request) exchangeCode(issuer *oauth.Issuer, attempt oauth.Attempt, code string) (*oauth.Grant, error) {
	key := gateKey{source: httpport.SourceOf(r.http.RemoteAddr), user: sha256.Sum256([]byte("\x00sign-on"))}
	wait, cancel := context.WithTimeout(r.ctx(), loginWaitTimeout)
	defer cancel()
	gate, leave, err := r.server.throttle.enter(wait, key)
	if err != nil {
		return nil, errSignOnThrottled
	}
	defer leave()
	if _, admitted := gate.await(wait); !admitted {
		return nil, errSignOnThrottled
	}
	leavePool, err := r.enterPool(signOnPool)
	if err != nil {
		return nil, err
	}
	defer leavePool()
	grant, err := issuer.Exchange(r.ctx(), attempt, code)
	if err != nil {
		gate.failures.Spend()
		return nil, signOnError(issuer, err)
	}
	return grant, nil
}

var errSignOnThrottled = &apiError{
	status: nethttp.StatusTooManyRequests, code: "too_many_requests", retryAfter: time.Second,
	reason: "too many sign-ins from this address have failed or are waiting; try again in a few seconds",
}

// loginWithGrant logs in the person whom the provider has identified, if they may use the web UI.
func (r *request) loginWithGrant(grant *oauth.Grant) (broker.Identity, error) {
	if !r.server.broker.KnowsUsers() {
		return broker.Identity{}, broker.ErrNotAccepting
	}
	identity, err := r.server.broker.LoginVerified(r.ctx(), grant.Token, r.http.RemoteAddr)
	r.identity = identity
	if err == nil && requireManagement(r) == nil {
		return identity, nil
	}
	reason := "you have no management tag"
	if refusal, isRefusal := errors.AsType[*broker.TokenError](err); isRefusal {
		reason = refusal.Reason
	} else if err != nil {
		return identity, err
	}
	r.server.log.Info("refused a sign-on to the web UI", "user", grant.Token.User, "from", r.http.RemoteAddr,
		"reason", reason, "access_token_error", grant.AccessTokenError)
	const format = "you signed in as %s, but have no access to the web UI: %s. Ask an administrator for access"
	return identity, notAuthorized(fmt.Sprintf(format, grant.Token.User, reason))
}

// providerRefusal returns the error for an answer without a code.
func providerRefusal(issuer *oauth.Issuer, code, description string) error {
	// These are the answers to prompt=none if the provider's own session has ended.
	if strings.HasSuffix(code, "_required") {
		return notAuthorized("your session has expired; sign in again")
	}
	reason := fmt.Sprintf("%s refused the sign-in (%s)", issuer.Config().DisplayName(), shorten(code, 60))
	if description != "" {
		reason += ": " + shorten(description, 300)
	}
	return notAuthorized(reason)
}

func signOnError(issuer *oauth.Issuer, err error) error {
	reason := fmt.Sprintf("the sign-in with %s failed: %v", issuer.Config().DisplayName(), err)
	if errors.Is(err, oauth.ErrUnreachable) || errors.Is(err, oauth.ErrUnavailable) {
		return unavailable(reason + ". Try again later, or sign in with a password")
	}
	return notAuthorized(reason)
}

// issuerNamed returns the configured issuer with the given URL, or nil.
func (s *Server) issuerNamed(name string) *oauth.Issuer {
	for _, issuer := range s.broker.TokenIssuers() {
		if issuer.Config().Issuer == name {
			return issuer
		}
	}
	return nil
}

// textFields returns fields of the body that must be strings. A missing field is empty.
func (r *request) textFields(names ...string) (map[string]string, error) {
	values := map[string]string{}
	for _, name := range names {
		text, err := r.fields.text(name)
		if err != nil {
			return nil, err
		}
		values[name] = text
	}
	return values, nil
}
