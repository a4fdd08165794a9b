package cron

import (
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // The container image has no zone files.
)

func loadZone(name string) (*time.Location, error) {
	if isZoneName(name) {
		if zone, err := time.LoadLocation(name); err == nil {
			return zone, nil
		}
	}
	return nil, fmt.Errorf(`unknown time zone %.64q; use an IANA name such as "Europe/Berlin", "America/New_York" or "UTC"`, name)
}

// isZoneName rejects names whose meaning depends on the host, such as "Local" and "localtime".
// Every part of a real name begins with a capital letter.
func isZoneName(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part[0] < 'A' || part[0] > 'Z' {
			return false
		}
	}
	return name != "Local"
}
