//go:build !linux

package harness

import "errors"

type delayer struct{}

func startDelayer(string, uint8, Latency) (*delayer, error) {
	return nil, errors.New("only Linux delays packets")
}

func (d *delayer) close() error { return nil }

// RunIfDelayer does nothing, because only Linux delays packets.
func RunIfDelayer() {}
