package login

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// Token is a bearer token.
type Token struct {
	Text    string    `json:"text"`
	Expires time.Time `json:"expires,omitzero"` // zero if unknown
}

// Source returns the current token. It is safe for concurrent use.
type Source func(ctx context.Context) (Token, error)

// claimedExpiry returns the expiry in a JSON Web Token, or the zero time for any other text. Only
// the node verifies tokens.
func claimedExpiry(token string) time.Time {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}
	}
	var claims struct{ Exp float64 }
	payload, _ := base64.RawURLEncoding.DecodeString(parts[1]) // Unmarshal fails on a partial result.
	if json.Unmarshal(payload, &claims) != nil || claims.Exp <= 0 {
		return time.Time{}
	}
	return time.Unix(int64(claims.Exp), 0)
}
