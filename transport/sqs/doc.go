// Package sqs serves the Amazon SQS and SNS APIs on one port. It only validates and translates:
// queue behavior is in package fsm.
//
// Each request runs on a goroutine of net/http, and the package starts none of its own. server.go
// takes a request through authentication, decoding and its action, within the bounds in limits.go.
// Start reading at action.go, which declares each action once for both protocols.
package sqs
