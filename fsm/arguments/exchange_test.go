package arguments

import "testing"

func TestAlternateExchangeMustBeAText(t *testing.T) {
	_, _, fault := ParseAlternate(tableOf(ArgAlternate, true), "x")
	expectFault(t, "a boolean", fault, "invalid type 'bool' for arg 'alternate-exchange'")
}
