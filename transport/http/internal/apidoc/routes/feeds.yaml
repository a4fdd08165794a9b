title: Feeds
description: A feed turns the records of a topic into jobs. See docs/events/feeds.md.
parameters:
  "{feed}": The name of the feed.
operations:
  - summary: List feeds
    routes:
      - GET feeds listFeeds
      - GET feeds/{vhost} listFeedsInVHost
    responses: {200: "[]Feed"}
    description: Lists the feeds without their partitions.

  - summary: Get a feed
    routes:
      - GET feeds/{vhost}/{feed} getFeed
    responses: {200: Feed}
    description: Returns a feed with its position in each partition.

  - summary: Save a feed
    routes:
      - PUT feeds/{vhost}/{feed} putFeed
    body: FeedUpdate
    responses: {201: "", 204: ""}
    description: Creates or changes a feed.

  - summary: Delete a feed
    routes:
      - DELETE feeds/{vhost}/{feed} deleteFeed
    responses: {204: ""}
    description: Removes a feed.

  - summary: Pause or resume a feed, or skip a record
    routes:
      - POST feeds/{vhost}/{feed}/actions actOnFeed
    body: FeedAction
    responses: {204: ""}
    description: >-
      To skip a record, send `{"action": "skip", "partition": 0, "offset": 42}`.
