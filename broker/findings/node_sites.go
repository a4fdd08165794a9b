package findings

import (
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/phrase"
)

// switchGrace allows for elections, after each of which the current stage of a switch begins again.
const switchGrace = 30 * time.Second

// checkSwitch reports a switch that has outlasted its own limits. It must follow the notices.
func checkSwitch(r *round, status *broker.ClusterStatus) {
	if status.Switch == nil {
		return
	}
	before := r.previous.find((&Finding{Code: Code(broker.NoticeSwitching), Object: nodeObject("")}).identity())
	limit := time.Duration(status.Switch.TimeoutMillis+status.Switch.DrainMillis) * time.Millisecond
	if before == nil || r.now.Sub(before.Since) <= limit+switchGrace {
		return
	}
	f := &Finding{Code: SwitchStuck, Severity: Warning, Object: nodeObject(""), Label: "switch stuck"}
	to, draining, elapsed := status.Switch.To, status.Switch.Draining, r.now.Sub(before.Since)
	r.add(f, func(d *Description) {
		d.summarize("the switch to the site %s has not ended after %s", to, phrase.Duration(elapsed))
		d.Impact = "messages are safe, but the cluster may depend on both sites and on their link"
		if draining {
			d.Impact = "messages are safe, but none are delivered until the switch has finished"
		}
		d.suggest("any leader finishes or undoes a switch, so start the missing nodes and restore the link. "+
			"To see the nodes, run", &Command{Name: "standby status"})
	})
}

// zonesNeeded is the number of zones with which a cluster can survive the loss of any one of them.
const zonesNeeded = 3

// checkZones reports a zone whose loss would cost the quorum, if the nodes name several zones.
func checkZones(r *round, status *broker.ClusterStatus) {
	zones, voters := map[string]bool{}, map[string][]string{}
	for _, n := range status.Nodes {
		if n.Zone == "" || n.IsStandby() {
			continue
		}
		zones[n.Zone] = true
		if n.Voter {
			voters[n.Zone] = append(voters[n.Zone], n.ID)
		}
	}
	quorum := status.Quorum
	if len(zones) < 2 || quorum.Voters < 3 || status.Switch != nil {
		return
	}
	for zone, names := range voters {
		if quorum.Voters-len(names) >= quorum.Needed {
			continue
		}
		f := &Finding{Code: VotersInOneZone, Severity: Warning, Object: nodeObject(""), Part: zone}
		f.Label = "voters in one zone"
		remedy := "check that the nodes of the other zones are running, and that each zone has about as many nodes"
		if len(zones) < zonesNeeded {
			f.Severity = Info
			remedy = "run nodes in a third zone, because one of two zones always has half of the voters"
		}
		r.add(f, func(d *Description) {
			d.summarize("%d of %d voters are in the zone %s", len(names), quorum.Voters, zone)
			d.Impact = "if that zone fails, the cluster has no quorum until it is back"
			d.advise(remedy)
			d.fact("voters", groupsText(voters))
		})
	}
}
