// Package outbox tests and measures the command "triagemq outbox relay" with real databases and
// nodes. Its tests and its benchmark need the build tag ha.
//
// Start reading at runFaults in faults_ha_test.go. The tests that CI runs are in client/outbox.
package outbox
