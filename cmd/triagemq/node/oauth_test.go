package node

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func parseFile(t *testing.T, text string, args ...string) (Config, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "triagemq.toml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Parse(append(args, "--config", file), nil)
}

func TestIssuersOfTheGuide(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/operations/single-sign-on.md")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile("(?s)\n## Several issuers.*?```toml\n(.*?)```").FindSubmatch(guide)[1]
	c, err := parseFile(t, string(example), "--oauth-issuer", "http://127.0.0.1:1", "--oauth-audience", "a")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, issuer := range c.OAuth.issuers() {
		got = append(got, issuer.UserPrefix+strings.Join(issuer.UserClaims, ","))
	}
	if want := "oauth:sub sso:employee_id,sub k8s:sub"; strings.Join(got, " ") != want {
		t.Errorf("the issuers name their users %q, want %q", got, want)
	}
	if len(c.OAuth.Listed[0].Aliases["support"]) != 2 {
		t.Errorf("aliases = %v, want two scopes for support", c.OAuth.Listed[0].Aliases)
	}
}

func TestFlagsDescribeAnIssuer(t *testing.T) {
	args := strings.Fields("--oauth-issuer https://a.example.com --oauth-audience a --oauth-ignore-scope " +
		"--oauth-login-scopes openid,groups --oauth-audience-claim")
	c, err := parseFile(t, "", append(args, "client_id")...)
	if err != nil {
		t.Fatal(err)
	}
	got := c.OAuth.issuers()[0]
	if got.AudienceClaim != "client_id" {
		t.Errorf("AudienceClaim = %q, want client_id", got.AudienceClaim)
	}
	if !got.IgnoreScope {
		t.Error("IgnoreScope is not set")
	}
	if scopes := strings.Join(got.LoginScopes, " "); scopes != "openid groups" {
		t.Errorf("LoginScopes = %q, want openid and groups", got.LoginScopes)
	}
	const want = "--oauth-audience-claim must name a claim"
	if _, err := parseFile(t, "", append(args, "")...); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("with an empty claim, Parse() = %v, want an error that contains %q", err, want)
	}
}

func TestInvalidIssuers(t *testing.T) {
	const first = "[[oauth]]\nissuer = 'https://a.example.com'\naudience = 'a'\n"
	const second = "[[oauth]]\nissuer = 'https://b.example.com'\naudience = 'a'\n"
	for text, want := range map[string]string{
		first + "user-prefx = 'a:'":                        `unknown key "oauth.user-prefx": did you mean "user-prefix"?`,
		first + "scope-claims = 'groups'":                  "scope-claims must be a list",
		first + "[oauth.aliases]\nlabel = 'A'":             "must come before [oauth.aliases]",
		first + "[oauth.aliases]\nuser-claims = ['sub']":   "must come before [oauth.aliases]",
		first + "[oauth.aliases]\npprof = true":            "must come before the first [[oauth]]",
		first + "aliases = {ops = 'a.read:*/*'}":           "must be a list of scopes",
		first + "aliases = {ops = ['a.tag:adminstrator']}": `unknown tag "adminstrator"`,
		first + "log-level = 'debug'":                      "must come before the first [[oauth]]",
		first + "group-claims = ['scope']":                 "a client can choose",
		first + "ignore-scope = 'yes'":                     "ignore-scope",
		first + "user-claims = 'email'":                    "user-claims",
		first + "expiry-grace = 60":                        "expiry-grace must be",
		first + "keys-url = 'http://a.example.com/keys'":   "keys-url must use https",
		first + "aliases = {ops = ['read:*/*']}":           `must begin with "a."`,
		first + "aliases = {ops = ['a.read://*']}":         "write the virtual host / as %2F",
		first + first:  "configured twice",
		first + second: "overlaps",
		first + second + "user-prefix = 'oauth:b:'":       "overlaps",
		strings.Replace(first, "https", "http", 1):        "issuer must use https",
		strings.Replace(first, "audience = 'a'", "", 1):   "audience must be set",
		strings.Replace(first, "[[oauth]]", "[oauth]", 1): "begins with [[oauth]]",
		"oauth-issuer = 'https://a.example.com'":          "needs --oauth-audience",
	} {
		if _, err := parseFile(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse() of\n%s\nreturned %v, want an error that contains %q", text, err, want)
		}
	}
}
