package workload

import "time"

const (
	// FullRate is the lowest Env.Rate at which the clients do their other work at full speed.
	FullRate = 150

	// slowdownMax keeps enough of that work in a short run at any rate.
	slowdownMax = 10
)

// slowdown returns the factor by which a low rate also slows the work that has no rate of its own,
// such as that of the operators and of the readers of streams. Without it, that work would take all
// the CPU time that the publishers leave.
func (e *Env) slowdown() int { return min(max(FullRate/e.Rate, 1), slowdownMax) }

// stretch multiplies a pause by the slowdown.
func (e *Env) stretch(pause time.Duration) time.Duration {
	return pause * time.Duration(e.slowdown())
}

// narrow divides a publisher's window by the slowdown, so that a full window holds only a few
// seconds of publishes at the default rates. A low rate is meant for a small machine. If that
// machine is overloaded, the last publish of a full-sized window can wait for over a minute behind
// the earlier ones, and count as a hang.
func (e *Env) narrow(window int) int { return window / e.slowdown() }

// pacedNodes returns the nodes, with a stretched pause between attempts to reach a standby. About
// 100 clients try each standby for most of a run.
func (e *Env) pacedNodes() []Node {
	nodes := make([]Node, len(e.Nodes))
	for i, n := range e.Nodes {
		if n.Standby {
			n.extraPause = e.stretch(retryEvery) - retryEvery
		}
		nodes[i] = n
	}
	return nodes
}
