// Package arguments turns the tables that clients and operators send into settings: the arguments
// of queues, streams, exchanges and consumers, policy definitions, and the defaults of virtual
// hosts. It knows nothing about the state. Package fsm finds the tables that belong to an object,
// and acts on the result.
//
// The package runs while the log is applied, so it is as pure as fsm and has no goroutines or
// locks. Snapshots contain the tables and not the settings, and a restore parses them again. What a
// function accepts and returns at a released feature level must therefore never change.
//
// The functions fall into these groups:
//
//   - Parse functions read one table. Start reading at [ParseQueue].
//   - Check functions validate a table that is new, more strictly than a stored one is parsed.
//   - Compare functions decide whether a redeclaration matches an existing object.
//   - Merge functions, [CombineScheduling] and [Queue.ApplyDefaults] compute the effective settings
//     from several sources.
//
// A fault is the error text for the client, or "" if there is none. Package fsm sends it with the
// code PreconditionFailed. The texts are RabbitMQ's wherever RabbitMQ has the same error. A label
// names the object in a fault, as in "queue 'jobs' in vhost '/'".
package arguments
