// Package metrics exports a node's metrics to Prometheus. A metric has RabbitMQ's name if it has
// the same meaning, and otherwise the prefix triagemq_.
//
// A scrape reads the node's own counters and its replica of the state. The package keeps nothing
// between scrapes and starts no goroutines. Cluster-wide values, such as queues, messages and dead
// letters, are reported only by the leader, so that sums over all nodes are correct. Client
// activity is reported by the node that the client is connected to.
//
// Exporter.Summary has a bounded number of series. Exporter.Detailed has several series per queue,
// for the families that the scraper requests. Start reading at collectSummary in node.go.
package metrics
