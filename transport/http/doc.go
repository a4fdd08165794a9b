// Package http serves the management port over HTTP and HTTPS. The port carries RabbitMQ's
// management API, the web UI, health probes and metrics.
//
// The package owns no broker state. Reads come from this node's replica after a read index, so they
// see everything that any node has confirmed before. Changes to topology and messages run in a
// broker.Session of the requesting user (session.go), and other changes are operator calls to the
// broker. Every node therefore answers for the whole cluster.
//
// Every request takes the same path, which makes a new route safe by default:
//
//	httpport     limits connections, and the bytes that they may send before a login
//	router.go    finds the route in the table of routes.go
//	serve.go     checks the login (login.go, throttle.go), the role (access.go), the parameters
//	             (params.go) and the body (body.go), as the route declares (route.go)
//	pool.go      limits concurrent handlers, and httpport the memory of bodies and responses
//	audit.go     records a change, runs its handler and records the outcome
//	response.go  encodes and sends the result
//
// The routes that applications call need no tag, and have limits of their own (application.go).
//
// Each resource has a file with a type for its handlers, such as userHandlers in users.go, and a
// small interface with the broker methods that they need, such as userBackend. handlers.go connects
// them. Helpers that every handler can use are methods of request.
//
// Package schema declares the bodies, and package apidoc generates openapi.json from both.
//
// The export, import and check of definitions follow the table of sections in section.go.
//
// The only goroutines are those of net/http, and those that a handler joins. Close waits for them.
// Start reading at routes.go. docs/reference/http-api.md describes the API and its limits.
package http
