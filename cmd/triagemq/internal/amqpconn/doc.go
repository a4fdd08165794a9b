// Package amqpconn finds the AMQP listeners of a cluster and connects to them, for the commands
// publish, consume and import-from.
//
// A user who gives an https:// URL expects that the password is never sent in clear text, so
// discovery over HTTPS prefers AMQPS. However, released versions always use plain AMQP, even behind
// a TLS proxy and with an HTTPS source for import-from. To keep such scripts working, a command
// falls back to plain AMQP with a warning if there is no usable AMQPS listener.
//
// It never falls back after a server's certificate has failed verification. It also never falls
// back if the node that responded has an HTTPS listener of its own, because the URL may then lead
// to that listener under any name and port. A command with a token never falls back.
//
// The only goroutines are those of [ProbeAMQPS], which are canceled when it returns. Start reading
// at [Dialer].
package amqpconn
