// Package aws tests the SQS and SNS front end against aws-sdk-go-v2. It has only tests. They use
// loopback endpoints and their own keys, and never contact AWS.
package aws
