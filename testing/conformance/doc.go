// Package conformance runs third-party clients and their own test suites against a real three-node
// cluster and, with the same code, against RabbitMQ.
//
// A [Suite] declares its dependencies, and produces one [Outcome] for each test. [Judge] compares
// TriageMQ's outcomes with RabbitMQ's. A test that passes with RabbitMQ must pass with TriageMQ, or
// be listed with a reason in deviations/SUITE.txt. That file may list no other tests. A run ends
// with the table that docs/reference/tested-clients.md shows.
//
// The tests have the build tag conformance, and "make conformance" runs them. The process first
// installs the dependencies of the selected suites. It then re-executes itself in a network
// namespace ([EnterNamespace]) where the standard ports are free, because many suites always dial
// localhost:5672 and localhost:15672. A [Balancer] listens on those ports and spreads connections
// over the nodes, so that a suite with two connections uses two nodes. RabbitMQ, the [Reference],
// also runs behind a Balancer.
//
// With CHAOS=1, leaders fail during the run ([World.Chaos]). With AGAINST=triagemq, RabbitMQ's
// outcomes come from the cache instead of a new run.
//
// A suite in another language is a program that prints TAP: "ok NAME", "not ok NAME", and
// "1..COUNT" at the end. [World.Command] passes it the addresses in its environment. To add a
// suite, write a file suite_NAME_test.go with a function that returns the Suite, list it in
// conformance_test.go, and put its program in a subdirectory. The tests of a released Go module
// need only a goTests value, and a Kafka client needs only a driver (see kafkaClient).
package conformance
