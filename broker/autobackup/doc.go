// Package autobackup takes backups on a schedule, and deletes old ones.
//
// The schedule has no replicated state. Time is divided into intervals, and a backup is due if the
// cluster's folder in the bucket has none that started in the current interval. Restarts and
// elections therefore neither repeat nor skip a backup.
//
// Every node runs a Scheduler. When a backup is due, the nodes fetch each other's status and apply
// the same rule to choose the one that takes it (turn.go). Nodes that cannot reach each other may
// choose differently, so the bucket decides in the end: a node begins its upload, aborts all other
// uploads of the schedule, and only then looks for a complete backup (attempt.go). Of two nodes, at
// least one sees the other's upload or object.
//
// Run has one goroutine, and a second one while it reads a snapshot. A mutex guards the status, and
// is never held during I/O. Start reading at Scheduler.Run.
package autobackup
