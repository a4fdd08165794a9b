package findings

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/zonedata"
)

// zoneDataYearsMax is how many calendar years a release of the zone data may lie in the past. A
// release names only its year, and last year's may be a few days old. One from the year before is
// more than twelve months old, and the database has had a release in every year.
const zoneDataYearsMax = 1

const (
	zoneDataImpact = "where the rules for clock changes have changed, schedules run at the wrong time, " +
		"usually by an hour"
	updateZoneData = "upgrade the package tzdata on the node's machine, upgrade TriageMQ, " +
		"or point ZONEINFO at current data"
)

// zoneFault is something that is wrong with the time zone data.
type zoneFault struct {
	code                    Code
	node                    string
	summary, impact, remedy string
}

// checkZoneData reports time zone data that is old, unusable or different between nodes. That is a
// problem only if a schedule depends on the data. Otherwise, age alone is not worth reporting, and
// the rest are notes. Nodes that are unreachable or run an earlier version report no data.
func checkZoneData(r *round, nodes []broker.NodeStatus, isNeeded bool) {
	faults := []zoneFault{zoneDifference(nodes)}
	for _, n := range nodes {
		faults = append(faults, zoneOverrideFault(n.ID, n.ZoneData))
		if isNeeded {
			faults = append(faults, zoneAgeFault(n.ID, n.ZoneData, r.now.UTC().Year()))
		}
	}
	for _, fault := range faults {
		if fault.code == "" {
			continue
		}
		f := &Finding{Code: fault.code, Severity: Warning, Object: nodeObject(fault.node), Label: "time zone data"}
		if !isNeeded {
			f.Severity, fault.impact = Info, "none for now, because no schedule depends on a time zone"
		}
		r.add(f, func(d *Description) {
			d.Summary, d.Impact = fault.summary, fault.impact
			d.advise(fault.remedy + ". See docs/reference/schedules.md#update-the-time-zone-data")
		})
	}
}

func zoneDifference(nodes []broker.NodeStatus) zoneFault {
	releases := map[string][]string{}
	for _, n := range nodes {
		release := n.ZoneData.Release
		if release != "" && release != zonedata.ReleaseUnknown {
			releases[release] = append(releases[release], n.ID)
		}
	}
	if len(releases) < 2 {
		return zoneFault{}
	}
	newest := slices.Max(slices.Collect(maps.Keys(releases)))
	return zoneFault{
		code:    ZoneDataDiffers,
		summary: "nodes use different releases of the time zone data: " + groupsText(releases),
		impact:  "where the releases differ, the time at which a schedule runs depends on which node is the leader",
		remedy:  "bring every node to " + newest + " or later: " + updateZoneData,
	}
}

// zoneOverrideFault looks at a node's ZONEINFO.
func zoneOverrideFault(node string, data zonedata.Status) zoneFault {
	const unset = ", or unset ZONEINFO and restart the node"
	f := zoneFault{node: node}
	switch {
	case data.Error != "":
		f.code = ZoneDataUnusable
		f.summary = fmt.Sprintf("node %s ignores ZONEINFO: %s", node, data.Error)
		f.impact = fmt.Sprintf("the node uses the time zone data %s (%s) instead", data.Release, data.Source)
		f.remedy = "put a directory or a zip file with zone data at that path" + unset
	case data.NewerRelease != "":
		f.code = ZoneDataOld
		f.summary = fmt.Sprintf("node %s uses the time zone data %s from ZONEINFO, although it has the newer release %s",
			node, data.Release, data.NewerRelease)
		f.impact = zoneDataImpact
		f.remedy = "update " + data.Path + unset
	case data.Release == zonedata.ReleaseUnknown:
		f.code = ZoneDataUnknown
		f.summary = fmt.Sprintf("node %s uses time zone data from ZONEINFO that does not name its release", node)
		f.impact = "nothing warns you if the data is old or differs from that of other nodes"
		f.remedy = "add the release's tzdata.zi or +VERSION file to " + data.Path + unset
	}
	return f
}

func zoneAgeFault(node string, data zonedata.Status, thisYear int) zoneFault {
	year, err := strconv.Atoi(strings.TrimRight(data.Release, "abcdefghijklmnopqrstuvwxyz"))
	// If the node has a newer release, zoneOverrideFault reports it.
	if err != nil || thisYear-year <= zoneDataYearsMax || data.NewerRelease != "" {
		return zoneFault{}
	}
	f := zoneFault{code: ZoneDataOld, node: node, impact: zoneDataImpact, remedy: updateZoneData}
	f.summary = fmt.Sprintf("node %s uses the time zone data %s (%s), which is over a year old",
		node, data.Release, data.Source)
	if data.Source == zonedata.SourceOverride {
		f.remedy = "update " + data.Path
	}
	return f
}
