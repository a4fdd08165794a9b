package harness

// LowPriority returns a command prefix for Host.Run that raises a node's nice value by 5. If the
// CPUs are busy, the node then gets about a third as much CPU time as this process.
//
// Each node runs in its own session. With autogroup scheduling (see sched(7)), Linux divides CPU
// time among sessions, and a process's nice value counts only within its session. The prefix
// therefore also sets the session's nice value. Use it only for a command that has its own session.
// It has no effect on a node that has its own cgroup with the CPU controller.
func LowPriority() []string {
	return []string{"sh", "-c", `echo 5 2>/dev/null >/proc/self/autogroup; exec nice -n 5 "$@"`, "sh"}
}
