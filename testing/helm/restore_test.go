package helm

import (
	"fmt"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/triagemq/triagemq/testing/servers"
)

// TestBackupAndRestore lets one release take an encrypted backup on its schedule. The Job of
// another release restores it, and that release's three nodes then have the queue.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	prefix := "s3://" + servers.S3Bucket + "/orders"
	storage := values(t, fmt.Sprintf("s3: {endpoint: %q, region: us-east-1, secretName: s3}", servers.S3(t)))

	// The first backup starts once the definitions have been imported.
	original := newKubelet(t, render(t, image, storage, values(t, fmt.Sprintf(`
replicas: 1
backup: {to: %q, recipients: [%q]}
definitions:
  inline:
    queues: [{vhost: /, name: emails, durable: true}]
`, prefix, identity.Recipient())))).startNodes()[0]
	original.args = []string{"backup", "list", prefix}
	eventually(t, func() error {
		out, err := original.command(t).CombinedOutput()
		if !strings.Contains(string(out), ".tmq.age") {
			return fmt.Errorf("there is no encrypted backup: %v\n%s", err, out)
		}
		return nil
	})

	restoring := render(t, image, storage, "--set=restore.identitySecretName=identity,restore.from="+prefix)
	check(t, "the number of nodes during the restore", str(restoring["StatefulSet/triagemq"], "spec.replicas"), "0")
	restoring["Secret/identity"] = map[string]any{"stringData": map[string]any{"identity": identity.String()}}
	job := newKubelet(t, restoring)
	out, err := job.prepare("Job/triagemq-restore", "triagemq-restore-x").command(t).CombinedOutput()
	if err != nil {
		t.Fatalf("the Job failed: %v\n%s", err, out)
	}

	k := newKubelet(t, render(t, image, storage))
	k.claims = job.claims
	nodes := k.startNodes()
	for _, node := range nodes {
		queues := node.cli(t, "", "queue", "list")
		check(t, "whether a node has the restored queue", strings.Contains(queues, "emails"), true)
	}
}
