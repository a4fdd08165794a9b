package system

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

const erasureMarker = "PERSONAL-DATA-OF-THE-TENANT"

// filesWithMarker returns the files in and below dir that contain erasureMarker. A running node may
// delete files meanwhile.
func filesWithMarker(t *testing.T, dir string) (found []string) {
	t.Helper()
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		var data []byte
		if err == nil && entry.Type().IsRegular() && entry.Name() != "reserve" {
			data, err = os.ReadFile(path)
		}
		if bytes.Contains(data, []byte(erasureMarker)) {
			found = append(found, path)
		}
		if os.IsNotExist(err) {
			return nil
		}
		return err
	}))
	return found
}

func checkErased(t *testing.T, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		if found := filesWithMarker(t, n.DataDir); len(found) > 0 {
			t.Errorf("%s still has a removed message in %v", n.Name, found)
		}
	}
}

// TestEraseDeleted erases an acked message from an idle node, with each log store.
func TestEraseDeleted(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"wal", "boltdb"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			n := harness.Start(t, 1, "--log-store", store).Nodes[0]
			url, ch := "http://"+n.HTTP, channel(t, n)
			check(t, ch.Confirm(false))
			must(ch.QueueDeclare("mail", true, false, false, false, nil))(t)
			publishAndConfirm(t, ch, "mail", amqp.Publishing{Body: []byte(erasureMarker)})
			triagemq(t, 0, "", "backup", "--to", filepath.Join(t.TempDir(), "backup"), "--url", url) // takes a snapshot
			if _, found, err := ch.Get("mail", true); !found {
				t.Fatalf("cannot get the message: %v", err)
			}
			if found := filesWithMarker(t, n.DataDir); len(found) < 2 {
				t.Fatalf("the message is only in %v, want it in the log and in a snapshot", found)
			}
			triagemq(t, 4, "has not begun an erasure", "cluster", "erase-deleted", "--status", "--url", url)
			triagemq(t, 0, n.Name+": done", "cluster", "erase-deleted", "--timeout", "2m", "--url", url)
			checkErased(t, n)
			triagemq(t, 0, "erase deleted messages from the disks", "audit", "--url", url)

			aside := filepath.Join(n.DataDir, "damaged-20260101T000000.000")
			check(t, os.MkdirAll(filepath.Join(aside, "log"), 0o700))
			triagemq(t, 4, n.Name+":"+aside, "cluster", "erase-deleted", "--status", "--url", url)
		})
	}
}
