package health

import (
	"maps"
	"slices"
)

// Codes returns the codes that the Warnings and Notices of a ClusterStatus can have, in
// alphabetical order.
func Codes() []WarningCode {
	codes := slices.Sorted(maps.Keys(adviceFor))
	return slices.DeleteFunc(codes, func(code WarningCode) bool { return code == NoticeNoStandby })
}

// advice explains a warning: its effect on clients and messages, and what the operator should do.
// Both texts start in lower case and have no final period. The doctor command and the web UI get
// them from /api/cluster, and they are part of docs/reference/findings.md.
type advice struct{ impact, remedy string }

// Advice returns the impact and the remedy of a warning.
func Advice(code WarningCode) (impact, remedy string) {
	return adviceFor[code].impact, adviceFor[code].remedy
}

// Docs returns the section of the manual about a warning or another finding.
func Docs(code string) string { return "docs/reference/findings.md#" + code }

// adviceFor has an entry for every WarningCode.
var adviceFor = map[WarningCode]advice{
	WarnDiverged: {
		impact: "clients may see different queues and messages on different nodes. A node that disagrees with the majority exits; if there is no majority, publishers are blocked",
		remedy: "keep the data directory and the log of the node that exited, and report the bug. " +
			"If a majority of the nodes is serving clients, start that node with an empty data directory. Otherwise, do not remove its data",
	},
	WarnCloned: {
		impact: "each process votes and confirms as that node, but has only a part of what was sent to the node. " +
			"The cluster can lose confirmed messages at the next restart or failure",
		remedy: "do not restart any other node. Stop both processes, and never use either data directory again. " +
			"Then start one of them with an empty data directory",
	},
	WarnPeerCertificate: {
		impact: "the node keeps its open connections to other nodes, but cannot make new ones. If a " +
			"connection closes, the node cannot reopen it. The node also cannot restart",
		remedy: "do not restart any node. Replace the file in --peer-tls-cert on every node whose certificate " +
			"has expired. If the CA has expired, also replace the file in --peer-tls-ca. The nodes reload both " +
			"files automatically",
	},
	WarnClaimed: {
		impact: "messages that this node confirmed since it lost its disk exist only in its own data directory. The cluster has all other messages",
		remedy: "to rejoin the cluster, stop the node, move its data directory aside and start it again. To keep it separate, run triagemq cluster remove on the other cluster and restart this node",
	},
	WarnStarting: {
		impact: "this node is not serving clients yet",
		remedy: "wait a moment, or ask another node. If the warning persists, check the node's log to see what it is waiting for",
	},
	WarnNoQuorum: {
		impact: "clients cannot publish or acknowledge messages. Confirmed messages are safe",
		remedy: "start the missing nodes or repair the network, and do not restart the nodes that are running. If a majority of the nodes is permanently lost, see triagemq recover --help",
	},
	WarnNoLeader: {
		impact: "publishes and acknowledgements wait until there is a leader. No messages are lost",
		remedy: "wait a few seconds for the election. If the warning persists, check the nodes' logs, and look for clock problems, hung disks and firewalls that block traffic in one direction",
	},
	WarnRepairMode: {
		impact: "the node serves no clients. While it is the leader, no timers run and no node is ready",
		remedy: "finish the repair, and restart all nodes without --repair-mode",
	},
	WarnUnreachable: {
		impact: "as long as the other nodes have a quorum, they have all messages and can serve this node's clients",
		remedy: "check that the node's process is running, read the end of its log, and check that its peer port is reachable in both directions",
	},
	WarnNoReserve: {
		impact: "the cluster is working, but publishing stops if one more voter fails",
		remedy: "bring the missing node back before you upgrade or restart any other node. If the cluster has only two voters, add a third node",
	},
	WarnAlarm: {
		impact: "publishers are blocked on all nodes. Consumers keep working",
		remedy: "find the queues whose consumers are too slow (triagemq top) and let them catch up, or give the node more memory or disk space. During a memory alarm, the finding largest_vhost (triagemq doctor) says which virtual host and which objects take the most memory. If a stream fills the disk (triagemq stream list), lower its retention with a policy",
	},
	WarnDamaged: {
		impact: "this node cannot make a backup, and it exits if it has to deliver one of the corrupt messages",
		remedy: "start the other nodes so that this node can copy the messages. If there are none, take the queue and message ID from the node's log and run triagemq message delete --forever. Then check the disk",
	},
	WarnDamagedStream: {
		impact: "consumers on this node get an error when they reach a corrupt message. The node keeps running, but it cannot make a backup or send its state to a new node",
		remedy: "start the other nodes so that this node can copy the messages. If there are none, stop the node and run triagemq recover, which keeps all intact messages. The node's log names the stream and the offsets. Then check the disk",
	},
	WarnNoRoom: {
		impact: "the other nodes have all messages. This node serves no clients and cannot stand in for a failed node",
		remedy: "free some space on the disk that holds the node's data directory. The leader retries every minute",
	},
	WarnBehind: {
		impact: "the other nodes have all messages. This node must catch up before it can stand in for a failed node",
		remedy: "wait if the node has just restarted. If it keeps falling behind, check the speed of its disk and its network",
	},
	WarnClock: {
		impact: "TTLs, delays and schedules follow the median of the voters' clocks, so they are not affected while most clocks are right",
		remedy: "fix time synchronization on the node's machine",
	},
	WarnClusterClock: {
		impact: "if the nodes' clocks are right, then schedules and jobs with a due time run too early or too late by that much",
		remedy: "check the time on the nodes' machines. If it is wrong, correct it. If it is right, run triagemq cluster set-clock",
	},
	NoticeStreamsAhead: {
		impact: "until the clock reaches those timestamps, new messages of these streams get them too, and their maximum age has no effect. Job records are stored in a stream, and can be affected in the same way",
		remedy: "wait if the clock was only hours ahead. Otherwise, find the streams with triagemq stream show, and delete and create them again once their consumers have caught up. For job records, run triagemq job forget, which deletes all records of a virtual host",
	},
	NoticeClockUnconfirmed: {
		impact: "delayed messages, retries and schedules are late, and a queue stops delivering when it reaches an expired message. The pause keeps messages from expiring or running early if the nodes have started with wrong clocks",
		remedy: "wait for the pause to end. If the nodes' clocks are right, triagemq cluster set-clock ends it at once",
	},
	WarnName: {
		impact: "messages are not affected, but the old member still counts toward the size of the quorum",
		remedy: "wait a few seconds for the new member to replace the old one. If the warning persists, find the unreachable member's server ID with triagemq cluster members, and run triagemq cluster remove SERVER_ID",
	},
	WarnSuperseded: {
		impact: "the fenced site serves no clients and runs no schedules. Messages that had not reached the " +
			"promoted site exist only there",
		remedy: "send clients to the promoted site. Copy the messages that only the old site has with triagemq " +
			"standby copy, and then run triagemq standby rejoin to make it the standby",
	},
	WarnFenced: {
		impact: "the cluster serves no clients and runs no schedules. Its messages are safe",
		remedy: "to continue in the standby site, run triagemq standby promote. To continue in the active site, " +
			"run triagemq standby fence --lift",
	},
	WarnStandbyNoContact: {
		impact: "either the link between the sites is broken or the active site is down. The standby lacks " +
			"everything that the active site has written since their last contact",
		remedy: "check the active site and the link to its peer ports. If that site is lost, run triagemq standby " +
			"promote, which first shows what may be lost",
	},
	WarnStandbyUnreachable: {
		impact: "the active site is not affected, but a promotion of this standby would lose everything since " +
			"its last contact",
		remedy: "check that the standby's process is running, and that its peer port is reachable in both " +
			"directions. If the standby is lost permanently, run triagemq cluster remove",
	},
	WarnStandbyLag: {
		impact: "the active site is not affected, but a promotion would lose what this standby has not " +
			"received",
		remedy: "wait if the standby has just started. Otherwise, check the bandwidth between the sites, and the " +
			"speed and free space of the standby's disk",
	},
	WarnStandbyAlarm: {
		impact: "no publisher is blocked now, but the alarm would block all of them after a switch or a promotion",
		remedy: "give the standby as much memory and disk space as the nodes of the active site have",
	},
	WarnVotesDivided: {
		impact: "messages are safe, but confirms and elections may depend on the link between the sites",
		remedy: "wait a few seconds, because the last votes move after a switch has ended. If the warning " +
			"persists, start the missing nodes of the active site",
	},
	WarnSiteMismatch: {
		impact: "messages are safe, but a node that joins with this flag can become a standby, which serves no " +
			"clients and replaces no voter",
		remedy: "correct the flag and restart the node. If the flag is right, run triagemq cluster rename-site",
	},
	NoticeSwitching: {
		impact: "the old site serves clients until the switch has finished. Confirms are slower meanwhile",
		remedy: "wait for it to finish. While the votes are moving, triagemq standby switch --abort undoes it",
	},
	NoticeSwitchUndone: {
		impact: "no messages were lost, and the active site has not changed",
		remedy: "check that the standbys are reachable and have caught up, and run triagemq standby switch again. " +
			"This notice disappears an hour after the switch",
	},
	NoticeSiteFlag: {
		impact: "the flag is ignored, because a node stays in the site that was recorded when it joined",
		remedy: "correct the flag, or run triagemq cluster rename-site. To move the node to another site, run " +
			"triagemq cluster leave, empty its data directory and start it with the new site",
	},
	NoticeStandbyLevel: {
		impact: "messages are safe, but new features stay disabled in both sites",
		remedy: "upgrade the standby. If it is lost permanently, run triagemq cluster remove",
	},
	NoticeSnapshots: {
		impact: "each snapshot sends the whole state over the link, and the standby is out of date meanwhile",
		remedy: "check that the link and the standby's disk are faster than the publishers, and that the standby " +
			"does not keep restarting",
	},
	NoticeNoStandby: {
		impact: "if this site is lost, only a backup can bring its messages back",
		remedy: "start one or three nodes in another site with triagemq server --site NAME --join ADDRESSES. See " +
			"docs/operations/standby.md",
	},
}
