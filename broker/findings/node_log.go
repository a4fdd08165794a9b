package findings

import (
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm/command"
)

const (
	// The busy share rises steeply near the limit, and publishers with small windows keep it below
	// 100% even there.
	logBusyPercent     = 70
	logBusyClearsBelow = 55
	// logKnownMin is the part of broker.LogLoadSpan that must have been measured. It allows for the
	// gap that an election leaves.
	logKnownMin = broker.LogLoadSpan * 2 / 3
)

// logLoadOf returns the leader's view of the load on the log. A saturated leader may answer too
// late, so the other nodes' copies take its place.
func logLoadOf(nodes []broker.NodeDetails) (load broker.LogLoad) {
	for i := range nodes {
		n := &nodes[i]
		if n.Leader {
			return n.Log
		}
		if n.Log.Seconds > load.Seconds {
			load = n.Log
		}
	}
	return load
}

// checkLog reports a log that stays near its limit.
func checkLog(r *round, load broker.LogLoad) {
	cluster, threshold := nodeObject(""), logBusyPercent
	if r.had(cluster, "", LogBusy) {
		threshold = logBusyClearsBelow
	}
	percent := int(100 * load.BusyShare())
	if percent < threshold || load.Seconds < logKnownMin.Seconds() {
		return
	}
	f := &Finding{Code: LogBusy, Severity: Warning, Object: cluster, Label: "log at its limit", MonitorsOnly: true}
	r.add(f, func(d *Description) {
		d.summarize("the cluster is near the limit of its throughput: its log was busy for %d%% of the last %s",
			percent, inWords(broker.LogLoadSpan))
		d.Impact = "more load only makes confirms and deliveries slower, in all virtual hosts"
		d.fact("busy_percent", percent)
		d.addBusiestVHost(load.Busiest)
		d.addEntryCosts(load)
		d.advise("to add capacity, move a virtual host to a cluster of its own; more nodes do not help " +
			"(see docs/operations/sizing.md#when-the-log-is-at-its-limit)")
	})
}

func (d *Description) addBusiestVHost(busiest broker.VHostShare) {
	if busiest.VHost == "" {
		return
	}
	percent := int(100*busiest.Share + 0.5)
	d.Summary += fmt.Sprintf("; the busiest is %s, with about %d%% of the load", vhostObject(busiest.VHost), percent)
	d.fact("busiest_vhost", busiest.VHost)
	d.fact("busiest_vhost_percent", percent)
	d.suggest("to protect the other virtual hosts, an administrator can run",
		&Command{Name: "vhost quota set", Args: []string{busiest.VHost, command.QuotaPublishRate, "VALUE"}})
}

// addEntryCosts says which part of an entry's time is the larger one, and how to shorten it.
func (d *Description) addEntryCosts(load broker.LogLoad) {
	const millisPerSecond = float64(time.Second / time.Millisecond)
	commitMillis := millisPerSecond * load.Mean(load.CommitSeconds)
	applyMillis := millisPerSecond * load.Mean(load.ApplySeconds)
	sizeBytes := int64(load.Mean(float64(load.Bytes)))
	d.fact("entry_bytes", sizeBytes)
	d.fact("commit_ms", rounded(commitMillis))
	d.fact("apply_ms", rounded(applyMillis))
	remedy := "use faster disks or a faster network between the nodes, or send smaller messages"
	if applyMillis > commitMillis {
		remedy = "use faster CPUs, or route each message to fewer queues"
	}
	d.advise(fmt.Sprintf("%s (an average log entry has %s, and takes %.1f ms to commit and %.1f ms to apply)",
		remedy, phrase.Size(sizeBytes), commitMillis, applyMillis))
}
