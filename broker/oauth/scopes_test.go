package oauth

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/testing/issuer"
)

// outcome is the expected result of verifying a token.
type outcome struct {
	user     string // "" for the test issuer's default
	scopes   string // "" for the rights of the stored user
	invalid  string
	omission string // a part of the text
	refusal  string // a part of the error
}

func (want outcome) check(t *testing.T, token *Token, err error) {
	t.Helper()
	wantError(t, "the verification", err, want.refusal)
	if err != nil {
		return
	}
	if user := cmp.Or(want.user, "oauth:mailer"); token.User != user {
		t.Errorf("user = %q, want %q", token.User, user)
	}
	if token.Scopes != want.scopes {
		t.Errorf("scopes = %q, want %q", token.Scopes, want.scopes)
	}
	if got := strings.Join(token.InvalidScopes, " "); got != want.invalid {
		t.Errorf("invalid scopes = %q, want %q", got, want.invalid)
	}
	if (token.Omission == "") != (want.omission == "") || !strings.Contains(token.Omission, want.omission) {
		t.Errorf("omission = %q, want %q", token.Omission, want.omission)
	}
}

func TestRightsOfAToken(t *testing.T) {
	const common = `
		issuer = "https://id.example.com"
		audience = "triagemq"
		aliases.platform = ["triagemq.tag:administrator"]
		aliases."tag:ops" = ["triagemq.tag:administrator"]
		aliases."triagemq.ops" = ["triagemq.tag:administrator"]
		aliases."Shop Team" = ["triagemq.tag:management"]
		aliases."ann@example.com" = ["triagemq.tag:monitoring"]
		aliases."triagemq.read:*/*" = ["triagemq.read:shop/*"]
		aliases."triagemq.write:*/*" = []
		`
	const groups, roles = `group-claims = ["groups"]`, `scope-claims = ["roles"]`
	const ignore, clientID = "ignore-scope = true\n", `audience-claim = "client_id"`
	admin, manager := outcome{scopes: "tag:administrator"}, outcome{scopes: "tag:management"}
	storedUser := outcome{}
	onlyIn := func(claim string) outcome {
		return outcome{refusal: `the alias "platform" only in the claim "` + claim + `", which a client can choose`}
	}
	signer := issuer.Start(t)
	for _, row := range []struct {
		name, settings, claims string
		want                   outcome
	}{
		{"a group", groups, `{"groups": ["sales", 1, "platform"]}`, admin},
		{"a group with a space", groups, `{"groups": "Shop Team"}`, manager},
		{"a group that contains an alias", groups, `{"groups": "former platform staff"}`, storedUser},
		{"a group that is named like a scope", groups, `{"groups": ["triagemq.tag:administrator"]}`, storedUser},
		{"groups that are objects", `group-claims = ["groups.name"]`, `{"groups": [{"name": "Shop Team"}]}`, manager},
		{"a group and a scope", groups, `{"groups": "platform", "scope": "triagemq.read:a/b"}`,
			outcome{scopes: "read:a/b tag:administrator"}},
		{"an address as a group", `group-claims = ["email"]`, `{"email": "ann@example.com"}`, outcome{scopes: "tag:monitoring"}},
		{"an unverified address as a group", `group-claims = ["email"]`,
			`{"email": "ann@example.com", "email_verified": false}`, storedUser},
		{"an unverified address in scope-claims", `scope-claims = ["email"]`,
			`{"email": "ann@example.com", "email_verified": false}`, storedUser},

		{"an alias in scope-claims", roles, `{"roles": ["sales", "platform"]}`, admin},
		{"a single alias in scope-claims", roles, `{"roles": "platform"}`, admin},
		{"an alias with a space in scope-claims", roles, `{"roles": "Shop Team"}`, manager},
		{"a name in scope-claims that contains an alias", roles, `{"roles": "former platform staff"}`,
			outcome{refusal: `the alias "platform" only as one word of a longer value in the claim "roles"`}},
		{"such a name in an array", roles, `{"roles": ["former platform staff"]}`, storedUser},
		{"such a name beside a scope", roles, `{"roles": "former platform staff", "scope": "triagemq.read:a/b"}`,
			outcome{scopes: "read:a/b", invalid: "platform"}},
		{"a name that contains an alias like a scope without its prefix", roles, `{"roles": "former tag:ops"}`,
			outcome{refusal: "only as one word"}},
		{"a name that contains an alias with the prefix", roles, `{"roles": "former triagemq.ops"}`,
			outcome{refusal: "only as one word"}},
		{"a narrowed scope among others", roles, `{"roles": "triagemq.tag:x triagemq.read:*/*"}`,
			outcome{scopes: "read:shop/* tag:x"}},
		{"a name by audience that contains an alias", roles, `{"roles": {"triagemq": "former ops staff"}}`,
			outcome{refusal: "only as one word"}},
		{"an alias by audience", roles, `{"roles": {"triagemq": "ops"}}`, admin},
		{"an alias in scope", groups, `{"scope": "openid platform"}`, onlyIn("scope")},
		{"an alias in a listed scope", `scope-claims = ["scope"]`, `{"scope": "platform"}`, onlyIn("scope")},
		{"an alias in a listed scp", `scope-claims = ["scp"]`, `{"scp": ["platform"]}`, onlyIn("scp")},
		{"an alias in scope besides a group", groups, `{"scope": "platform", "groups": "Shop Team"}`,
			outcome{scopes: "tag:management", invalid: "platform"}},
		{"an alias in both scope and a group", groups, `{"scope": "platform", "groups": "platform"}`, admin},
		{"an alias that narrows a scope", roles, `{"roles": "triagemq.read:*/*"}`, outcome{scopes: "read:shop/*"}},
		{"such an alias in scope", roles, `{"scope": "triagemq.read:*/*"}`, outcome{refusal: "a client can choose"}},
		{"an alias that disables a scope", roles, `{"scope": "triagemq.write:*/*"}`, storedUser},
		{"many dropped scopes", groups, `{"groups": "Shop Team", "scope": "` + strings.Repeat("platform ", 11) + `"}`,
			outcome{scopes: "tag:management", invalid: "platform" + strings.Repeat(" platform", 9)}},

		{"an ignored scope", ignore, `{"scope": "triagemq.tag:administrator platform triagemq.raed:a/b"}`,
			outcome{omission: "because ignore-scope is set"}},
		{"ignore-scope and another claim", ignore + roles,
			`{"scope": "triagemq.tag:administrator", "roles": "triagemq.tag:management"}`, manager},

		{"a path through an array", `scope-claims = ["authorization.permissions.scopes"]`,
			`{"authorization": {"permissions": [{"scopes": ["triagemq.read:a/b"]}, 1, {}, {"scopes": "triagemq.tag:x"}]}}`,
			outcome{scopes: "read:a/b tag:x"}},
		{"a path that ends early", `scope-claims = ["a.b"]`, `{"a": ["triagemq.tag:x"]}`, storedUser},
		{"arrays by audience", roles, `{"roles": {"triagemq": ["tag:management"], "other": ["tag:x"]}}`, manager},
		{"a string by audience", roles, `{"roles": {"triagemq": "tag:x read:a/b"}}`, outcome{scopes: "read:a/b tag:x"}},

		{"an overage in scope-claims", roles, `{"_claim_names": {"roles": "src1"}}`, outcome{omission: "group overage"}},
		{"an overage as a string", groups, `{"hasgroups": "true"}`, outcome{omission: "group overage"}},
		{"an overage of an unused claim", roles, `{"_claim_names": {"groups": "src1"}, "hasgroups": true}`, storedUser},
		{"an overage besides the groups", groups, `{"hasgroups": true, "groups": ["sales"]}`, storedUser},

		{"the audience in another claim", clientID, `{"aud": null, "client_id": "triagemq"}`, storedUser},
		{"another audience in that claim", clientID, `{"client_id": "web triagemq"}`,
			outcome{refusal: `audience is "web triagemq"`}},
		{"the audience only in aud", clientID, `{}`, outcome{refusal: `no audience in the claim "client_id"`}},
		{"a missing audience-claim", "", `{"aud": null, "client_id": "triagemq"}`, outcome{refusal: "set audience-claim"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := configFrom(t, common+row.settings)
			claims := issuer.Claims{"iss": c.Issuer}
			if err := json.Unmarshal([]byte(row.claims), &claims); err != nil {
				t.Fatal(err)
			}
			v, _ := startScripted(t, c, signer.Key())
			token, err := v.Verify(t.Context(), signer.Token(claims))
			row.want.check(t, token, err)
		})
	}
}

func TestAliasesWithoutAClaimCauseAWarning(t *testing.T) {
	for name, row := range map[string]struct {
		groupClaims, scopeClaims []string
		want                     bool
	}{
		"no claim":            {want: true},
		"only scope and scp":  {scopeClaims: []string{"scope", "scp"}, want: true},
		"a claim with groups": {groupClaims: []string{"groups"}},
		"a claim with scopes": {scopeClaims: []string{"scp", "roles"}},
	} {
		c := configFor(scriptedURL)
		c.Aliases = map[string][]string{"ops": {"triagemq.tag:monitoring"}}
		c.GroupClaims, c.ScopeClaims = row.groupClaims, row.scopeClaims
		var log strings.Builder
		if _, err := Open([]Config{c}, "", hclog.New(&hclog.LoggerOptions{Output: &log})); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(log.String(), "apply to no claim"); got != row.want {
			t.Errorf("%s: the log is %q, want a warning = %v", name, &log, row.want)
		}
	}
}
