package cli

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/zonedata"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// serveZoneData starts a healthy cluster that has one schedule, and a node for each of the given
// values of zone_data. An empty value stands for a node of an earlier version.
func serveZoneData(t *testing.T, cron, zone string, zoneData ...string) (url string) {
	t.Helper()
	var nodes []string
	for i, data := range zoneData {
		if data != "" {
			data = `,"zone_data":` + data
		}
		nodes = append(nodes, fmt.Sprintf(`{"id":"n%d"%s}`, i+1, data))
	}
	return serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/api/schedules":
			fmt.Fprintf(w, `[{"vhost":"/","name":"s","cron":%q,"zone":%q}]`, cron, zone)
		case "/api/queues", "/api/exchanges", "/api/vhosts":
			fmt.Fprint(w, "[]")
		default:
			fmt.Fprintf(w, `{"asked":"n1","leader":"n1","feature_level":4,"quorum":{"voters":1},"nodes":[%s]}`,
				strings.Join(nodes, ","))
		}
	})
}

// The releases lie far in the future, so that they are never old.
const (
	zonesBuiltIn = `{"release":"2999a","source":"built-in"}`
	zonesOfHost  = `{"release":"2999a","source":"host"}`
	zonesNewer   = `{"release":"2999b","source":"host"}`
)

func TestDoctorReportsZoneData(t *testing.T) {
	for _, c := range []struct {
		code  string
		nodes []string
		want  []string
	}{
		{
			"zone_data_differs", []string{zonesBuiltIn, zonesNewer, zonesOfHost, ""},
			[]string{"2999a on n1, n3; 2999b on n2", "bring every node to 2999b"},
		}, {
			"zone_data_old", []string{`{"release":"2025c","source":"ZONEINFO","path":"/z","newer_release":"2026f"}`},
			[]string{"2025c from ZONEINFO, although it has 2026f", "update /z, or unset ZONEINFO"},
		}, {
			"zone_data_unknown", []string{`{"release":"unknown","source":"ZONEINFO","path":"/z"}`, zonesBuiltIn},
			[]string{"does not name its release", "+VERSION file to /z"},
		}, {
			"zone_data_unusable", []string{`{"release":"2999a","source":"host","error":"/z: no such file"}`},
			[]string{"node n1 ignores ZONEINFO: /z: no such file", "2999a (host) instead"},
		},
	} {
		t.Run(c.code, func(t *testing.T) {
			url := serveZoneData(t, "0 9 * * *", "America/Vancouver", c.nodes...)
			code, printed := runWithoutEnv(t, "doctor", "--json", "--url", url)
			if code != exit.Unhealthy {
				t.Errorf("the exit code is %d, want %d", code, exit.Unhealthy)
			}
			if strings.Count(printed, `"code"`) != 1 {
				t.Errorf("doctor printed %s, want one finding", printed)
			}
			expectOutput(t, printed, c.code)
			expectOutput(t, printed, c.want...)
		})
	}
}

func TestDoctorOnlyNotesZoneDataThatNoScheduleNeeds(t *testing.T) {
	for zone, cron := range map[string]string{"UTC": "@daily", "Etc/GMT+5": "@daily", "Asia/Tokyo": "@every 1h"} {
		url := serveZoneData(t, cron, zone, zonesBuiltIn, zonesNewer)
		code, printed := runWithoutEnv(t, "doctor", "--url", url)
		if code != exit.OK {
			t.Errorf("%s in %s: the exit code is %d, want 0", cron, zone, code)
		}
		expectOutput(t, printed, "Note: nodes use different releases")
	}
}

func TestDoctorAcceptsOneReleaseOfZoneData(t *testing.T) {
	url := serveZoneData(t, "0 9 * * *", "America/Vancouver", zonesBuiltIn, zonesOfHost, "")
	_, printed := runWithoutEnv(t, "doctor", "--url", url)
	expectOutput(t, printed, "No problems found")
}

func TestDoctorReportsAgeOfZoneDataOnlyIfAScheduleNeedsIt(t *testing.T) {
	const old = `{"release":"2001a","source":"built-in"}`
	for zone, want := range map[string]string{"UTC": "No problems found", "Asia/Tokyo": "over a year old"} {
		_, printed := runWithoutEnv(t, "doctor", "--url", serveZoneData(t, "@daily", zone, old))
		expectOutput(t, printed, want)
	}
}

func TestZoneDataIsOldAfterTheFollowingYear(t *testing.T) {
	members := []api.Member{{ID: "n1", ZoneData: zonedata.Status{Release: "2026f"}}, {ID: "n2"}}
	limit := time.Date(2028, time.January, 1, 0, 0, 0, 0, time.UTC)
	early := diagnoseZoneDataAge(members, limit.Add(-time.Second))
	if len(early) != 0 {
		t.Errorf("at the end of 2027, the findings are %+v, want none", early)
	}
	late := diagnoseZoneDataAge(members, limit)
	if len(late) != 1 {
		t.Errorf("in 2028, the findings are %+v, want one", late)
	}
}

func TestNodeShowsItsZoneData(t *testing.T) {
	b, _ := brokerWith(t)
	want := zonedata.System().Status()
	expectOutput(t, mustRun(t, b, 0, "node", "list"), "ZONE DATA", fmt.Sprintf("%s (%s)", want.Release, want.Source))
	members := run(t, nil, "cluster", "members", "--json", "--url", b.HTTP)
	expectOutput(t, members.stdout, fmt.Sprintf(`"release": %q`, want.Release))

	response, err := http.Get(b.HTTP + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer http.DefaultClient.CloseIdleConnections()
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	expectOutput(t, string(metrics),
		fmt.Sprintf("triagemq_zone_data_info{release=%q,source=%q} 1", want.Release, want.Source))
}
