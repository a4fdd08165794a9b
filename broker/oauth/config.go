package oauth

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/fsm/scope"
)

// Config describes one issuer. Start from Default. docs/operations/single-sign-on.md describes each
// setting.
type Config struct {
	Issuer        string `toml:"issuer"`         // the claim iss, and the base URL of discovery
	Audience      string `toml:"audience"`       // must be in the claim that AudienceClaim names
	AudienceClaim string `toml:"audience-claim"` // does not apply to the ID token of a sign-on

	UserPrefix string   `toml:"user-prefix"` // keeps the issuer's names apart from all others
	UserClaims []string `toml:"user-claims"` // the first that a token has names its user

	ScopePrefix *string             `toml:"scope-prefix"` // nil for the audience and a dot
	ScopeClaims []string            `toml:"scope-claims"` // claims with scopes or aliases, besides scope
	IgnoreScope bool                `toml:"ignore-scope"` // the claim scope grants nothing
	GroupClaims []string            `toml:"group-claims"` // claims whose values count only as aliases
	Aliases     map[string][]string `toml:"aliases"`      // from a group or a role to scopes

	ExpiryGrace     time.Duration `toml:"expiry-grace"`     // how long a connection outlives its token
	KeepConnections bool          `toml:"keep-connections"` // connections outlive their tokens

	KeysURL         string `toml:"keys-url"`          // overrides the URL that discovery announces
	CAFile          string `toml:"ca-file"`           // replaces the system's certificate authorities
	BearerTokenFile string `toml:"bearer-token-file"` // authenticates requests for metadata and keys

	// These settings are for the sign-on of people.
	ClientID         string   `toml:"client-id"` // of the web UI
	ClientSecretFile string   `toml:"client-secret-file"`
	CLIClientID      string   `toml:"cli-client-id"`     // of triagemq login
	CLIClientSecret  string   `toml:"cli-client-secret"` // is public, because triagemq login needs it
	LoginScopes      []string `toml:"login-scopes"`
	Label            string   `toml:"label"`
}

// Default returns a configuration that lacks only the issuer and the audience.
func Default() Config {
	return Config{AudienceClaim: standardAudienceClaim, UserPrefix: "oauth:", UserClaims: []string{"sub"}}
}

func (c *Config) scopePrefix() string {
	if c.ScopePrefix == nil {
		return c.Audience + "."
	}
	return *c.ScopePrefix
}

// digest identifies the settings that must be the same on all nodes.
func (c *Config) digest() string {
	settings := fmt.Appendf(nil, "%q %q %q %q %q %q %q %v %v", c.Audience, c.UserPrefix, c.UserClaims,
		c.scopePrefix(), c.ScopeClaims, c.Aliases, c.ClientID, c.ExpiryGrace, c.KeepConnections)
	// Older versions lack these settings. They count only if they are used, or nodes with the same
	// configuration would differ during a rolling upgrade.
	if c.AudienceClaim != standardAudienceClaim || c.IgnoreScope || len(c.GroupClaims) > 0 {
		settings = fmt.Appendf(settings, " %q %v %q", c.AudienceClaim, c.IgnoreScope, c.GroupClaims)
	}
	sum := sha256.Sum256(settings)
	return hex.EncodeToString(sum[:4])
}

// needsDiscovery reports whether the node reads the issuer's metadata.
func (c *Config) needsDiscovery() bool {
	return c.KeysURL == "" || c.ClientID != "" || c.CLIClientID != ""
}

// Validate checks the configuration of all issuers, and returns all problems at once.
func Validate(configs []Config) error {
	var errs []error
	for i, c := range configs {
		problems := c.problems()
		for _, other := range configs[:i] {
			problems = append(problems, c.conflictWith(&other))
		}
		for _, err := range problems {
			if err != nil {
				errs = append(errs, fmt.Errorf("token issuer %q: %w", c.Issuer, err))
			}
		}
	}
	return errors.Join(errs...)
}

// problems returns the errors of one issuer. Some of them may be nil.
func (c *Config) problems() (errs []error) {
	require := func(ok bool, text string) {
		if !ok {
			errs = append(errs, errors.New(text))
		}
	}
	require(c.Issuer != "", "issuer must be set")
	require(c.Audience != "", "audience must be set")
	require(c.AudienceClaim != "", "audience-claim must name a claim")
	require(!c.IgnoreScope || !slices.Contains(c.ScopeClaims, scopeClaim),
		`ignore-scope is set, so scope-claims must not name "scope"`)
	require(len(c.UserClaims) > 0, "user-claims must name at least one claim")
	require(c.ExpiryGrace == 0 || c.ExpiryGrace >= time.Second, `expiry-grace must be 0 or a duration such as "5m"`)
	require(c.ExpiryGrace == 0 || !c.KeepConnections, "expiry-grace and keep-connections exclude each other")
	require(c.ClientSecretFile == "" || c.ClientID != "", "client-secret-file needs client-id")
	require(c.CLIClientSecret == "" || c.CLIClientID != "", "cli-client-secret needs cli-client-id")
	require(c.CLIClientSecret == "" || c.ClientID == "" || c.CLIClientID != c.ClientID,
		"cli-client-secret is public, so cli-client-id must differ from client-id")
	if c.Issuer != "" && c.needsDiscovery() {
		errs = append(errs, CheckURL("issuer", c.Issuer))
	}
	if c.KeysURL != "" {
		errs = append(errs, CheckURL("keys-url", c.KeysURL))
	}
	for _, claim := range c.GroupClaims {
		errs = append(errs, c.checkGroupClaim(claim))
	}
	for _, alias := range slices.Sorted(maps.Keys(c.Aliases)) {
		for _, text := range c.Aliases[alias] {
			errs = append(errs, c.checkAlias(alias, text))
		}
	}
	return errs
}

func (c *Config) checkGroupClaim(claim string) error {
	switch {
	case claim == "":
		return errors.New("group-claims has an empty name")
	case isChosenByClient(claim):
		return fmt.Errorf("group-claims must not name %q, because a client can choose what that claim holds", claim)
	case slices.Contains(c.ScopeClaims, claim):
		return fmt.Errorf("the claim %q is in both group-claims and scope-claims; remove it from one of them", claim)
	}
	return nil
}

func (c *Config) checkAlias(alias, text string) error {
	bare, found := strings.CutPrefix(text, c.scopePrefix())
	if !found {
		return fmt.Errorf("alias %q: the scope %q must begin with %q", alias, text, c.scopePrefix())
	}
	if _, err := scope.Parse(bare); err != nil {
		return fmt.Errorf("alias %q: invalid scope %q: %w", alias, text, err)
	}
	tag, isTag := strings.CutPrefix(bare, "tag:")
	if isTag && !slices.Contains(knownTags, tag) && !variable.MatchString(tag) {
		return fmt.Errorf("alias %q: unknown tag %q; the tags are %s", alias, tag, strings.Join(knownTags, ", "))
	}
	return nil
}

// knownTags lists the user tags that grant something.
var knownTags = []string{"management", "policymaker", "monitoring", "administrator", "impersonator"}

// conflictWith returns an error if a token or a user name could belong to both issuers.
func (c *Config) conflictWith(other *Config) error {
	switch {
	case c.Issuer == other.Issuer:
		return errors.New("the issuer is configured twice")
	case strings.HasPrefix(c.UserPrefix, other.UserPrefix) || strings.HasPrefix(other.UserPrefix, c.UserPrefix):
		return fmt.Errorf("user-prefix %q overlaps with %q of issuer %q, so one issuer could name the other's users",
			c.UserPrefix, other.UserPrefix, other.Issuer)
	}
	return nil
}

// CheckURL returns an error unless a URL of an issuer uses HTTPS, or HTTP on loopback. what names
// the URL in the error.
func CheckURL(what, text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil {
		return fmt.Errorf("%s must be a URL without a user name, such as https://id.example.com", what)
	}
	addr, _ := netip.ParseAddr(u.Hostname())
	isLocal := addr.IsLoopback() || u.Hostname() == "localhost"
	if u.Scheme == "https" || u.Scheme == "http" && isLocal {
		return nil
	}
	return fmt.Errorf("%s must use https, unless its host is a loopback address", what)
}
