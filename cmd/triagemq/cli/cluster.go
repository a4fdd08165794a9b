package cli

// Cluster returns the cluster command, which shows and changes leadership and membership.
func Cluster() Command {
	return Command{
		Name: "cluster", Args: "COMMAND", Summary: "show cluster status, transfer leadership and remove nodes",
		Commands: []Command{
			{Name: "status", Args: "[flags]", Summary: "show the health of the cluster", Run: clusterStatus,
				Help: "Shows the leader, how many node failures the cluster can tolerate, whether the replicas agree, and any " +
					"warnings. The exit code is 0 if the cluster is healthy and 4 if there are warnings. Run \"triagemq " +
					"doctor\" to learn what to do about them.\n\n" +
					"An unresponsive node is detected within half a second. The command contacts every node in --url, " +
					"because a node that is partitioned or belongs to another cluster can only be detected from its own " +
					"response.",
				Example: "triagemq cluster status\ntriagemq cluster status --url http://mq-1:15672,http://mq-2:15672,http://mq-3:15672 --watch",
				Details: "The command needs no login on the node's own machine."},
			{Name: "members", Args: "[flags]", Summary: "list the nodes with their addresses, versions and replication progress", Run: listMembers,
				Details: "The columns SQS and KAFKA appear if a node serves such clients. The command needs no " +
					"login on the node's own machine."},
			{Name: "set", Args: "[--voters N] [--erasure-max-age DURATION] [flags]", Summary: "set the number of voters, or the maximum age of deleted messages", Run: setCluster,
				Help: "--voters sets how many nodes of the active site vote, which is at most 5 by default. The other nodes are spares. " +
					"They serve clients, and take the vote of a voter that has been silent for a minute. More voters " +
					"tolerate more simultaneous failures, but each confirm waits for more disks.\n\n" +
					"--erasure-max-age limits how long deleted messages stay on the disks. The cluster starts an erasure, " +
					"as \"triagemq cluster erase-deleted\" does, at intervals of half that duration.",
				Example: "triagemq cluster set --voters 3\ntriagemq cluster set --erasure-max-age 30d"},
			{Name: "erase-deleted", Args: "[--status] [flags]", Summary: "erase the remnants of deleted messages from all disks", Run: eraseDeleted,
				Help: "Makes every node, including standbys, rewrite its files without the messages that have been consumed or " +
					"permanently deleted. Queued messages are not affected, and clients stay connected.\n\n" +
					"The command waits and shows each node's progress. The exit code is 0 only if every member is done. " +
					"It is 4 if deleted messages stay in a stream or in data that was set aside, and 5 if a node has not finished. A node that " +
					"is down does its part when it returns.",
				Example: "triagemq cluster erase-deleted\ntriagemq cluster erase-deleted --status",
				Details: "You need the administrator tag. Messages that can still be restored with an undo, job records, " +
					"the audit log and earlier backups stay."},
			{Name: "set-clock", Args: "[flags]", Summary: "set the cluster's clock to the nodes' clocks", Run: setClusterClock,
				Help: "Sets the clock that times TTLs, delays and schedules to the median of the voters' clocks, and ends a " +
					"pause of the timers. Check first that the nodes' clocks are right. The command shows the step, and " +
					"asks for confirmation.\n\n" +
					"Setting the clock forward expires and releases everything that is due by then. Setting it back closes " +
					"all client connections. See docs/operations/clock.md.",
				Example: "triagemq cluster set-clock",
				Details: "You need the administrator tag. With --json, the command prints the same object as \"triagemq cluster transfer-leader\"."},
			{Name: "rename-site", Args: "OLD NEW [flags]", Summary: "give a site another name", Run: renameSite,
				Help: "Changes the name that the cluster has recorded for a site. Clients stay connected. Give the site's " +
					"nodes --site NEW before or afterward, because a node that joins with another --site becomes a " +
					"standby.\n\n" +
					"If a site called NEW exists, the two sites become one. This is refused unless all running nodes of " +
					"OLD already have --site NEW.",
				Example: "triagemq cluster rename-site esat east"},
			{Name: "transfer-leader", Args: "[--to NODE] [flags]", Summary: "transfer leadership to another node", Run: transferLeader,
				Help: "Transfers leadership to the node named by --to, or to any other node. Clients stay connected, and " +
					"publishes pause for a few milliseconds. You can send the command to any node.",
				Example: "triagemq cluster transfer-leader --to n2",
				Details: "You need the administrator tag.\n\n" + changeJSONDetails},
			{Name: "remove", Args: "NODE [--force] [flags]", Summary: "remove a permanently lost node from the cluster", Run: removeNode,
				Help: "Removes a node that will not come back, so that it no longer counts toward the quorum. NODE is a node " +
					"name, or a server ID if two servers have the same name. You can send the command to any other node.\n\n" +
					"For a node that is still running, use \"triagemq cluster leave\" instead. --force removes a node even " +
					"if it is running, or if the remaining voters would have no running majority.\n\n" +
					"A removed node cannot rejoin with its old data. Empty its data directory before you start it again.",
				Example: "triagemq cluster remove n3",
				Details: "You need the administrator tag.\n\n" + changeJSONDetails},
			{Name: "leave", Args: "--url http://NODE [flags]", Summary: "make a running node leave the cluster and exit", Run: leaveCluster,
				Help: "Makes the node at --url leave the cluster. The node finishes the work that its clients have sent, " +
					"transfers leadership, closes its client connections and exits. Clients can reconnect to other nodes. " +
					"The node refuses if the remaining nodes would have no quorum.\n\n" +
					"The node cannot rejoin with its old data. Empty its data directory before you start it again.",
				Example: "triagemq cluster leave --url http://mq-3:15672",
				Details: "You need the administrator tag.\n\n" + changeJSONDetails},
		},
	}
}
