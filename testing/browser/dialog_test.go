package browser_test

import "testing"

// TestDialogWaitsForVirtualHosts holds back the list of virtual hosts. Until it arrives, the form
// has no virtual host to submit.
func TestDialogWaitsForVirtualHosts(t *testing.T) {
	t.Parallel()
	p := openSignedIn(t, startNode(t))
	p.must(p.Prepare(p.ctx, `{
		const fetchFromNode = fetch;
		const released = new Promise(resolve => (window.release = resolve));
		window.fetch = async (url, options) => {
			if (url.startsWith('api/vhosts')) await released;
			return fetchFromNode(url, options);
		};
	}`))
	// The first page may already have the virtual hosts in its cache.
	p.awaitReloadBy(func() { p.must(p.Run(p.ctx, "location.reload()", nil)) })
	p.click("button", "New queue…")
	p.fill("dialog input[name=name]", "emails")
	p.check("to disable the button", "document.querySelector('dialog button.primary').ariaDisabled === 'true'")
	p.must(p.Run(p.ctx, "release()", nil))
	p.click("dialog button", "Create queue")
	p.awaitText("h1", "emails")
}

// TestDialogStaysModal opens a dialog before the session has been resumed. The response renders the
// whole page again, as does every renewal of the session.
func TestDialogStaysModal(t *testing.T) {
	t.Parallel()
	p := openSignedIn(t, startNode(t))
	p.must(p.Prepare(p.ctx, `{
		const fetchFromNode = fetch;
		const released = new Promise(resolve => (window.release = resolve));
		window.fetch = async (url, options) => {
			if (url.startsWith('api/session')) await released;
			return fetchFromNode(url, options);
		};
	}`))
	p.must(p.Go(p.ctx, "about:blank"))
	p.must(p.Go(p.ctx, p.address+"/#/exchanges"))
	p.click("button", "New exchange…")
	p.awaitFocus("dialog input", "")
	p.must(p.Run(p.ctx, "release()", nil))
	p.awaitText(".user", "guest")
	p.check("to keep the dialog modal", "document.querySelector('dialog').matches(':modal')")
	p.check("to keep the focus in the dialog", focused("dialog input", ""))
}
