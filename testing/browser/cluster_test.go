package browser_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// replaceResponse makes the page receive body for each request to an API path, until a reload.
func (p *pageDriver) replaceResponse(path string, status int, body any) {
	p.t.Helper()
	text, err := json.Marshal(body)
	p.must(err)
	const script = `void (fetch = (real => async (url, options) =>
		url.split('?')[0] === %q ? Response.json(%s, {status: %d}) : real(url, options))(fetch))`
	p.must(p.Run(p.ctx, fmt.Sprintf(script, "api/"+path, text, status), nil))
}

// TestClusterTabs has a node without a standby and without backups. Package backups tests what a
// node reports about real backups.
func TestClusterTabs(t *testing.T) {
	t.Parallel()
	n := harness.StartConfig(t, harness.Config{Nodes: 1, Kafka: true, Args: quickStart()}).Nodes[0]
	p := openSignedIn(t, n)
	p.must(p.See(p.ctx, browser.Look{Width: 1440, Height: 900}))
	p.navigate("cluster")
	p.awaitText("td div", "Kafka "+n.Kafka)
	p.awaitText(".plot[role=img]", "Busy: first")
	p.await(plotHasColorOf("log_commit_ms"))
	p.click(".tabs a", "Sites")
	p.awaitText(".explanation", "This cluster has no standby site")
	p.click(".tabs a", "Backups")
	p.awaitText(".explanation", "No backups are scheduled")

	showBackups := func(status int, body any) {
		p.click(".tabs a", "Sites")
		p.awaitText(".explanation", "no standby site")
		p.replaceResponse("backups", status, body)
		p.click(".tabs a", "Backups")
	}
	now := time.Now()
	showBackups(200, schema.Backups{
		Configured: true, NodesWithout: []string{"n2"}, NodesDown: []string{"n3"},
		Schedules: []schema.BackupSchedule{{
			Destination: "s3://backups/shop/", EverySeconds: 6 * 3600, Keep: 28, Encrypted: true,
			Nodes: []string{"n1"}, NextAt: now.Add(72*time.Hour + 30*time.Minute),
			LastSuccess: &schema.BackupSuccess{URL: "s3://backups/shop/1.tmq", StartedAt: now, SizeBytes: 3 << 20, DurationMillis: 1500},
			LastFailure: &schema.BackupFailure{At: now, Since: now, Node: "n1", Attempts: 3, Error: "Access Denied; see docs/operations/backup.md"},
		}},
	})
	for _, text := range []string{
		"s3://backups/shop/ failing", "every 6 h. The newest 28 backups are kept. They are encrypted.", "3 MiB in 1.5 s",
		"on n1. 3 attempts have failed", "Access Denied", "(in 3 d)", "take no backups: n2.", "are unknown: n3.",
	} {
		p.awaitText("main", text)
	}
	p.awaitText(".failure a[href='docs/operations/backup.md']", "")
	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800}))
	p.await(fitsScreen)

	showBackups(404, fields{"reason": "Not Found"})
	p.awaitText(".empty", "This node runs an older version")

	p.replaceResponse("findings", 500, fields{"reason": "the findings are unavailable"})
	showBackups(200, schema.Backups{Schedules: []schema.BackupSchedule{}, NodesWithout: []string{}, NodesDown: []string{}})
	p.awaitText(".failure", "findings are unavailable")
}
