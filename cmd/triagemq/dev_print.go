package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/triagemq/triagemq/cmd/internal/output"
)

// print describes a cluster that has started, and says how to use it.
func (c *devCluster) print(w io.Writer) {
	fmt.Fprintf(w, "Started a %d-node TriageMQ cluster with its data in %s\n\n", len(c.Nodes), c.Dir)
	if len(c.site(devWest)) > 0 {
		c.printSites(w)
		return
	}
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "NODE\tAMQP\tWEB UI\tPID")
	for _, n := range c.Nodes {
		pid, _ := n.running()
		fmt.Fprintf(t, "%s\tamqp://guest:guest@%s\thttp://%s\t%d\n", n.Name, n.AMQP, n.HTTP, pid)
	}
	t.Flush()
	c.Nodes[0].printOtherProtocols(w, "")
	if c.Nodes[0].HTTP != loopback(defaultHTTPPort) {
		fmt.Fprintf(w, "\nTo use other triagemq commands with this cluster, run:\n\n  export TRIAGEMQ_URL=%s\n",
			managementURLs(c.Nodes))
	}
	fmt.Fprintf(w, "\nConnect any AMQP 0-9-1 client to any node. Ctrl-C stops the cluster.\n")
}

// printSites describes a cluster that has two sites.
func (c *devCluster) printSites(w io.Writer) {
	active, other, fenced := devEast, devWest, false
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "NODE\tSITE\tROLE\tAMQP\tWEB UI\tPID")
	for _, n := range c.Nodes {
		pid, _ := n.running()
		fmt.Fprintf(t, "%s\t%s\t%s\tamqp://guest:guest@%s\thttp://%s\t%d\n",
			n.Name, n.Site, n.role, n.AMQP, n.HTTP, pid)
		if n.role == devActive && n.Site == devWest {
			active, other = devWest, devEast
		}
		fenced = fenced || n.role == devFenced
	}
	t.Flush()
	for _, site := range []string{devEast, devWest} {
		c.site(site)[0].printOtherProtocols(w, " of "+site)
	}
	fmt.Fprintf(w, "\nTo use other triagemq commands with one of the sites, run:\n\n")
	fmt.Fprintf(w, "  EAST=%s\n  WEST=%s\n", managementURLs(c.site(devEast)), managementURLs(c.site(devWest)))
	fmt.Fprintf(w, "  export TRIAGEMQ_URL=$%s\n", strings.ToUpper(active))
	if fenced {
		fmt.Fprintf(w, "\nSome nodes are fenced. To see what to do next, run:\n\n")
		fmt.Fprintf(w, "  triagemq standby status --url $%s\n", strings.ToUpper(other))
	} else {
		c.printDrill(w, active, other)
	}
	fmt.Fprintf(w, "\nOnly the active site serves clients. Ctrl-C stops the cluster.\n")
}

func (c *devCluster) printDrill(w io.Writer, active, standby string) {
	force := ""
	if len(c.site(standby)) < 3 && len(c.site(active)) >= 3 {
		force = " --force" // The standby site tolerates no failure.
	}
	fmt.Fprintf(w, "\nTo rehearse a planned switch and to switch back, run:\n\n")
	fmt.Fprintf(w, "  triagemq standby status\n")
	fmt.Fprintf(w, "  triagemq standby switch --to %s%s\n", standby, force)
	fmt.Fprintf(w, "  triagemq standby switch --to %s\n", active)
	fmt.Fprintf(w, "\nTo rehearse the loss of the active site, run:\n\n")
	fmt.Fprintf(w, "  triagemq dev kill-site %s --data-dir %s\n", active, output.ShellWord(c.Dir))
	fmt.Fprintf(w, "  triagemq standby promote --url $%s\n", strings.ToUpper(standby))
}

// printOtherProtocols prints the node's addresses for protocols other than AMQP.
func (n *devNode) printOtherProtocols(w io.Writer, ofSite string) {
	if n.SQS != "" {
		fmt.Fprintf(w, "\nSQS and SNS endpoint%s: http://%s (access key guest, secret guest)\n", ofSite, n.SQS)
	}
	if n.Kafka != "" {
		fmt.Fprintf(w, "\nKafka bootstrap server%s: %s (no login needed)\n", ofSite, n.Kafka)
	}
}

// managementURLs returns a value for --url.
func managementURLs(nodes []devNode) string {
	var urls []string
	for _, n := range nodes {
		urls = append(urls, "http://"+n.HTTP)
	}
	return strings.Join(urls, ",")
}
