//go:build race

package broker

func TestOnlyWithRace() {}
