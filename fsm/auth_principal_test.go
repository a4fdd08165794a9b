package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestWhoMayEnterAVirtualHost(t *testing.T) {
	d := newTokenDriver(t)
	d.apply(&command.PutVHost{Name: "shop"})
	for who, want := range map[Principal]bool{
		inRoot("ann"):                true,
		inRoot("eve"):                false,
		{VHost: "shop", User: "ann"}: false,
		{VHost: "gone", User: "ann"}: false,
		{VHost: "shop", User: "eve", Scopes: "read:shop/q"}: true,
		{VHost: "/", User: "ann", Scopes: "read:shop/q"}:    false,
		{VHost: "gone", User: "eve", Scopes: allScopes}:     false,
	} {
		if got := d.state.MayEnter(who); got != want {
			t.Errorf("MayEnter(%+v) = %v, want %v", who, got, want)
		}
	}
}
