package main

import (
	"flag"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
)

// siteFlags holds the flags of the run command for a cluster with two sites.
type siteFlags struct {
	standbys  int
	siteDelay time.Duration
	disaster  string
}

func (o *runFlags) addSiteFlags(fs *flag.FlagSet) {
	fs.IntVar(&o.standbys, "standby", 0,
		"`number` of nodes in a standby site, 0 to 5; enables faults of standbys and switches")
	fs.DurationVar(&o.siteDelay, "site-delay", 0,
		"delay of the link between the sites in each direction; implies --network")
	fs.StringVar(&o.disaster, "disaster", "",
		"lose the active site after --duration and promote the standbys; `how` is cut (implies --network) or kill")
}

// checkSites validates the flags for two sites, and sets the flags that they imply.
func (o *runFlags) checkSites() error {
	switch {
	case o.standbys < 0 || o.standbys > 5:
		return exit.UsageErrorf("--standby %d: must be between 0 and 5", o.standbys)
	case o.siteDelay < 0 || o.siteDelay > time.Second:
		return exit.UsageErrorf("--site-delay %v: must be between 0 and 1s", o.siteDelay)
	case o.standbys == 0 && (o.siteDelay > 0 || o.disaster != ""):
		return exit.UsageErrorf("--site-delay and --disaster need --standby")
	case o.standbys > 0 && o.earlier != "":
		return exit.UsageErrorf("--standby cannot be used with --earlier: all nodes must support sites")
	}
	o.network = o.network || o.siteDelay > 0
	if o.disaster == "" {
		return nil
	}
	return o.checkDisaster()
}

func (o *runFlags) checkDisaster() error {
	disaster := nemesis.Disaster(o.disaster)
	if disaster != nemesis.DisasterCut && disaster != nemesis.DisasterKill {
		return exit.UsageErrorf("--disaster %s: must be cut or kill", o.disaster)
	}
	if o.faults != "" || o.workloads != "" || o.part.total > 0 || len(o.strikes) > 0 || o.clocks {
		return exit.UsageErrorf("--disaster has its own workload and fault, and needs correct clocks; " +
			"it cannot be used with --workloads, --part, --faults, --strike or --clocks")
	}
	o.network = o.network || disaster == nemesis.DisasterCut
	o.faults = "none"
	return nil
}
