// Package membership implements the autopilot, which runs on the leader and keeps the Raft
// configuration in step with the servers that are running.
//
// Start reading at Autopilot.Run. Twice per second, and whenever gossip finds a new server, it
// collects a ClusterState and makes at most one change. ClusterState.Next chooses that change as a
// pure function, so every rule can be tested without a cluster. The autopilot reaches Raft and the
// other servers only through the Leader interface.
//
// Package cluster handles requests from operators and from servers that ask to leave, and uses the
// same timeouts and the same Changer for them. This package has no goroutines and no locks.
package membership
