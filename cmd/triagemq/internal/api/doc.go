// Package api is the command line's client for the management API of TriageMQ and RabbitMQ.
//
// [Options] holds the connection flags, and opens a [Client]. The client selects a node that is
// ready, logs in, and turns each failure into an error that states the fix and carries an exit
// code. [GetCluster] fetches the status of the cluster, which several commands share. Other
// response types are in transport/http/schema, or are declared by the commands that use them.
//
// A user who gives an https:// URL expects that the password is never sent in clear text. Such a
// client contacts other members only over HTTPS, and follows no redirect to http://.
//
// A Client has no locks. It uses goroutines only to query several nodes at once, and waits for them
// before it returns. Start reading at client.go.
package api
