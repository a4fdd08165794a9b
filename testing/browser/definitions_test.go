package browser_test

import (
	"fmt"
	"testing"
)

// importFile selects a file with the given content, and confirms its import.
func (p *pageDriver) importFile(content string) {
	p.t.Helper()
	p.checkFile(content)
	p.awaitText("dialog .import-plan", "")
	p.click("dialog button", "Import definitions")
}

// checkFile selects a file with the given content, and opens the dialog that checks it.
func (p *pageDriver) checkFile(content string) {
	p.t.Helper()
	p.awaitText("input[type=file]", "")
	p.must(p.Run(p.ctx, fmt.Sprintf(`(input => {
		const chosen = new DataTransfer();
		chosen.items.add(new File([%q], 'shop.json'));
		input.files = chosen.files;
	})(document.querySelector('input[type=file]'))`, content), nil))
	p.click("button", "Import…")
}

// TestDefinitions imports a broken file, a file with a misspelt key, the cluster's own export, and
// the valid part of a faulty file.
func TestDefinitions(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	p := openSignedIn(t, n)
	p.click("a", "Import definitions")
	p.checkFile("{\n\"queues\": [],\n}")
	p.awaitText("dialog .failure", "line 3, column 1")
	p.click("dialog button", "Cancel")

	p.importFile(`{"queues": [{"vhost": "/", "name": "emails", "durable": true}], "exchangs": []}`)
	p.awaitText(".report", "Imported 1 queue.")
	p.awaitText(".report .warning", `"exchangs"`)

	var exported string
	p.must(p.Run(p.ctx, "fetch(document.querySelector('a[download]').href).then(a => a.text())", &exported))
	p.importFile(exported)
	p.awaitText(".report", "Imported 1 user, 1 virtual host")
	p.awaitText(".report", ". 1 queue already existed.")

	p.importFile(`{"queues": [{"vhost": "/", "name": "emails", "durable": true}]}`)
	p.awaitText(".report", "Nothing was imported. 1 queue already existed.")

	p.checkFile(`{"queues": [{"vhost": "/", "name": "good"}, {"vhost": "nowhere", "name": "bad"}]}`)
	p.awaitText("dialog .refuse", "vhost 'nowhere' not found")
	p.awaitText("dialog .create", "1 definition would be created")
	p.awaitText("dialog button[aria-disabled=true]", "Import definitions")
	p.click("dialog label", "Import the valid definitions anyway")
	p.awaitText("dialog button[aria-disabled=false]", "Import definitions")
	p.click("dialog button", "Import definitions")
	p.awaitText(".report", "Imported 1 queue. 1 definition was refused.")
}
