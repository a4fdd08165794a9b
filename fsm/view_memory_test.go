package fsm

import (
	"reflect"
	"testing"
)

func TestKeyPoliciesAreThoseThatGiveKeys(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.declare("s", streamTable())
	d.putSettings("keys", false, table("key-from", "header:k"))
	d.putSettings("limit", true, table("max-length", int32(10)))
	d.apply(keyedPublish("q", "a1"), keyedPublish("q", "b1"))
	want := []KeyPolicyView{{VHost: "/", Name: "keys", Queues: []string{"q"}, Keys: 2}}
	if got := d.state.KeyPolicies(); !reflect.DeepEqual(got, want) {
		t.Errorf("KeyPolicies() = %+v, want %+v", got, want)
	}
}
