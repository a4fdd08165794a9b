package oauth

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/scope"
)

// claimSet holds the claims of a token whose signature is valid.
type claimSet struct {
	jwt.Claims
	all map[string]any
}

// check checks the registered claims. The library's own check would accept a token without an
// expiry, and would apply the tolerance for clock skew to the expiry too.
func (c *claimSet) check(issuer, audience string, now time.Time) error {
	validFrom := c.NotBefore.Time()
	if c.IssuedAt.Time().After(validFrom) {
		validFrom = c.IssuedAt.Time()
	}
	switch {
	case c.Issuer != issuer:
		return errors.New("the token is from another issuer")
	case !c.Audience.Contains(audience):
		return fmt.Errorf("the token's audience is %.200q, but this node expects %q",
			strings.Join(c.Audience, " "), audience)
	case c.Expiry == nil:
		return errors.New("the token has no expiry")
	case !now.Before(c.Expiry.Time()):
		return fmt.Errorf("the token expired at %s", c.Expiry.Time().UTC().Format(time.RFC3339))
	case validFrom.After(now.Add(clockSkew)):
		return fmt.Errorf("the token is not valid until %s; check the clocks of this node and the issuer",
			validFrom.UTC().Format(time.RFC3339))
	}
	return nil
}

// get returns a claim, or nil. A name with dots is a path, unless a claim has that very name.
func (c *claimSet) get(name string) any {
	if value, found := c.all[name]; found {
		return value
	}
	var value any = c.all
	for part := range strings.SplitSeq(name, ".") {
		object, _ := value.(map[string]any)
		value = object[part]
	}
	return value
}

// text returns a claim that is a string, or "". It ignores an unverified address, because some
// issuers let people enter any. Some also send email_verified as a string.
func (c *claimSet) text(name string) string {
	if name == "email" && fmt.Sprint(c.get("email_verified")) == "false" {
		return ""
	}
	value, _ := c.get(name).(string)
	return value
}

// list returns the strings of a claim that is an array, or a string that is separated by spaces.
func (c *claimSet) list(name string) (list []string) {
	switch value := c.get(name).(type) {
	case string:
		return strings.Fields(value)
	case []any:
		for _, element := range value {
			if text, ok := element.(string); ok {
				list = append(list, text)
			}
		}
	}
	return list
}

// expiryMax replaces later expiries, which would overflow when they are converted to milliseconds.
var expiryMax = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// tokenOf maps verified claims to a user and scopes.
func (c *Config) tokenOf(claims *claimSet) (*Token, error) {
	user, err := c.userOf(claims)
	if err != nil {
		return nil, err
	}
	scopes, invalid, err := c.scopesOf(claims)
	if err != nil {
		return nil, err
	}
	t := &Token{Issuer: c.Issuer, Subject: claims.Subject, User: user, Scopes: scopes, Expires: claims.Expiry.Time()}
	t.InvalidScopes = invalid
	if t.Expires.After(expiryMax) {
		t.Expires = expiryMax
	}
	if !c.KeepConnections {
		t.Until = t.Expires.Add(c.ExpiryGrace)
	}
	return t, nil
}

func (c *Config) userOf(claims *claimSet) (string, error) {
	for _, claim := range c.UserClaims {
		name := claims.text(claim)
		if name == "" {
			continue
		}
		user := c.UserPrefix + name
		if len(user) > command.ShortStringBytesMax || strings.ContainsFunc(user, unicode.IsControl) {
			return "", fmt.Errorf("the token's claim %q is too long for a user name, or has a control character", claim)
		}
		return user, nil
	}
	return "", fmt.Errorf("the token has none of the claims that name a user: %s", strings.Join(c.UserClaims, ", "))
}

// invalidScopesMax limits Token.InvalidScopes.
const invalidScopesMax = 10

// scopesOf returns the scopes that are meant for this broker, sorted and without their prefix. It
// also returns the first of those that it dropped as invalid.
func (c *Config) scopesOf(claims *claimSet) (scopes string, dropped []string, _ error) {
	var valid []string
	var invalid error
	for _, text := range c.withAliases(claims) {
		bare, isOurs := strings.CutPrefix(text, c.scopePrefix())
		if !isOurs || !strings.ContainsAny(bare, ":/") {
			continue
		}
		bare = claims.expand(bare)
		_, err := scope.Parse(bare)
		if err == nil {
			valid = append(valid, bare)
		} else if c.scopePrefix() != "" {
			invalid = fmt.Errorf("the token's scope %.200q is invalid: %w", text, err)
			if len(dropped) < invalidScopesMax {
				dropped = append(dropped, fmt.Sprintf("%.200s", text))
			}
		}
	}
	if len(valid) == 0 {
		// A token with a misspelled scope must not get the rights of a stored user instead.
		return "", nil, invalid
	}
	slices.Sort(valid)
	scopes = strings.Join(slices.Compact(valid), " ")
	if len(scopes) > command.ScopesBytesMax {
		return "", nil, fmt.Errorf("the token's scopes take %d bytes, but the limit is %d",
			len(scopes), command.ScopesBytesMax)
	}
	return scopes, dropped, nil
}

// withAliases returns the scopes and groups of a token, with each alias replaced by its scopes.
func (c *Config) withAliases(claims *claimSet) (all []string) {
	for _, claim := range slices.Concat([]string{"scope"}, c.ScopeClaims) {
		for _, text := range claims.list(claim) {
			if scopes, isAlias := c.Aliases[text]; isAlias {
				all = append(all, scopes...)
			} else {
				all = append(all, text)
			}
		}
	}
	return all
}

var variable = regexp.MustCompile(`\{[^{}/]+\}`)

// expand replaces each {CLAIM} in a scope. The value is escaped, so a * in it is not a wildcard.
func (c *claimSet) expand(text string) string {
	return variable.ReplaceAllStringFunc(text, func(braced string) string {
		name := braced[1 : len(braced)-1]
		value := c.text(name)
		if value == "" || name == "vhost" {
			return braced
		}
		return scope.Escape(value)
	})
}
