package http

import (
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	nethttp "net/http"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/oauth"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
)

// A browser session is a signed token in a cookie. The signature covers a key of the cluster and
// the hash of the user's password, so a new password ends all of the user's sessions. The hash
// alone would not be enough, because exported definitions contain it. The cluster stores no active
// sessions, only those that were ended by signing out.
//
// If the session began with an issuer's token, the cookie also carries what that token said, but
// never the token itself.

// sessionKeyParameter is the global parameter that holds the cluster's signing key. The API and
// exported definitions hide it.
const sessionKeyParameter = "triagemq.session_key"

// isInternalParameter reports whether a global parameter belongs to the broker and must be hidden.
func isInternalParameter(parameter string) bool {
	return parameter == sessionKeyParameter || strings.HasPrefix(parameter, loadedMarkerPrefix) ||
		strings.HasPrefix(parameter, broker.ErasureParameterPrefix)
}

// sessionKey is the cluster's key for signing session tokens.
type sessionKey []byte

// sessionKey returns the cluster's key, or nil if nobody has signed in yet. A standby or a fenced
// node without a leader cannot create that key, so it then uses a key of its own.
func (s *Server) sessionKey() sessionKey {
	p, exists := s.broker.Parameter("", "", sessionKeyParameter)
	var text string
	if !exists || json.Unmarshal(p.Value, &text) != nil || text == "" {
		return s.fallbackKey()
	}
	return sessionKey(text)
}

func (s *Server) fallbackKey() sessionKey {
	if s.checkStranded() == nil {
		return nil
	}
	return s.localKey
}

// ensureSessionKey returns the cluster's key, and creates it if necessary. If two nodes create it
// at once, the later write wins.
func (r *request) ensureSessionKey() (sessionKey, error) {
	if key := r.server.sessionKey(); key != nil {
		return key, nil
	}
	if err := r.saveParameter("", "", sessionKeyParameter, fields{"value": rand.Text()}); err != nil {
		return nil, err
	}
	return r.server.sessionKey(), nil
}

// cookieName returns a cookie name that is unique to the cluster. A browser sends a host's cookies
// to all of its ports, and another cluster may run on one of them.
func (k sessionKey) cookieName() string {
	sum := sha256.Sum256(k)
	return "triagemq_" + hex.EncodeToString(sum[:4])
}

const secureCookieSuffix = "_tls"

// cookieNameFor returns the name of the cookie that is set for a request. It differs for HTTPS,
// because a browser does not let plain HTTP replace a Secure cookie of the same host.
func (k sessionKey) cookieNameFor(r *nethttp.Request) string {
	if r.TLS != nil {
		return k.cookieName() + secureCookieSuffix
	}
	return k.cookieName()
}

// tokenPurpose says what a token may be used for. It is covered by the signature.
type tokenPurpose string

const (
	purposeCookie tokenPurpose = "cookie" // authenticates requests
	purposeTicket tokenPurpose = "ticket" // is exchanged for a cookie at another node

	// These are the parts of a sign-on attempt (signon_state.go).
	purposeState    tokenPurpose = "state"
	purposeVerifier tokenPurpose = "verifier"
	purposeNonce    tokenPurpose = "nonce"
)

// These are the lifetimes of tokens. Both must be well below fsm.SignOutKeptMillis.
const (
	cookieTTL = 12 * time.Hour // renewed while the web UI is in use
	ticketTTL = 15 * time.Minute
)

// browserSession identifies a sign-in. Renewed cookies and tickets belong to the same session.
type browserSession struct {
	user string

	// number is higher for later sessions. It is 0 for all sessions that began below feature level
	// 4, whose tokens older nodes must be able to read.
	number uint64

	token *oauth.Token // nil if the session began with a password
}

// newBrowserSession numbers a session by its start time.
func (s *Server) newBrowserSession(identity broker.Identity) browserSession {
	b := browserSession{user: identity.User, token: identity.Token}
	if s.broker.FeatureLevel() >= feature.Level4 {
		s.broker.View(func(state *fsm.State) {
			b.number = max(uint64(time.Now().UnixMicro()), state.LastSignedOut(b.user)+1)
		})
	}
	return b
}

// limit returns an expiry that does not outlast the session's token.
func (b browserSession) limit(expires time.Time) time.Time {
	if b.token != nil && b.token.Expires.Before(expires) {
		return b.token.Expires
	}
	return expires
}

// signerOf returns the user whose password hash a session's signature covers. A token that carries
// its own rights needs no stored user, and is not affected by one.
func (s *Server) signerOf(b browserSession) (u fsm.UserView, known bool) {
	if b.token != nil && b.token.Scopes != "" {
		return fsm.UserView{Name: b.user}, true
	}
	return s.broker.User(b.user)
}

// tokenClaim is the form in which a session carries an oauth.Token.
type tokenClaim struct {
	Issuer      string `json:"i"`
	Subject     string `json:"s"`
	Scopes      string `json:"c,omitempty"`
	Expires     int64  `json:"e"` // Unix seconds
	UntilMillis int64  `json:"u,omitempty"`
}

func encodeTokenClaim(t *oauth.Token) string {
	claim := tokenClaim{Issuer: t.Issuer, Subject: t.Subject, Scopes: t.Scopes, Expires: t.Expires.Unix()}
	if !t.Until.IsZero() {
		claim.UntilMillis = t.Until.UnixMilli()
	}
	encoded, _ := json.Marshal(claim) // Strings and numbers can always be encoded.
	return base64.RawURLEncoding.EncodeToString(encoded)
}

// decodeTokenClaim returns nil for an empty text.
func decodeTokenClaim(text, user string) (*oauth.Token, error) {
	if text == "" {
		return nil, nil
	}
	encoded, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil, err
	}
	var claim tokenClaim
	if err := json.Unmarshal(encoded, &claim); err != nil {
		return nil, err
	}
	t := &oauth.Token{
		Issuer: claim.Issuer, Subject: claim.Subject, User: user, Scopes: claim.Scopes,
		Expires: time.Unix(claim.Expires, 0),
	}
	if claim.UntilMillis != 0 {
		t.Until = time.UnixMilli(claim.UntilMillis)
	}
	return t, nil
}

// sign returns a token. It consists of the user, the expiry in Unix seconds, the session's number
// unless that is 0, a tokenClaim if the session has one, and the signature.
func (k sessionKey) sign(p tokenPurpose, u *fsm.UserView, session browserSession, expires time.Time) string {
	claim := base64.RawURLEncoding.EncodeToString([]byte(u.Name)) + "." + strconv.FormatInt(expires.Unix(), 10)
	if session.number != 0 || session.token != nil {
		claim += "." + strconv.FormatUint(session.number, 10)
	}
	if session.token != nil {
		claim += "." + encodeTokenClaim(session.token)
	}
	return claim + "." + base64.RawURLEncoding.EncodeToString(k.signature(p, u, claim))
}

func (k sessionKey) signature(p tokenPurpose, u *fsm.UserView, claim string) []byte {
	h := hmac.New(sha256.New, k)
	for _, part := range []string{string(p), claim, u.Algorithm, u.Hash} {
		h.Write([]byte(part))
		h.Write([]byte{0})
	}
	return h.Sum(nil)
}

// verifyToken returns the session of a token that this cluster signed for the given purpose, unless
// the token has expired, its user has signed out, or this node does not trust its issuer.
func (s *Server) verifyToken(k sessionKey, p tokenPurpose, token string) (session browserSession, ok bool) {
	end := strings.LastIndexByte(token, '.')
	if k == nil || end < 0 {
		return session, false
	}
	claim := token[:end]
	name, rest, _ := strings.Cut(claim, ".")
	expires, rest, _ := strings.Cut(rest, ".")
	number, issued, _ := strings.Cut(rest, ".")
	signature, err1 := base64.RawURLEncoding.DecodeString(token[end+1:])
	decoded, err2 := base64.RawURLEncoding.DecodeString(name)
	seconds, err3 := strconv.ParseInt(expires, 10, 64)
	n, err4 := strconv.ParseUint(cmp.Or(number, "0"), 10, 64)
	issuedToken, err5 := decodeTokenClaim(issued, string(decoded))
	if errors.Join(err1, err2, err3, err4, err5) != nil || time.Now().Unix() >= seconds {
		return session, false
	}
	claimed := browserSession{user: string(decoded), number: n, token: issuedToken}
	u, known := s.signerOf(claimed)
	if !known || !hmac.Equal(signature, k.signature(p, &u, claim)) {
		return session, false
	}
	if issuedToken != nil && s.issuerNamed(issuedToken.Issuer) == nil {
		return session, false
	}
	s.broker.View(func(state *fsm.State) { ok = !state.SignedOut(u.Name, n) })
	return claimed, ok
}
