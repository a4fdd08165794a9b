package browser_test

import "testing"

// TestSafeJobsOffer accepts the offer for two virtual hosts, and hides it for a third.
func TestSafeJobsOffer(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	for _, vhost := range []string{"a", "b"} {
		api(t, n, "PUT", "vhosts/"+vhost, fields{})
		api(t, n, "PUT", "permissions/"+vhost+"/guest", fields{"configure": ".*", "write": ".*", "read": ".*"})
	}
	api(t, n, "PUT", "vhost-defaults/a", fields{"value": fields{"delivery-limit": 3}})
	p := openSignedIn(t, n)
	p.awaitText("#safe-jobs", "Virtual host / has retries and job records turned off.")
	p.click("#safe-jobs button", "Turn on retries and job records")
	p.awaitText("#safe-jobs", "Virtual host a has job records turned off.")
	p.click("#safe-jobs button", "Turn on job records")
	p.awaitText("#safe-jobs", "Virtual host b has")
	p.click("#safe-jobs button", "Hide")
	p.await("!document.querySelector('#safe-jobs')")

	p.navigate("admin/vhosts")
	p.awaitText("td", "10 s back-off, 20 retries, rejected messages kept")
	p.awaitText("td", "3 retries")
}
