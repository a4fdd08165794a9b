//go:build !linux

package harness

import "errors"

type packetDelayer struct{}

func openPacketDelayer(string, uint8, Latency) (*packetDelayer, error) {
	return nil, errors.New("only Linux delays packets")
}

func (d *packetDelayer) close() {}
