// Package sqs serves the Amazon SQS and SNS APIs on one port. It only validates and translates:
// queue behavior is in package fsm.
//
// Start reading at action.go, which declares each action once for both protocols.
package sqs
