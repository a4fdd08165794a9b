package membership

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

// TestRenameSite gives each member as a word "ID=RECORDED/FLAG", followed by ! if it is down. The
// site e is active, and has replaced the site o in a promotion.
func TestRenameSite(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, members, from, to, want string }{
		{"the active site", "a=e/e b=w/w", "e", "x", "x: a=x b=w after o"},
		{"a standby site", "a=e/e b=w/w", "w", "x", "e: a=e b=x after o"},
		{"a voter is down", "a=e/e b=e/e!", "e", "x", "x: a=x b=x after o"},
		{"a standby is down", "a=e/e b=w/w c=w/w!", "w", "x", "the standby c does not respond"},
		{"a node of another site is down", "a=e/e b=w/w!", "e", "x", "x: a=x b=w after o"},
		{"the name of another site", "a=e/e b=w/w", "e", "w", "first restart a"},
		{"a standby site joins the active one", "a=e/e b=w/e", "w", "e", "e: a=e b=e after o"},
		{"a replacement became a standby", "a=e/w b=e/! c=w/w", "e", "w", "w: a=w b=w c=w after o"},
		{"the name of the site that has yet to rejoin", "a=e/e", "e", "o", "will rejoin as o"},
		{"the site that has rejoined", "a=e/e b=o/o", "o", "x", "e: a=e b=x after x"},
		{"a late node of that site", "a=e/e b=o/o c=w/o", "w", "o", "e: a=e b=o c=o after o"},
	} {
		layout := replicated.Layout{Active: "e", Forks: []replicated.Fork{{Site: "o", PromotedSite: "e"}}}
		var members []SiteMember
		for word := range strings.FieldsSeq(test.members) {
			word, isDown := strings.CutSuffix(word, "!")
			id, sites, _ := strings.Cut(word, "=")
			recorded, flag, _ := strings.Cut(sites, "/")
			members = append(members, SiteMember{Name: id, Site: recorded, Flag: flag, Running: !isDown})
			layout.Members = append(layout.Members, replicated.Placement{Server: id, Site: recorded})
		}
		before := fmt.Sprint(layout)
		renamed, err := RenameSite(layout, members, test.from, test.to)
		got := describeSites(renamed) + " after " + renamed.Forks[0].Site
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%s: the result is %q, want %q", test.name, got, test.want)
		}
		if fmt.Sprint(layout) != before || renamed.Forks[0].PromotedSite != "e" {
			t.Errorf("%s: the original layout or the promoted site was changed", test.name)
		}
	}
}

func TestRenameWithoutAPromotion(t *testing.T) {
	t.Parallel()
	renamed, err := RenameSite(*describe(3, "E1* w1").layout, nil, "w", "x")
	if got, want := describeSites(renamed), "e: e1=e w1=x"; err != nil || got != want {
		t.Errorf("RenameSite() = %q, %v; want %q", got, err, want)
	}
}

func TestNoRenameDuringASwitch(t *testing.T) {
	t.Parallel()
	layout := replicated.Layout{Active: "e", Switch: &replicated.Switch{To: "w"}}
	if _, err := RenameSite(layout, nil, "w", "x"); err == nil || !strings.Contains(err.Error(), "in progress") {
		t.Errorf("RenameSite() = %v, want a refusal because of the switch", err)
	}
}
