package broker

// advice is what a warning means for messages, and what to do. It stands here alone: doctor, the page and /api/cluster all show it.
type advice struct{ means, do string }

// adviceFor has one for every WarningCode.
var adviceFor = map[WarningCode]advice{
	WarnDiverged: {"what a client sees depends on the node that serves it",
		"the replica that a majority contradicts ends itself: keep its data folder and its log, report this, then start it with an empty folder. Without a majority publishing is blocked"},
	WarnClaimed: {"what it has confirmed since it lost its disk is in its data folder alone; the cluster has all the rest",
		"to have it back: stop it, move its data folder away and start it again. To keep it apart: triagemq cluster remove at the other cluster, and start it again"},
	WarnStarting: {"this node serves no clients yet", "wait a moment, or ask another node; if it stays, the node's log says for whom it waits"},
	WarnNoQuorum: {"nothing can be published or acknowledged; what was confirmed is safe",
		"bring nodes back, and do not restart those that run; a cut network heals by itself. If a majority is lost for good: triagemq recover --help"},
	WarnNoLeader: {"publishing and acknowledging wait; no message is lost",
		"wait two seconds for the election; if it stays, look at clocks, disks that hang, and firewalls that cut one direction: the nodes' logs say who asks whom"},
	WarnUnreachable: {"the other nodes have all messages, and serve its clients", "look whether its process runs, what its log ends with, and whether its peer port is open in both directions"},
	WarnNoReserve: {"everything is served; if one more voter is lost, publishing stops",
		"bring the missing node back before any other work: no upgrade and no restart until then. Two voters are always so: add a third node"},
	WarnAlarm: {"publishers are held on all nodes; consumers go on", "have consumers catch up, which are too slow most often (triagemq top), or give the node more memory or disk"},
	WarnDamaged: {"this node gives no backup, and ends if it needs one of them",
		"start the other nodes; where there are none, its log names queue and id for triagemq message delete --forever. Find out what is wrong with the disk"},
	WarnNoRoom: {"the other nodes have all messages; this one serves nobody and is no reserve", "make room on the disk of its data folder: the leader tries again each minute"},
	WarnBehind: {"the other nodes have all messages; this one is no full reserve yet", "wait if it has just come back; if it falls further behind, its disk or its network is too slow"},
	WarnClock:  {"no message is harmed: expiry and delays follow the median of all clocks", "repair time synchronisation on its machine"},
	WarnName: {"no message is harmed; the majority is counted with a server that is gone",
		"wait some seconds, until the new server has a vote; if it stays: triagemq cluster members, then triagemq cluster remove SERVER_ID with the id of the one that does not answer"},
}
