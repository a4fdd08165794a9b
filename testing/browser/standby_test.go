package browser_test

import (
	"testing"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
)

func TestStandbyAndFence(t *testing.T) {
	t.Parallel()
	c := harness.StartConfig(t, harness.Config{Nodes: 1, Standbys: 1})
	active, standby := c.Site(harness.East)[0], c.Site(harness.West)[0]
	api(t, active, "PUT", "queues/%2F/emails", fields{})
	p := openSignedIn(t, standby)
	p.awaitText(".site-banner", "is a standby in the site west")
	p.awaitText(".site-banner a", "Open the active site east")
	p.awaitText(".verdict", "Only the active site checks queues")

	p.navigate("queues")
	p.click("button", "New queue")
	p.fill("dialog input[name=name]", "reports")
	p.click("dialog button", "Create")
	p.awaitText("dialog .failure", "connect to the active site east")
	p.click("dialog button", "Cancel")

	p.navigate("cluster")
	p.awaitText(".lead", "There are standbys in west")
	p.awaitText("table", "standby")

	p.click(".tabs a", "Sites")
	p.awaitText("tr:has(.badge.info)", "east")
	p.awaitText("tr:has(.badge.good)", standby.Name)
	checkUnreachableStandby(t, active, standby)
	p.click(".tabs a", "Nodes")

	p.must(active.Fence(p.ctx))
	p.awaitText(".site-banner.fenced", "This cluster is fenced")
	p.awaitText(".findings [data-code=fenced]", "an operator fenced the cluster")
	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800}))
	p.await(fitsScreen)
}

// checkUnreachableStandby freezes the standby while it looks at the cluster from the active node.
func checkUnreachableStandby(t *testing.T, active, standby *harness.Node) {
	p := openSignedIn(t, active)
	p.navigate("cluster")
	standby.Pause()
	defer standby.Resume()
	p.click(".status-bar .cluster.warning a", standby.Name+" is unreachable")
	p.awaitPlace(place{"Cluster", "Sites", "Cluster"})
	p.awaitText("td .badge.warning", "unreachable")
	p.awaitText(".findings [data-code^=standby_]", standby.Name)
}
