package cron

import (
	"testing"
	"time"
)

// TestZonesFollowCurrentRules uses zones whose rules changed in 2026. It must pass however old the
// zone files of the host and of Go are.
func TestZonesFollowCurrentRules(t *testing.T) {
	now := at(t, "2027-01-01T00:00:00Z")
	for zone, want := range map[string]string{
		"America/Vancouver": "2027-01-15T09:00:00-07:00",
		"America/Edmonton":  "2027-01-15T09:00:00-06:00",
		"America/Winnipeg":  "2027-01-15T09:00:00-05:00",
		"America/Havana":    "2027-01-15T09:00:00-04:00",
		"Africa/Casablanca": "2027-01-15T09:00:00Z",
	} {
		got := mustParse(t, "0 9 15 1 *", zone).Next(now, now).Format(time.RFC3339)
		if got != want {
			t.Errorf("%s: the next run is at %s, want %s", zone, got, want)
		}
	}
}
