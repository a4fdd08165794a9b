title: Cluster
description: >-
  A change of the membership needs `Content-Type: application/json`. If it is refused, nothing has
  changed: the error is `no_such_node` with status 404, or `ambiguous_name`, `would_lose_quorum`,
  `last_voter`, `node_alive`, `not_a_voter` or `refused` with status 409. The error `not_now` with
  status 503 means that there is no leader, or that another change is in progress, so try again.
  After `outcome_unknown` with status 504, check the cluster's status. See docs/operations/nodes.md.
operations:
  - summary: Get an overview
    routes:
      - GET overview getOverview
    responses: {200: Overview}
    description: Returns the versions, the totals and the listeners of the cluster.

  - summary: Get the status of the cluster
    routes:
      - GET cluster getClusterStatus
    responses: {200: ClusterStatus}
    description: Returns what `triagemq cluster status --json` prints.

  - summary: Get the name of the cluster
    routes:
      - GET cluster-name getClusterName
    responses: {200: ClusterName}
    description: Returns the name that the web UI and the metrics show.

  - summary: Set the name of the cluster
    routes:
      - PUT cluster-name putClusterName
    body: ClusterName
    responses: {204: ""}
    description: Sets the name that the web UI and the metrics show.

  - summary: List nodes
    routes:
      - GET nodes listNodes
    responses: {200: "[]Node"}
    description: Lists the members with their use of memory, disk and files.

  - summary: Get a node
    routes:
      - GET nodes/{node} getNode
    responses: {200: Node}
    description: Returns one member.

  - summary: Get the memory of a node
    routes:
      - GET nodes/{node}/memory getNodeMemory
      - GET nodes/{node}/memory/relative getNodeMemoryRelative
    responses: {200: NodeMemory}
    description: Breaks down a node's memory in bytes, or in percent for `relative`.

  - summary: Transfer leadership
    routes:
      - POST cluster/transfer-leader transferLeader
    body: LeaderTransfer
    responses: {204: ""}
    description: Makes another voter the leader.

  - summary: Remove a node
    routes:
      - POST cluster/remove removeNode
    body: NodeRemoval
    responses: {204: ""}
    description: Removes a node from the cluster.

  - summary: Make a node leave
    routes:
      - POST cluster/leave leaveCluster
    body: Table
    responses: {204: ""}
    description: The node that you ask leaves the cluster and exits. The body is `{}`.

  - summary: Set the cluster's clock
    routes:
      - POST cluster/set-clock setClock
    responses: {204: ""}
    description: >-
      Sets the cluster's clock to the median of the voters' clocks, and ends a pause of the timers.
      Setting it back closes all client connections. See docs/operations/clock.md.

  - summary: Set the number of voters
    routes:
      - PUT cluster/voters putVoters
    body: VotersUpdate
    responses: {204: ""}
    description: Sets the highest number of voters.

  - summary: Rename a site
    routes:
      - POST cluster/rename-site renameSite
    body: SiteRenaming
    responses: {204: ""}
    description: Gives a site a new name.

  - summary: Get the state of the erasure
    routes:
      - GET cluster/erasure getErasure
    responses: {200: ErasureStatus}
    description: Returns how far each member is with erasing deleted messages from its disk.

  - summary: Erase deleted messages
    routes:
      - POST cluster/erasure beginErasure
    body: Table
    responses: {200: ErasureStart}
    description: >-
      Makes every member erase the messages that have been removed so far from its disk, and
      responds at once. The body is `{}`.

  - summary: Set the maximum age of deleted messages
    routes:
      - PUT cluster/erasure/max-age putErasureMaxAge
    body: ErasureMaxAge
    responses: {204: ""}
    description: Makes the cluster begin an erasure whenever half of this time has passed.
