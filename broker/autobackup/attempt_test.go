package autobackup

import (
	"bytes"
	"context"
	"io"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/triagemq/triagemq/broker/backup"
)

func TestEncryptedBackupIsReadableOnlyWithItsKey(t *testing.T) {
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	cfg := hourly
	cfg.Encrypt = func(w io.Writer) (io.WriteCloser, error) { return age.Encrypt(w, key.Recipient()) }
	var stored []byte
	simulate(t, cfg, oneNode, func(w *world) {
		w.pass(time.Minute)
		w.expectObjects("000002Z.tmq.age")
		stored = w.current().objects["shop/"+clusterID+"/20000101T000002Z.tmq.age"]
	})
	for _, secret := range []string{snapshotText, clusterID} {
		if bytes.Contains(stored, []byte(secret)) {
			t.Errorf("the stored file has %q in plain text", secret)
		}
	}
	plain, err := age.Decrypt(bytes.NewReader(stored), key)
	if err != nil {
		t.Fatalf("the key does not decrypt the stored file: %v", err)
	}
	r, err := backup.NewReader(plain)
	if err != nil {
		t.Fatalf("the decrypted file has no valid header: %v", err)
	}
	state, err := io.ReadAll(r)
	if err != nil {
		t.Fatalf("the decrypted file is not a valid backup: %v", err)
	}
	if string(state) != snapshotText {
		t.Errorf("the backup has the state %q, want %q", state, snapshotText)
	}
}

func TestNodeGivesWayToABackupThatAppearsWhileItBegins(t *testing.T) {
	simulate(t, hourly, oneNode, func(w *world) {
		w.intercept(func(_ context.Context, _, request string) error {
			if request == "begin" {
				w.change(func() { w.objects["shop/"+clusterID+"/20000101T000001Z.tmq"] = nil })
			}
			return nil
		})
		w.pass(time.Minute)
		w.expectObjects("000001Z.tmq")
		w.expectUploads(0)
		w.expectLast("n1", "000001Z.tmq")
	})
}
