package main

import (
	"fmt"
	"io"
	"os/signal"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/output"
)

// reportExits reports each node that exits, until done is closed. It polls, because a node that
// start-node has started is not a child of this process.
func (c *devCluster) reportExits(w io.Writer, done <-chan struct{}) {
	// The cluster must keep running if a script has stopped reading the output.
	signal.Ignore(syscall.SIGPIPE)
	poll := time.NewTicker(250 * time.Millisecond)
	defer poll.Stop()
	reported := map[string]bool{}
	for {
		select {
		case <-done:
			return
		case <-poll.C:
			c.reportNewExits(w, reported)
		}
	}
}

// reportNewExits reports the stopped nodes whose names are not in reported, and updates that set.
func (c *devCluster) reportNewExits(w io.Writer, reported map[string]bool) {
	for _, n := range c.Nodes {
		_, running := n.running()
		if !running && !reported[n.Name] {
			fmt.Fprintf(w, "\nNode %s has exited. Its log is %s\n", n.Name, n.logFile())
			fmt.Fprintf(w, "To start it again, run: triagemq dev start-node %s --data-dir %s\n", n.Name, output.ShellWord(c.Dir))
		}
		reported[n.Name] = !running
	}
}
