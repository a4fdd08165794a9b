package findings

import (
	"strconv"

	"github.com/triagemq/triagemq/broker/findings/health"
)

// warningSections describe the warnings and notices of the cluster status.
var warningSections = []section{clusterWarningSection, noticeSection, clientWarningSection}

var clusterWarningSection = section{
	title: "Cluster warnings",
	introduction: "`triagemq cluster status` and `/api/cluster` also report these warnings, for as long as their " +
		"cause lasts. A *voter* is a node that counts toward the quorum. Normally, every node is a voter.",
	entries: []entry{
		{
			code: Code(health.WarnDiverged), harm: harmCluster,
			meaning: "The nodes have applied the same changes but have different data, which indicates a " +
				"bug or faulty hardware.",
			remedy: "See [A node differs from the majority](../operations/repair.md#a-node-differs-from-the-majority).",
		},
		{
			code: Code(health.WarnCloned), harm: harmCluster,
			meaning: "Several processes answer as the same member, because its data directory, volume or " +
				"machine was copied. A node that has only moved to another address does not cause this warning.",
			remedy: "See [Never copy a node or roll it back](../operations/nodes.md#never-copy-a-node-or-roll-it-back).",
		},
		{
			code: Code(health.WarnPeerCertificate), harm: harmCluster,
			meaning: "A node's [peer certificate](../operations/tls.md), or the CA that issued it, has expired.",
			remedy: "A node with an expired certificate does not report the others as unreachable. They may " +
				"report it as `unreachable` instead of giving this warning.",
		},
		{
			code: Code(health.WarnClaimed), harm: harmCluster,
			meaning: "The node created a new cluster with an empty data directory, found that an existing " +
				"cluster has a member with its name and address, and stopped serving clients. Usually it " +
				"has lost its disk and was started without `--join`.",
			remedy: "See [Add, remove or replace a node](../operations/nodes.md).",
		},
		{
			code: Code(health.WarnStarting), harm: harmCluster,
			meaning: "The node does not know the members of its cluster yet.",
		},
		{
			code: Code(health.WarnNoQuorum), harm: harmCluster,
			meaning: "The node cannot reach a majority of the voters. The following applies only to this node's " +
				"clients.",
			remedy: "See [Restore a backup or recover a cluster](../operations/restore.md).",
		},
		{
			code: Code(health.WarnNoLeader), harm: harmCluster,
			meaning: "An election is in progress, or the node is cut off from the leader.",
		},
		{
			code: Code(health.WarnRepairMode), harm: harmCluster,
			meaning: "A node runs in [repair mode](../operations/repair.md#what-repair-mode-does).",
		},
		{
			code: Code(health.WarnUnreachable), harm: harmCluster,
			meaning: "A node is not responding.",
		},
		{
			code: Code(health.WarnNoReserve), harm: harmCluster,
			meaning: "The cluster has exactly as many voters left as a quorum needs.",
		},
		{
			code: Code(health.WarnAlarm), harm: harmCluster,
			meaning: "A node has a memory alarm or a disk alarm.",
			remedy:  "See [Troubleshooting](../operations/troubleshooting.md).",
		},
		{
			code: Code(health.WarnDamaged), harm: harmCluster,
			meaning: "A node has corrupt messages on disk, and no reachable node has a copy.",
		},
		{
			code: Code(health.WarnDamagedStream), harm: harmCluster,
			meaning: "A node has a corrupt segment of a stream, and no reachable node has a copy. A consumer " +
				"that cannot read the segment receives the offset at which it can continue.",
			remedy: "The warning ends within 30 seconds after another node has started, or when " +
				"retention removes the segment or you delete the stream.",
		},
		{
			code: Code(health.WarnNoRoom), harm: harmCluster,
			meaning: "A node needs a snapshot from the leader, and has no disk space for it.",
		},
		{
			code: Code(health.WarnBehind), harm: harmCluster,
			meaning: "A node is more than " + strconv.Itoa(health.LagWarningEntries) + " log entries behind the " +
				"leader.",
		},
		{
			code: Code(health.WarnClock), harm: harmRisk,
			meaning: "A node's clock is off by more than " + inWords(health.ClockWarningOffset) + ".",
		},
		{
			code: Code(health.WarnClusterClock), harm: harmRisk,
			meaning: "The [cluster's clock](../operations/clock.md) differs from the nodes' clocks by " +
				inWords(health.ClusterClockOffset) + " or more.",
		},
		{
			code: Code(health.WarnName), harm: harmCluster,
			meaning: "A node rejoined with an empty data directory, and the old member with its name has " +
				"not been removed yet.",
		},
		{
			code: Code(health.WarnSuperseded), harm: harmCluster,
			meaning: "Another site was promoted, so this cluster is fenced permanently.",
		},
		{
			code: Code(health.WarnFenced), harm: harmCluster,
			meaning: "An operator has run `triagemq standby fence`.",
		},
		{
			code: Code(health.WarnStandbyNoContact), harm: harmCluster,
			meaning: "A standby does not hear from a leader. It reports this instead of `no_quorum`, because it " +
				"cannot determine the cause.",
		},
		{
			code: Code(health.WarnStandbyUnreachable), harm: harmRisk,
			meaning: "A standby is not responding.",
		},
		{
			code: Code(health.WarnStandbyLag), harm: harmRisk,
			meaning: "A standby is at least " + inWords(health.StandbyLagWarning) + " behind, needs a snapshot, " +
				"or has no disk space for one.",
		},
		{
			code: Code(health.WarnStandbyAlarm), harm: harmRisk,
			meaning: "A standby has a memory alarm or a disk alarm.",
		},
		{
			code: Code(health.WarnVotesDivided), harm: harmCluster,
			meaning: "Nodes of two sites have votes, although no switch is in progress.",
		},
		{
			code: Code(health.WarnSiteMismatch), harm: harmSettings,
			meaning: "The `--site` of a node in the active site differs from the name that the cluster " +
				"has recorded.",
		},
	},
}

var noticeSection = section{
	title: "Notices",
	introduction: "A notice is a condition of the sites that leaves the cluster healthy. `triagemq standby " +
		"status`, `triagemq doctor` and the web UI report it, and `triagemq cluster status` does not.",
	entries: []entry{
		{
			code: Code(health.NoticeSwitching), harm: harmCluster,
			meaning: "A switch is in progress.",
		},
		{
			code: Code(health.NoticeSwitchUndone), harm: harmLeftover,
			meaning: "A switch timed out or was aborted less than " + inWords(health.SwitchUndoneNotice) + " ago.",
		},
		{
			code: Code(health.NoticeSiteFlag), harm: harmSettings,
			meaning: "A standby's `--site` differs from its recorded site. The notice also appears while you " +
				"give a name to the site that is still called `default`, until a majority of its voters have the " +
				"new flag.",
		},
		{
			code: Code(health.NoticeStandbyLevel), harm: harmRisk,
			meaning: "A standby runs an older version than the active site.",
		},
		{
			code: Code(health.NoticeSnapshots), harm: harmRisk,
			meaning: "A standby has needed at least " + strconv.Itoa(health.SnapshotsNotice) + " snapshots in the " +
				"last hour.",
		},
		{
			code: Code(health.NoticeClockUnconfirmed), harm: harmRisk,
			meaning: "All nodes were down, and [overdue timers are paused](../operations/clock.md#after-all-nodes-were-down).",
		},
		{
			code: Code(health.NoticeStreamsAhead), harm: harmRisk,
			meaning: "The cluster's clock was set back, and [streams keep the timestamps](../operations/clock.md#what-stays-wrong) of the wrong clock.",
		},
		{
			code: Code(health.NoticeNoStandby), harm: harmCluster,
			meaning: "The cluster has no standby site. This is not a finding, and only `triagemq standby " +
				"status` reports it.",
			remedy: "After a promotion, run `triagemq standby rejoin` against the old site instead.",
		},
	},
}

var clientWarningSection = section{
	title:        "Warnings of the command line",
	introduction: "The `triagemq` command adds these warnings from its own view of the nodes.",
	entries: []entry{
		{
			code: "no_answer", harm: harmCluster, severity: Warning,
			meaning: "A node's management port does not respond.",
			remedy:  "Check that the node is running, and that the port is reachable from your machine.",
		},
		{
			code: "old_version", harm: harmCluster, severity: Warning,
			meaning: "The node runs a version that does not report the cluster's health.",
			remedy:  "Use `--url` to ask another node.",
		},
		{
			code: "not_fenced", harm: harmCluster, severity: Critical,
			meaning: "A node of the old site has not heard that the standby site was promoted, so both " +
				"sites may serve clients and run schedules.",
			remedy: "Restore the link between the sites, or run `triagemq standby fence` against that " +
				"node.",
		},
	},
}
