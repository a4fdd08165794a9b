package scope

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestParseRefuses(t *testing.T) {
	for _, text := range []string{
		"", "openid", "tag:", "read:", "read:shop", "raed:shop/q", "read://q", "read:a/b/c/d",
		"read:shop/%2", "read:shop/%zz", "read:shop/%2/F", "read:shop/a b", "read:/q",
	} {
		if _, err := Parse(text); err == nil {
			t.Errorf("Parse(%q) succeeded", text)
		}
	}
}

func TestAllows(t *testing.T) {
	for _, c := range []struct {
		scope, vhost, name string
		want               bool
	}{
		{"read:*/*", "/", "q", true},
		{"read:%2F/q", "/", "q", true},
		{"read:%2f/q", "/", "qq", false},
		{"read:sho/*", "shop", "q", false},
		{"read:shop/a*a", "shop", "a", false},
		{"read:shop/a*b", "shop", "cb", false},
		{"read:shop/a*b", "shop", "ac", false},
		{"read:shop/%2A", "shop", "q", false},
		{"read:shop/%2A", "shop", "*", true},
		{"read:shop/a.b", "shop", "a-b", false},
		{"read:*/{vhost}-*", "shop", "shop-q", true},
		{"read:*/{vhost}", "*", "q", false},
		{"write:*/*", "/", "q", false},
		{"tag:administrator", "/", "q", false},
	} {
		rules, _ := ParseSet(c.scope).In(c.vhost)
		if got := rules[Read].Allows(c.name); got != c.want {
			t.Errorf("%s allows reading %q in %q = %v, want %v", c.scope, c.name, c.vhost, got, c.want)
		}
	}
}

func TestAllowsRoutingKeys(t *testing.T) {
	for _, c := range []struct {
		scopes           string
		wantKey, wantAll bool
	}{
		{"write:shop/events", true, true},
		{"write:shop/ev*/**", true, true},
		{"write:shop/events/order.*", true, false},
		{"write:shop/events/user.*", false, false},
		{"write:shop/events/", false, false},
		{"write:shop/other", false, false},
		{"write:shop/other/order.* write:shop/events/user.*", false, false},
	} {
		rules, _ := ParseSet(c.scopes).In("shop")
		if got := rules[Write].AllowsKey("events", "order.new"); got != c.wantKey {
			t.Errorf("%s allows the key order.new in events = %v, want %v", c.scopes, got, c.wantKey)
		}
		if got := rules[Write].AllowsAllKeys("events"); got != c.wantAll {
			t.Errorf("%s allows all keys in events = %v, want %v", c.scopes, got, c.wantAll)
		}
	}
}

func readRules(scopes string) Rules {
	rules, _ := ParseSet(scopes).In("shop")
	return rules[Read]
}

func TestCovers(t *testing.T) {
	for _, c := range []struct {
		mine, theirs string
		want         bool
	}{
		{"read:shop/a read:shop/b*", "read:*/b*", true},
		{"read:shop/a", "", true},
		{"read:shop/a", "read:shop/a read:shop/b", false},
		{"read:shop/a", "read:shop/a*", false},
		{"read:shop/a%2A", "read:shop/a*", false},
	} {
		if got := readRules(c.mine).Covers(readRules(c.theirs)); got != c.want {
			t.Errorf("%q covers %q = %v, want %v", c.mine, c.theirs, got, c.want)
		}
	}
}

func TestRegexp(t *testing.T) {
	for scopes, want := range map[string]string{
		"write:shop/*":                "",
		"read:shop/a.* read:shop/%2A": `^(a\..*|\*)$`,
	} {
		if got := readRules(scopes).Regexp(); got != want {
			t.Errorf("the read permission of %s = %q, want %q", scopes, got, want)
		}
	}
}

func TestTags(t *testing.T) {
	got := ParseSet("read:*/* tag:monitoring nonsense tag:management").Tags()
	if want := []string{"monitoring", "management"}; !slices.Equal(got, want) {
		t.Errorf("Tags() = %q, want %q", got, want)
	}
}

func TestWildcardAgreesWithRegexp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern := rapid.StringMatching(`[ab*]{0,6}`).Draw(t, "pattern")
		name := rapid.StringMatching(`[ab]{0,6}`).Draw(t, "name")
		want := regexp.MustCompile("^" + strings.ReplaceAll(pattern, "*", ".*") + "$").MatchString(name)
		if got := newWildcard(pattern).matches(name); got != want {
			t.Errorf("%q matches %q = %v, want %v", pattern, name, got, want)
		}
	})
}

func TestEscapedTextMatchesOnlyItself(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`(\{vhost\}|[a*%/ é2F]){0,6}`).Draw(t, "text")
		rules, _ := ParseSet("read:*/" + Escape(text)).In("shop")
		if !rules[Read].Allows(text) {
			t.Errorf("%q does not match itself", text)
		}
		if rules[Read].Allows(text + "a") {
			t.Errorf("%q matches a longer name", text)
		}
	})
}
