package browser_test

import (
	"regexp"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestAccessKeys creates and revokes a key, and checks that its secret is shown only once.
func TestAccessKeys(t *testing.T) {
	t.Parallel()
	n := harness.StartConfig(t, harness.Config{Nodes: 1, SQS: true, Args: quickStart()}).Nodes[0]
	api(t, n, "PUT", "users/mailer", fields{"password": "", "tags": ""})
	p := openSignedIn(t, n)
	p.navigate("admin/access-keys")
	p.awaitText(".empty", "There are no access keys.")
	p.click("button", "New access key…")
	p.await("document.querySelector('dialog option[value=mailer]') && document.querySelector('dialog [name=vhost]').value === '/'")
	p.must(p.Run(p.ctx, "document.querySelector('dialog [name=user]').value = 'mailer'", nil))
	p.fill("dialog input[name=description]", "mail workers")
	p.click("dialog button", "Create key")
	p.awaitText("dialog", "It cannot be shown again.")
	p.awaitFocus("dialog pre", "Access key")
	p.checkAccessibleNames("the new key")

	var shown string
	p.must(p.Run(p.ctx, "document.querySelector('dialog pre').textContent", &shown))
	key := regexp.MustCompile(`^AWS_ACCESS_KEY_ID=(\w{20})\nAWS_SECRET_ACCESS_KEY=(\w{40})$`).FindStringSubmatch(shown)
	if key == nil {
		t.Fatalf("the dialog shows %q, want a key ID and a secret", shown)
	}
	p.click("dialog button", "Done")
	p.awaitText("td", key[1])
	p.awaitText("td", "mail workers")
	p.await("!(document.body.innerHTML + JSON.stringify([localStorage, sessionStorage])).includes('" + key[2] + "')")

	p.awaitText("td", "never")
	sqs := harness.NewSQSClient(n.SQS)
	defer sqs.Close()
	sqs.Signer.KeyID, sqs.Signer.Secret = key[1], key[2]
	api(t, n, "PUT", "permissions/%2F/mailer", fields{"configure": "", "write": "", "read": ".*"})
	p.must(sqs.Call(p.ctx, "ListQueues", fields{}, nil))
	p.await("/just now| ago/.test(document.querySelector('tbody').textContent)")

	p.click("td button", "Revoke…")
	p.click("dialog button", "Revoke key")
	p.awaitText(".empty", "There are no access keys.")
	p.navigate("admin/audit")
	p.awaitText("td", key[1])
}
