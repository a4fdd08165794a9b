package fsm

import "testing"

// An undo whose queues are unknown is shown only to users who may read as much as its own user.
func TestWhoReadsAsMuchAsAnotherUser(t *testing.T) {
	d := newTokenDriver(t)
	d.addUser("none", "", "")
	d.addUser("orders", "", "^orders")
	d.addUser("orders too", "", "^orders")
	d.addUser("payments", "", "^payments")
	token := func(scopes string) Principal { return Principal{VHost: "/", User: "eve", Scopes: scopes} }
	for name, c := range map[string]struct {
		who, other Principal
		want       bool
	}{
		"everything and a pattern": {inRoot("ann"), inRoot("orders"), true},
		"everything and a token":   {inRoot("ann"), token("read:*/orders"), true},
		"the same pattern":         {inRoot("orders too"), inRoot("orders"), true},
		"another pattern":          {inRoot("payments"), inRoot("orders"), false},
		"a pattern and everything": {inRoot("orders"), inRoot("ann"), false},
		"more scopes":              {token("read:*/orders read:*/payments"), token("read:*/orders"), true},
		"other scopes":             {token("read:*/payments"), token("read:*/orders"), false},
		"nothing and a token":      {inRoot("none"), token("read:*/orders"), false},
		// The empty pattern matches the empty name, and these scopes do not.
		"a token and the empty pattern": {token("read:*/orders"), inRoot("none"), false},
	} {
		if got := d.state.checkReadsAsMuch(d.state.resolve(c.who), c.other) == nil; got != c.want {
			t.Errorf("%s: the first reads as much = %v, want %v", name, got, c.want)
		}
	}
}
