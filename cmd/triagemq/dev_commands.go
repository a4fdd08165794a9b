package main

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
)

// aliveTimeout limits how long a restarted node may take to respond.
const aliveTimeout = 10 * time.Second

// devCommands returns the commands that stop and restart nodes of a dev cluster.
func devCommands() []cli.Command {
	return []cli.Command{{
		Name: "start-node", Args: "NAME --data-dir DIR", Run: devStartNode,
		Summary: "restart a stopped node of a dev cluster in the background",
		Example: "triagemq dev start-node n2 --data-dir ~/triagemq",
	}, {
		Name: "kill-site", Args: "SITE --data-dir DIR", Run: devKillSite,
		Summary: "kill all nodes of a site of a dev cluster, as a disaster would",
		Example: "triagemq dev kill-site east --data-dir ~/triagemq",
	}, {
		Name: "start-site", Args: "SITE --data-dir DIR", Run: devStartSite,
		Summary: "restart the stopped nodes of a site of a dev cluster in the background",
		Example: "triagemq dev start-site east --data-dir ~/triagemq",
	}}
}

// parseDevTarget returns the cluster that --data-dir names, and the command's argument.
func parseDevTarget(in *cli.Invocation) (c *devCluster, name string, err error) {
	fs := in.Flags()
	dir := fs.String("data-dir", "", "the data `directory` that triagemq dev printed")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return nil, "", err
	}
	c, err = loadDevCluster(*dir)
	if err != nil {
		return nil, "", exit.UsageErrorf("--data-dir: %w", err)
	}
	return c, words[0], nil
}

// parseDevSite is like parseDevTarget, but returns the nodes of the site that the argument names.
func parseDevSite(in *cli.Invocation) (*devCluster, []devNode, error) {
	c, name, err := parseDevTarget(in)
	switch {
	case err != nil:
		return nil, nil, err
	case len(c.site(devWest)) == 0:
		return nil, nil, exit.UsageErrorf("the cluster in %s has no sites; start triagemq dev with --standby", c.Dir)
	case len(c.site(name)) == 0:
		return nil, nil, exit.UsageErrorf("there is no site %q; the sites are %s and %s", name, devEast, devWest)
	}
	return c, c.site(name), nil
}

func devStartNode(in *cli.Invocation) error {
	c, name, err := parseDevTarget(in)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(c.Nodes, func(n devNode) bool { return n.Name == name })
	if i < 0 {
		return exit.UsageErrorf("there is no node %q in %s", name, c.Dir)
	}
	if pid, ok := c.Nodes[i].running(); ok {
		return fmt.Errorf("node %s is already running (PID %d)", name, pid)
	}
	return c.restart(in, c.Nodes[i:i+1])
}

func devStartSite(in *cli.Invocation) error {
	c, nodes, err := parseDevSite(in)
	if err != nil {
		return err
	}
	var stopped []devNode
	for _, n := range nodes {
		if pid, ok := n.running(); ok {
			fmt.Fprintf(in.Stdout, "Node %s is already running (PID %d).\n", n.Name, pid)
		} else {
			stopped = append(stopped, n)
		}
	}
	return c.restart(in, stopped)
}

// restart starts stopped nodes, and waits until they respond.
func (c *devCluster) restart(in *cli.Invocation, nodes []devNode) error {
	lockFile := ""
	if c.locked() {
		lockFile = c.lockFile()
	}
	for _, n := range nodes {
		if err := n.start(c.Binary, lockFile); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if err := n.awaitAlive(aliveTimeout); err != nil {
			return err
		}
		pid, _ := n.running()
		fmt.Fprintf(in.Stdout, "Restarted node %s (PID %d). Its log is %s\n", n.Name, pid, n.logFile())
	}
	return nil
}

func devKillSite(in *cli.Invocation) error {
	_, nodes, err := parseDevSite(in)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if pid, ok := n.running(); ok {
			fmt.Fprintf(in.Stdout, "Killing node %s (PID %d).\n", n.Name, pid)
		} else {
			fmt.Fprintf(in.Stdout, "Node %s is not running.\n", n.Name)
		}
	}
	stopNodes(nodes, syscall.SIGKILL)
	return nil
}
