package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
)

// listedBucket is a bucket that can only be listed.
type listedBucket struct {
	backup.Store
	objects []backup.Object
}

func (b listedBucket) List(_ context.Context, _ string, visit func(backup.Object)) error {
	for _, o := range b.objects {
		visit(o)
	}
	return nil
}

func TestNewestBackup(t *testing.T) {
	noon := time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)
	object := func(named, written time.Time) backup.Object {
		name := backup.Name{Cluster: strings.Repeat("a", 32), Time: named}
		return backup.Object{Key: name.In(backup.Location{}).Key, Modified: written}
	}
	newest := object(noon, noon)
	for what, older := range map[string]backup.Object{
		"named by a wrong clock": object(noon.AddDate(50, 0, 0), noon.Add(-time.Hour)),
		"copied later":           object(noon.Add(-time.Hour), noon.Add(time.Hour)),
	} {
		bucket := listedBucket{objects: []backup.Object{newest, older}}
		backups, err := findBackups(t.Context(), bucket, backup.Location{})
		if err != nil {
			t.Fatal(err)
		}
		got, err := newestBackup(backups)
		if got.key != newest.Key {
			t.Errorf("beside a backup that was %s, the newest is %q, %v; want %q", what, got.key, err, newest.Key)
		}
	}
}
