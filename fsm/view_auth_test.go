package fsm

import "testing"

func TestWriteRefused(t *testing.T) {
	d := newTokenDriver(t)
	d.addUser("bob", "^x$", "")
	for name, c := range map[string]struct {
		who            Principal
		exchange, want string
	}{
		"allowed": {inRoot("bob"), "x", ""},
		"refused": {inRoot("bob"), "y", "write access to exchange 'y' in vhost '/' refused for user 'bob'"},
		// The connection is being closed with the real reason.
		"deleted virtual host": {Principal{VHost: "gone", User: "bob"}, "y", ""},
	} {
		if got := d.state.WriteRefused(c.who, c.exchange); got != c.want {
			t.Errorf("%s: WriteRefused() = %q, want %q", name, got, c.want)
		}
	}
}
