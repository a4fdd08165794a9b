package oauth

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/scope"
)

// This file turns the scopes and groups of a token into its rights.

const (
	scopeClaim = "scope"
	// invalidScopesMax limits Token.InvalidScopes.
	invalidScopesMax = 10
)

// isChosenByClient reports whether a claim holds the scopes that the client has asked for. Some
// issuers copy them into the token unchecked, so the name of a group in them proves nothing.
func isChosenByClient(claim string) bool { return claim == scopeClaim || claim == "scp" }

// hasUnusableAliases reports whether there are aliases, but no claim to which they apply.
func (c *Config) hasUnusableAliases() bool {
	claims := slices.Concat(c.GroupClaims, c.ScopeClaims)
	claims = slices.DeleteFunc(claims, isChosenByClient)
	return len(c.Aliases) > 0 && len(claims) == 0
}

// droppedScope is a scope that was meant for this broker, but grants nothing.
type droppedScope struct {
	text   string
	reason error
}

// scopesOf returns the scopes that are meant for this broker, sorted and without their prefix. It
// also returns up to invalidScopesMax of the scopes that it dropped.
func (c *Config) scopesOf(claims *claimSet) (scopes string, invalid []string, _ error) {
	texts, dropped := c.withAliases(claims)
	var valid []string
	for _, text := range texts {
		bare, isOurs := strings.CutPrefix(text, c.scopePrefix())
		if !isOurs || !strings.ContainsAny(bare, ":/") {
			continue
		}
		bare = claims.expand(bare)
		_, err := scope.Parse(bare)
		if err == nil {
			valid = append(valid, bare)
		} else if c.scopePrefix() != "" {
			reason := fmt.Errorf("the token's scope %.200q is invalid: %w", text, err)
			dropped = append(dropped, droppedScope{text, reason})
		}
	}
	if len(valid) == 0 && len(dropped) > 0 {
		// A token that was meant to have its own rights must not get those of a stored user.
		return "", nil, dropped[0].reason
	}
	slices.Sort(valid)
	scopes = strings.Join(slices.Compact(valid), " ")
	if len(scopes) > command.ScopesBytesMax {
		return "", nil, fmt.Errorf("the token's scopes take %d bytes, but the limit is %d",
			len(scopes), command.ScopesBytesMax)
	}
	for _, d := range dropped[:min(len(dropped), invalidScopesMax)] {
		invalid = append(invalid, fmt.Sprintf("%.200s", d.text))
	}
	return scopes, invalid, nil
}

// withAliases returns the scopes of a token and those of its aliases. It drops an alias that is not
// among the token's groups, even if the name has the form of a scope, because an alias may have
// been defined to give that scope fewer rights.
func (c *Config) withAliases(claims *claimSet) (all []string, dropped []droppedScope) {
	groups := c.groupsOf(claims)
	for _, group := range groups {
		all = append(all, c.Aliases[group]...)
	}
	for _, claim := range c.claimsWithScopes() {
		for _, text := range c.scopesIn(claims, claim) {
			scopes, isAlias := c.Aliases[text]
			if !isAlias {
				all = append(all, text)
			} else if len(scopes) > 0 && !slices.Contains(groups, text) {
				dropped = append(dropped, droppedScope{text, misplacedAliasError(text, claim)})
			}
		}
	}
	return all, dropped
}

// misplacedAliasError says why an alias in a claim grants nothing.
func misplacedAliasError(alias, claim string) error {
	if isChosenByClient(claim) {
		return fmt.Errorf("the token has the alias %.200q only in the claim %q, which a client can choose; "+
			"aliases apply to the claims in group-claims", alias, claim)
	}
	return fmt.Errorf("the token has the alias %.200q only as one word of a longer value in the claim %q; "+
		"name that claim in group-claims, and configure the issuer to send groups as an array", alias, claim)
}

// groupsOf returns the values to which aliases apply. A string with spaces may be the name of one
// group, so its words count only if they are scopes.
func (c *Config) groupsOf(claims *claimSet) (groups []string) {
	for _, claim := range c.GroupClaims {
		groups = append(groups, claims.names(claim)...)
	}
	for _, claim := range c.ScopeClaims {
		if isChosenByClient(claim) {
			continue
		}
		groups = append(groups, claims.names(claim)...)
		for _, value := range claims.values(claim) {
			groups = append(groups, c.withPrefix(stringsOf(c.forAudience(value)))...)
		}
		for _, word := range c.scopesIn(claims, claim) {
			if c.isScope(word) {
				groups = append(groups, word)
			}
		}
	}
	return groups
}

// isScope reports whether a text is a valid scope for this broker.
func (c *Config) isScope(text string) bool {
	bare, isOurs := strings.CutPrefix(text, c.scopePrefix())
	_, err := scope.Parse(bare)
	return isOurs && err == nil
}

// claimsWithScopes returns the claims whose values may be scopes themselves.
func (c *Config) claimsWithScopes() []string {
	if c.IgnoreScope {
		return c.ScopeClaims
	}
	return slices.Concat([]string{scopeClaim}, c.ScopeClaims)
}

// scopesIn returns the scopes in a claim.
func (c *Config) scopesIn(claims *claimSet, claim string) (scopes []string) {
	for _, value := range claims.values(claim) {
		scopes = append(scopes, wordsOf(value)...)
		scopes = append(scopes, c.withPrefix(wordsOf(c.forAudience(value)))...)
	}
	return scopes
}

// forAudience returns this broker's entry if the value of a claim is an object that maps each
// audience to scopes without a prefix, as in RabbitMQ. Otherwise, it returns nil.
func (c *Config) forAudience(value any) any {
	byAudience, _ := value.(map[string]any)
	return byAudience[c.Audience]
}

func (c *Config) withPrefix(bare []string) (scopes []string) {
	for _, text := range bare {
		scopes = append(scopes, c.scopePrefix()+text)
	}
	return scopes
}

// omissionIn returns the text for Token.Omission. granted is the value of Token.Scopes.
func (c *Config) omissionIn(claims *claimSet, granted string) string {
	for _, claim := range slices.Concat(c.GroupClaims, c.ScopeClaims) {
		if marker := claims.overageMarker(claim); marker != "" {
			return fmt.Sprintf("the issuer sent %s in place of the claim %q, as Entra ID does for a member of "+
				"too many groups (group overage); use app roles, or let it send only the groups that are "+
				"assigned to the application", marker, claim)
		}
	}
	isOurs := func(scope string) bool { return strings.HasPrefix(scope, c.scopePrefix()) }
	if granted == "" && c.IgnoreScope && slices.ContainsFunc(c.scopesIn(claims, scopeClaim), isOurs) {
		return `the claim "scope" does not count, because ignore-scope is set`
	}
	return ""
}

// overageMarker returns the claim which says that another one was left out of the token, or "".
func (c *claimSet) overageMarker(claim string) string {
	elsewhere, _ := c.get("_claim_names").(map[string]any)
	switch {
	case c.get(claim) != nil:
		return "" // A sign-on may have found the claim in its other token.
	case elsewhere[claim] != nil:
		return "_claim_names"
	case claim == "groups" && fmt.Sprint(c.get("hasgroups")) == "true":
		return "hasgroups"
	}
	return ""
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
