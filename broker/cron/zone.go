package cron

import (
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker/zonedata"
)

func loadZone(name string) (*time.Location, error) {
	const examples = `"Europe/Berlin", "America/New_York" or "UTC"`
	zone, err := zonedata.System().Load(name)
	if err != nil {
		return nil, fmt.Errorf("%w %.64q; use an IANA name such as %s", err, name, examples)
	}
	return zone, nil
}
