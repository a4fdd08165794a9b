title: Standby sites
description: >-
  These routes implement the commands of `triagemq standby`. A body needs `Content-Type:
  application/json`, and unknown fields are rejected. The errors are those of changes to the
  cluster's membership, and a 409 `refused` explains itself in `reason`. A promotion, a fence and a
  rejoin need no leader. The node always reports them in its own log output, and records them in the
  audit log only if it has a leader. See docs/operations/standby.md.
operations:
  - summary: Get the state of the sites
    routes:
      - GET standby getStandbyStatus
    responses: {200: StandbyStatus}
    description: Returns the state of the sites. It needs no leader.

  - summary: Switch the active site
    routes:
      - POST standby/switch beginSwitch
    body: SwitchRequest
    responses: {204: ""}
    description: Begins a switch, and responds at once. Repeating the request does nothing.

  - summary: Abort a switch
    routes:
      - DELETE standby/switch abortSwitch
    responses: {204: ""}
    description: Undoes the switch, unless its drain has begun.

  - summary: Plan a promotion
    routes:
      - GET standby/promotion planPromotion
    responses: {200: Promotion}
    parameters:
      force: Plans the promotion even if most nodes of the standby site do not answer.
    description: Returns the plan for a promotion of this node's site, and changes nothing.

  - summary: Promote the standby site
    routes:
      - POST standby/promotion promote
    body: PromotionRequest
    responses: {200: Promotion}
    description: >-
      Promotes this node's site, and returns the plan. The site's nodes then restart, which may cut
      the connection.

  - summary: Raise or lift the fence
    routes:
      - PUT standby/fence raiseFence
      - DELETE standby/fence liftFence
    responses: {200: Reach}
    description: >-
      `PUT` fences this node's cluster, and `DELETE` lifts the fence.

  - summary: Rejoin as a standby
    routes:
      - POST standby/rejoin rejoin
    body: RejoinRequest
    responses: {200: Reach}
    description: >-
      Makes this node's site move its data aside and join the promoted site as its standby. The
      status is 409 if a node may have messages that `triagemq standby copy` has not copied, unless
      `abandon_messages` is true.
