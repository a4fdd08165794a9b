package browser_test

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
)

// place is a view of the web UI, with the section and the tab that must be highlighted in it.
type place struct{ section, tab, heading string }

// awaitPlace waits until the page is at the given place.
func (p *pageDriver) awaitPlace(want place) {
	p.t.Helper()
	const texts = `['.top nav [aria-current]', '.tabs [aria-current]', 'h1'].map(
		selector => [...document.querySelectorAll(selector)].map(e => e.textContent.trim()).join())`
	p.await(fmt.Sprintf("(([section, tab, heading]) => section === %q && tab === %q && heading.includes(%q))(%s)",
		want.section, want.tab, want.heading, texts))
}

func (p *pageDriver) awaitTabs(want string) {
	p.t.Helper()
	p.await(fmt.Sprintf("[...document.querySelectorAll('.tabs a')].map(a => a.textContent).join(', ') === %q", want))
}

// TestEveryURLHasItsPlace opens each kind of URL, and presses each key that navigates. Users keep
// links, so a row may be added to this table but never removed.
func TestEveryURLHasItsPlace(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{"durable": true})
	api(t, n, "PUT", "streams/%2F/events", fields{})
	api(t, n, "PUT", "groups/%2F/billing/offsets/events", fields{"offset": "first", "create": true})
	api(t, n, "PUT", "feeds/%2F/mail", fields{"topic": "events", "queue": "emails"})
	api(t, n, "PUT", "schedules/%2F/nightly", fields{"cron": leapDay, "routing_key": "emails"})
	p := openSignedIn(t, n)
	p.await(`[...document.querySelectorAll('.top nav a')].map(a => a.textContent).join() ===
		'Overview,Jobs,Queues,Schedules,Streams,Clients,Cluster,Settings,Manual'`)
	for _, c := range []struct {
		path string
		place
		help string
	}{
		{"findings", place{"Overview", "", "Findings"}, "reference/findings"},
		{"", place{"Overview", "", "problem"}, "operations/web-ui"},
		{"jobs", place{"Jobs", "Running", "Jobs"}, "jobs/find"},
		{"jobs/retrying", place{"Jobs", "Retrying", "Jobs"}, "jobs/retries"},
		{"jobs/scheduled?queue=emails", place{"Jobs", "Scheduled", "Jobs"}, "jobs/run-later"},
		{"jobs/finished", place{"Jobs", "Finished", "Jobs"}, "jobs/find"},
		{"jobs/batches", place{"Jobs", "Batches", "Jobs"}, "jobs/batches"},
		{"jobs/types", place{"Jobs", "Job types", "Jobs"}, "jobs/find"},
		{"jobs/records", place{"Jobs", "Job records", "Jobs"}, "jobs/find"},
		{"jobs/%2F/1.1", place{"Jobs", "", "Kept message"}, "jobs/find"},
		{"dead?died_in=emails", place{"Jobs", "Dead letters", "Jobs"}, "jobs/dead-letters"},
		{"batches", place{"Jobs", "Batches", "Jobs"}, "jobs/batches"},
		{"batches/%2F/import", place{"Jobs", "", "import"}, "jobs/batches"},
		{"find?id=order-1", place{"Jobs", "", "order-1"}, "jobs/find"},
		{"queues", place{"Queues", "", "Queues"}, "jobs/manage"},
		{"queues/%2F/emails", place{"Queues", "Messages", "emails"}, "jobs/manage"},
		{"queues/%2F/emails/jobs", place{"Queues", "Jobs", "emails"}, "jobs/find"},
		{"queues/%2F/emails/keys", place{"Queues", "Keys", "emails"}, "jobs/fair-share"},
		{"queues/%2F/emails/consumers", place{"Queues", "Consumers", "emails"}, "jobs/worker"},
		{"queues/%2F/emails/bindings", place{"Queues", "Bindings", "emails"}, "jobs/pub-sub"},
		{"queues/%2F/emails/settings", place{"Queues", "Settings", "emails"}, "jobs/queue-settings"},
		{"queues/%2F/emails/messages/1-1", place{"Queues", "", "Message 1-1"}, "jobs/manage"},
		{"queues/%2F/events", place{"Streams", "Messages", "events"}, "events/streams"},
		{"schedules", place{"Schedules", "", "Schedules"}, "jobs/cron"},
		{"schedules/%2F/nightly", place{"Schedules", "", "nightly"}, "jobs/cron"},
		{"streams", place{"Streams", "Streams and topics", "Streams"}, "events/streams"},
		{"streams/%2F/events/partitions", place{"Streams", "Partitions", "events"}, "events/kafka"},
		{"streams/%2F/events/messages/0", place{"Streams", "", "offset 0"}, "events/streams"},
		{"groups", place{"Streams", "Consumer groups", "Streams"}, "events/kafka"},
		{"groups/%2F/billing", place{"Streams", "", "billing"}, "events/kafka"},
		{"feeds", place{"Streams", "Feeds", "Streams"}, "events/feeds"},
		{"feeds/%2F/mail", place{"Streams", "", "mail"}, "events/feeds"},
		{"transactions", place{"Streams", "Transactions", "Streams"}, "events/kafka-transactions"},
		{"transactions/%2F/gone", place{"Streams", "", "gone"}, "events/kafka-transactions"},
		{"connections", place{"Clients", "", "Clients"}, "jobs/worker"},
		{"connections/-/gone", place{"Clients", "", "gone"}, "jobs/worker"},
		{"cluster", place{"Cluster", "Nodes", "Cluster"}, "operations/nodes"},
		{"cluster/sites", place{"Cluster", "Sites", "Cluster"}, "operations/standby"},
		{"cluster/backups", place{"Cluster", "Backups", "Cluster"}, "operations/backup"},
		{"exchanges", place{"Settings", "Routing", "Settings"}, "jobs/pub-sub"},
		{"exchanges/%2F/amq.topic", place{"Settings", "", "amq.topic"}, "jobs/pub-sub"},
		{"admin", place{"Settings", "Users", "Settings"}, "operations/users"},
		{"admin/policies", place{"Settings", "Policies", "Settings"}, "jobs/queue-settings"},
		{"admin/users", place{"Settings", "Users", "Settings"}, "operations/users"},
		{"admin/users/guest", place{"Settings", "", "guest"}, "operations/users"},
		{"admin/vhosts", place{"Settings", "Virtual hosts", "Settings"}, "operations/quotas"},
		{"admin/access-keys", place{"Settings", "Access keys", "Settings"}, "operations/users"},
		{"admin/definitions", place{"Settings", "Definitions", "Settings"}, "reference/http-api"},
		{"admin/audit", place{"Settings", "Audit log", "Settings"}, "reference/routes"},
		{"constructor", place{"", "", "Page not found"}, ""},
	} {
		p.navigate(c.path)
		p.awaitPlace(c.place)
		p.await(fmt.Sprintf("document.querySelector('a.help').getAttribute('href').startsWith(%q)", "docs/"+c.help))
	}
	for key, want := range map[string]place{
		"n": {"Overview", "", "problem"},
		"q": {"Queues", "", "Queues"},
		"d": {"Jobs", "Dead letters", "Jobs"},
		"s": {"Schedules", "", "Schedules"},
		"c": {"Cluster", "Nodes", "Cluster"},
	} {
		p.typeKeys(key)
		p.awaitPlace(want)
	}
	checkLaptopScreen(p, n)
	checkTabsOfRoles(p, n)
}

// checkLaptopScreen checks that a queue's messages begin on the first screen, even below a finding.
func checkLaptopScreen(p *pageDriver, n *harness.Node) {
	publish(p.t, n, "emails", []byte("to ada"), nil)
	api(p.t, n, "POST", "queues/%2F/emails/actions", fields{"action": "pause"})
	p.must(p.See(p.ctx, browser.Look{Width: 1366, Height: 768}))
	p.navigate("queues/%2F/emails")
	p.awaitText(".findings.own", "paused")
	p.awaitText("td.message", "to ada")
	p.check("to show a message without scrolling",
		"scrollY === 0 && document.querySelector('td.message').getBoundingClientRect().bottom <= innerHeight")
}

func checkTabsOfRoles(p *pageDriver, n *harness.Node) {
	for _, role := range []struct{ tag, cluster, settings string }{
		{"management", "Nodes, Sites", "Routing, Virtual hosts, Access keys"},
		{"policymaker", "Nodes, Sites", "Routing, Policies, Virtual hosts, Access keys"},
		{"monitoring", "Nodes, Sites, Backups", "Routing, Virtual hosts, Access keys, Audit log"},
	} {
		api(p.t, n, "PUT", "users/"+role.tag, fields{"password": "secret", "tags": role.tag})
		p.signOut()
		p.must(p.SignIn(p.ctx, role.tag, "secret"))
		p.navigate("cluster/backups")
		p.awaitTabs(role.cluster)
		p.navigate("admin")
		p.awaitTabs(role.settings)
		p.awaitPlace(place{"Settings", "Virtual hosts", "Settings"})
	}
}
