// Package webhook sends jobs to an HTTP endpoint, with a signature that follows the Standard
// Webhooks specification. It implements consume --post.
//
// A [Sender] makes one request for each delivery, and turns the response into the result of a
// client.Handler. The client does the rest: concurrency, back-off, renewals and reconnecting.
//
// Messages and responses are untrusted. Text from a message is encoded before it becomes a header
// (request.go). Text from a response is escaped, and the endpoint's credentials are removed from
// it, before it becomes an error (response.go). Its stack trace lacks the credentials too, but is
// escaped only where it is shown. No error contains the URL.
//
// The package starts no goroutines. A Sender is safe for concurrent use. Start reading at
// sender.go.
package webhook
