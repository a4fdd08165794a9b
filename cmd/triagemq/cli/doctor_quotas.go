package cli

import (
	"errors"
	"fmt"
	"math"
	"net/http"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/fsm"
)

// checkQuotas reports the virtual hosts that are near a quota or have postponed messages, and
// quotas that the nodes cannot hold.
func (d *doctorRun) checkQuotas() error {
	if d.featureLevel < api.QuotaLevel {
		return nil
	}
	var all []api.VHostUsage
	if err := d.Get(d.ctx, api.Path("vhost-usage"), &all); err != nil {
		return fmt.Errorf("listing the usage of virtual hosts: %w", err)
	}
	for _, v := range all {
		for _, name := range api.QuotaNames {
			if state := v.Quotas[name].State; state == api.QuotaWarning || state == api.QuotaReached {
				d.findings = append(d.findings, d.diagnoseQuota(v.VHost, name, v.Quotas[name]))
			}
		}
	}
	return errors.Join(d.checkDelayedExchanges(all), d.checkCapacity(all))
}

// diagnoseQuota reports a quota that is nearly or fully used.
func (d *doctorRun) diagnoseQuota(vhost, name string, use api.QuotaUse) finding {
	label := output.OneLine(vhost, 100)
	amount := fmt.Sprintf("%s of %s", formatQuota(name, use.Used), formatQuota(name, *use.Limit))
	effect := "its publishes are refused, while its consumers and other virtual hosts keep working"
	if name == api.QuotaPublishRate {
		effect = "its publishers are slowed down, while other virtual hosts are not affected"
	}
	f := finding{
		Code: "quota_warning", VHost: vhost, Means: "at the quota, " + effect,
		What: fmt.Sprintf("virtual host %s uses %d%% of its quota %s (%s)", label, use.Percent, name, amount),
	}
	if use.State == api.QuotaReached {
		f.Code, f.Means = "quota_reached", effect
		f.What = fmt.Sprintf("virtual host %s has reached its quota %s (%s)", label, name, amount)
	}
	raise := "if the rate is intended, an administrator can raise the quota"
	if name != api.QuotaPublishRate {
		// The command lists all virtual hosts unless it names one, even the default one.
		list := d.command("queue list", "/", nil, "--vhost "+output.ShellWord(vhost))
		f = f.withCommand("consume or delete messages, or lower the retention of streams. To see where they are, run", list)
		raise = "or an administrator can raise the quota"
	}
	return f.withCommand(raise, d.command("vhost quota set", "/", []string{vhost, name, "VALUE"}))
}

// diagnosePostponed reports the dead letters that have to stay in a queue.
func (d *doctorRun) diagnosePostponed(q *queueHealth) finding {
	if q.Postponed == 0 {
		return finding{}
	}
	return d.postponedFinding("queue "+q.label(), q.VHost, q.Name, q.Postponed)
}

// checkDelayedExchanges reports the due messages that have to stay in delayed exchanges.
func (d *doctorRun) checkDelayedExchanges(all []api.VHostUsage) error {
	for _, v := range all {
		if v.Postponed == 0 {
			continue
		}
		var exchanges []struct {
			Name      string
			Postponed int `json:"messages_postponed"`
		}
		if err := d.Get(d.ctx, api.Path("exchanges", v.VHost)+"?columns=name,messages_postponed", &exchanges); err != nil {
			return fmt.Errorf("listing exchanges in virtual host %s: %w", v.VHost, err)
		}
		for _, x := range exchanges {
			if x.Postponed > 0 {
				place := "exchange " + queueLabel(v.VHost, x.Name)
				d.findings = append(d.findings, d.postponedFinding(place, v.VHost, fsm.DelayedPrefix+x.Name, x.Postponed))
			}
		}
	}
	return nil
}

// postponedFinding reports the postponed messages of a queue or a delayed exchange. source is the
// name under which they can be listed.
func (d *doctorRun) postponedFinding(place, vhost, source string, count int) finding {
	remedy := "free space in the virtual host or raise its quota. If a stream is the destination, check the free disk space"
	if d.hasAlarm {
		remedy = "clear the memory or disk alarm"
	}
	return finding{
		Code: "postponed", VHost: vhost, Queue: source,
		What: fmt.Sprintf("%s has %s", place, output.Count(count, "postponed message")),
		Means: "an alarm or a quota keeps these messages from their destination. They are kept, and move on " +
			"automatically when there is room",
	}.withCommand(remedy+". To see the messages, run", d.command("message list", vhost, []string{source}, "--state postponed"))
}

// diagnosePausedReindex reports a queue whose reindexing waits for the end of an alarm.
func (d *doctorRun) diagnosePausedReindex(q *queueHealth) finding {
	return finding{
		Code: "reindex_paused", What: fmt.Sprintf("an alarm has paused the reindexing of queue %s", q.label()),
		Means: "the queue keeps its messages, but delivers none until it has applied its new key settings",
	}.withCommand("clear the alarm. If the keys need more memory than the nodes have, delete the policy that sets them. "+
		"To see the queue's policies, run", d.command("queue show", q.VHost, []string{q.Name}))
}

// messageMemoryBytes is the memory that a message takes after its body has been written to disk.
const messageMemoryBytes = 100

// capacity returns the value of a storage quota at which the node would raise an alarm, or false if
// that is unknown. used is what all virtual hosts use of that quota now.
func (n *nodeInfo) capacity(name string, used int64) (int64, bool) {
	if name == api.QuotaMessages {
		return n.MemoryLimit / messageMemoryBytes, n.Running && n.MemoryLimit > 0
	}
	// Every queued byte also raises the threshold of the disk alarm by one byte.
	room := (n.DiskFree - n.DiskLimit) / 2
	return max(used+room, 0), n.Running && n.DiskFree > 0
}

// checkCapacity reports storage quotas that add up to more than the smallest node holds.
func (d *doctorRun) checkCapacity(all []api.VHostUsage) error {
	var nodes []nodeInfo
	err := d.Get(d.ctx, api.Path("nodes")+"?columns=name,running,mem_limit,disk_free,disk_free_limit", &nodes)
	if respErr := (*api.ResponseError)(nil); errors.As(err, &respErr) && respErr.Status == http.StatusUnauthorized {
		return nil // This user sees neither the nodes nor all virtual hosts.
	}
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}
	for _, name := range []string{api.QuotaBytes, api.QuotaMessages} {
		if f := d.diagnoseCapacity(name, all, nodes); f.Code != "" {
			d.findings = append(d.findings, f)
		}
	}
	return nil
}

func (d *doctorRun) diagnoseCapacity(name string, all []api.VHostUsage, nodes []nodeInfo) finding {
	var used, promised int64
	for _, v := range all {
		use := v.Quotas[name]
		used += use.Used
		if use.Limit != nil {
			promised += min(*use.Limit, math.MaxInt64-promised)
		}
	}
	smallest, holds := "", int64(math.MaxInt64)
	for _, n := range nodes {
		if capacity, known := n.capacity(name, used); known && capacity < holds {
			smallest, holds = n.Name, capacity
		}
	}
	if promised <= holds {
		return finding{}
	}
	resource := "disk space"
	if name == api.QuotaMessages {
		resource = "memory"
	}
	return finding{
		Code: "quotas_exceed_node", Node: smallest,
		What: fmt.Sprintf("the %s quotas add up to %s, but node %s has %s for about %s",
			name, formatQuota(name, promised), smallest, resource, formatQuota(name, holds)),
		Means: "virtual hosts that stay within their quotas can still raise an alarm, which blocks all publishers",
	}.withCommand("lower the quotas, or give the nodes more "+resource+". To see the quotas, run", d.command("vhost quota list", "/", nil))
}
