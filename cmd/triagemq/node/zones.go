package node

import (
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/zonedata"
)

// logZoneData logs which time zone rules the node starts with. A wrong ZONEINFO does not stop the
// node, because it has other rules, and other programs may share the variable.
func logZoneData(zones *zonedata.Finder, log hclog.Logger) {
	status := zones.Status()
	if status.Error != "" {
		log.Warn("ignoring ZONEINFO because it cannot be used; correct or unset it", "error", status.Error)
	}
	if status.NewerRelease != "" {
		log.Warn("ZONEINFO has older time zone data than this node would otherwise use; update or unset it",
			"release", status.Release, "newer_release", status.NewerRelease)
	}
	fields := []any{"release", status.Release, "source", string(status.Source)}
	if status.Path != "" {
		fields = append(fields, "path", status.Path)
	}
	missing := zones.Missing()
	if len(missing) > 0 {
		fields = append(fields, "zones_from_other_sources", strings.Join(missing, ","))
	}
	log.Info("using time zone data", fields...)
}
