package http

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	nethttp "net/http"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/oauth"
)

// signOnTTL is how long a person may take at the provider.
const signOnTTL = 30 * time.Minute

// signOnState travels through the provider as the parameter state. Its signature covers a random
// cookie, so it is useless in another browser. The secrets of the attempt are derived from it with
// the cluster's key, so any node can finish the attempt, and none has to store it.
type signOnState struct {
	Issuer      string `json:"i"`
	RedirectURL string `json:"r"`
	Expires     int64  `json:"e"` // Unix seconds
	Random      string `json:"n"`
}

func (k sessionKey) browserCookieName(r *nethttp.Request) string {
	return k.cookieNameFor(r) + "_sign_on"
}

// browserID returns the value of the cookie that binds attempts to a browser, or "".
func (k sessionKey) browserID(r *nethttp.Request) string {
	cookie, err := r.Cookie(k.browserCookieName(r))
	if err != nil || len(cookie.Value) > 64 {
		return ""
	}
	return cookie.Value
}

func (k sessionKey) newAttempt(browser string, state signOnState) oauth.Attempt {
	state.Random = rand.Text()
	encoded, _ := json.Marshal(state) // Strings and numbers can always be encoded.
	return k.attemptOf(browser, base64.RawURLEncoding.EncodeToString(encoded), state.RedirectURL)
}

// openAttempt returns the attempt of a state, if this cluster has signed it for the browser and it
// has not expired.
func (k sessionKey) openAttempt(browser, signed string, now time.Time) (signOnState, oauth.Attempt, bool) {
	var state signOnState
	claim, _, _ := strings.Cut(signed, ".")
	encoded, err := base64.RawURLEncoding.DecodeString(claim)
	if k == nil || browser == "" || err != nil || json.Unmarshal(encoded, &state) != nil {
		return signOnState{}, oauth.Attempt{}, false
	}
	attempt := k.attemptOf(browser, claim, state.RedirectURL)
	if !hmac.Equal([]byte(signed), []byte(attempt.State)) || now.Unix() >= state.Expires {
		return signOnState{}, oauth.Attempt{}, false
	}
	return state, attempt, true
}

func (k sessionKey) attemptOf(browser, claim, redirectURL string) oauth.Attempt {
	derive := func(p tokenPurpose) string {
		h := hmac.New(sha256.New, k)
		h.Write([]byte(string(p) + "\x00" + browser + "\x00" + claim))
		return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
	}
	return oauth.Attempt{
		RedirectURL: redirectURL, State: claim + "." + derive(purposeState),
		Verifier: derive(purposeVerifier), Nonce: derive(purposeNonce),
	}
}
