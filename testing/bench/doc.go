// Package bench generates load as applications do, and measures what clients see and what it costs
// the servers. The command triagemq-bench uses it to measure a cluster, and testing/peers to
// compare brokers. They add their own scenarios and output, and the drivers of other brokers.
//
// A [Client] is an adapter for one client library. [Start] runs a goroutine for each publisher and
// consumer, spread over nodes and queues, and a [Meter] records their measurements. [Meter.Measure]
// turns those of one period into figures, and [Watch] samples the servers meanwhile. Start reading
// at [Run].
//
// The clients share the machine with the nodes, so compare only ratios within one run.
package bench
