package cli

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/zonedata"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// zoneDataYearsMax is how many calendar years a release of the zone data may lie in the past. A
// release names only its year, and last year's may be a few days old. One from the year before is
// more than twelve months old, and the database has had a release in every year.
const zoneDataYearsMax = 1

const (
	zoneDataImpact = "where the rules for clock changes have changed, schedules run at the wrong time, " +
		"usually by an hour"
	zoneDataGuide  = ". See docs/operations/time-zones.md"
	updateZoneData = "upgrade the package tzdata on the node's machine, upgrade TriageMQ, " +
		"or point ZONEINFO at current data"
)

// checkZoneData reports time zone data that is old, unusable or different between nodes. That is a
// problem only if a schedule depends on the data. Otherwise, age alone is not worth reporting, and
// the rest are notes.
func (d *doctorRun) checkZoneData(now time.Time) error {
	faults := diagnoseZoneData(d.members)
	aged := diagnoseZoneDataAge(d.members, now)
	if len(faults)+len(aged) == 0 {
		return nil
	}
	needed, err := d.hasLocalTimeSchedule()
	if err != nil {
		return err
	}
	if needed {
		d.findings = slices.Concat(d.findings, faults, aged)
		return nil
	}
	for _, f := range faults {
		f.Means = "none for now, because doctor found no schedule that depends on a time zone"
		d.notes = append(d.notes, f)
	}
	return nil
}

// hasLocalTimeSchedule reports whether the user can see a schedule that clock changes may affect.
func (d *doctorRun) hasLocalTimeSchedule() (bool, error) {
	if d.featureLevel < schedulesLevel {
		return false, nil
	}
	var all []struct{ Cron, Zone string }
	err := d.Get(d.ctx, api.Path("schedules")+"?columns=cron,zone", &all)
	if err != nil {
		return false, fmt.Errorf("listing schedules: %w", err)
	}
	for _, s := range all {
		isInterval := strings.Contains(strings.ToLower(s.Cron), "@every")
		hasFixedOffset := s.Zone == "UTC" || s.Zone == "GMT" || strings.HasPrefix(s.Zone, "Etc/")
		if !isInterval && !hasFixedOffset {
			return true, nil
		}
	}
	return false, nil
}

// diagnoseZoneData returns the findings that do not depend on the date. It skips the nodes that
// report no zone data, because they are unreachable or run an earlier version.
func diagnoseZoneData(members []api.Member) []finding {
	var found []finding
	nodesByRelease := map[string][]string{}
	for _, m := range members {
		data := m.ZoneData
		f := diagnoseZoneOverride(m.ID, data)
		if f.Code != "" {
			found = append(found, f)
		}
		if data.Release != "" && data.Release != zonedata.ReleaseUnknown {
			nodesByRelease[data.Release] = append(nodesByRelease[data.Release], m.ID)
		}
	}
	if len(nodesByRelease) < 2 {
		return found
	}
	releases := slices.Sorted(maps.Keys(nodesByRelease))
	var parts []string
	for _, release := range releases {
		parts = append(parts, release+" on "+strings.Join(nodesByRelease[release], ", "))
	}
	newest := releases[len(releases)-1]
	return append(found, finding{
		Code:  "zone_data_differs",
		What:  "nodes use different releases of the time zone data: " + strings.Join(parts, "; "),
		Means: "where the releases differ, the time at which a schedule runs depends on which node is the leader",
		Do:    "bring every node to " + newest + " or later: " + updateZoneData + zoneDataGuide,
	})
}

// diagnoseZoneOverride looks at a node's ZONEINFO. It returns an empty finding if all is well.
func diagnoseZoneOverride(node string, data zonedata.Status) finding {
	const unset = ", or unset ZONEINFO and restart the node" + zoneDataGuide
	path := output.OneLine(data.Path, 200)
	f := finding{Node: node}
	switch {
	case data.Error != "":
		f.Code = "zone_data_unusable"
		f.What = fmt.Sprintf("node %s ignores ZONEINFO: %s", node, output.OneLine(data.Error, 300))
		f.Means = "the node uses the time zone data " + zoneDataText(data) + " instead"
		f.Do = "put a directory or a zip file with zone data at that path" + unset
	case data.NewerRelease != "":
		f.Code = "zone_data_old"
		f.What = fmt.Sprintf("node %s uses the time zone data %s from ZONEINFO, although it has %s",
			node, data.Release, data.NewerRelease)
		f.Means = zoneDataImpact
		f.Do = "update " + path + unset
	case data.Release == zonedata.ReleaseUnknown:
		f.Code = "zone_data_unknown"
		f.What = fmt.Sprintf("node %s uses time zone data from ZONEINFO that does not name its release", node)
		f.Means = "nothing warns you if the data is old or differs from that of other nodes"
		f.Do = "add the release's tzdata.zi or +VERSION file to " + path + unset
	}
	return f
}

// diagnoseZoneDataAge returns a finding for each node whose release is too old for the date.
func diagnoseZoneDataAge(members []api.Member, now time.Time) []finding {
	var found []finding
	for _, m := range members {
		data := m.ZoneData
		year, err := strconv.Atoi(strings.TrimRight(data.Release, "abcdefghijklmnopqrstuvwxyz"))
		if err != nil || now.UTC().Year()-year <= zoneDataYearsMax {
			continue
		}
		if data.NewerRelease != "" { // diagnoseZoneOverride reports this node
			continue
		}
		action := updateZoneData
		if data.Source == zonedata.SourceOverride {
			action = "update " + output.OneLine(data.Path, 200)
		}
		found = append(found, finding{
			Code:  "zone_data_old",
			Node:  m.ID,
			What:  fmt.Sprintf("node %s uses the time zone data %s, which is over a year old", m.ID, zoneDataText(data)),
			Means: zoneDataImpact,
			Do:    action + zoneDataGuide,
		})
	}
	return found
}
