package cli

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
)

const (
	listedBackupsMax = 1_000_000
	shownFoldersMax  = 10
)

// listedBackup is an element of the --json output of backup list.
type listedBackup struct {
	URL       string    `json:"url"`
	Time      time.Time `json:"time"` // from a plausible generated name, or else when the object was written
	SizeBytes int64     `json:"size_bytes"`
	Cluster   string    `json:"cluster,omitempty"` // only for a generated name
	Scheduled bool      `json:"scheduled"`

	key string
}

func listBackups(in *Invocation) error {
	fs := in.Flags()
	asJSON := fs.Bool("json", false, "print the list as JSON")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	bucket, prefix, err := openBucket(in.Context, "invalid URL", words[0])
	if err != nil {
		return err
	}
	defer bucket.Close()
	backups, err := findBackups(in.Context, bucket, prefix)
	if err != nil {
		return err
	}
	if !prefix.IsFolder() {
		exact, _, err := bucket.Stat(in.Context, prefix.Key)
		if err != nil {
			return err
		}
		if exact.SizeBytes > 0 { // Some servers present a folder as an empty object.
			backups = append(backups, newListedBackup(prefix, exact))
			sortBackups(backups)
		}
	}
	switch {
	case *asJSON:
		return output.PrintJSON(in.Stdout, backups)
	case len(backups) == 0:
		_, err := output.Printf(in.Stdout, "There are no backups below %s.\n", prefix.Folder().String())
		return err
	}
	t := output.NewTable("TIME", "SIZE", "URL")
	for _, b := range backups {
		t.Row(b.Time.Format(time.RFC3339), phrase.Size(b.SizeBytes), b.URL)
	}
	t.Print(in.Stdout)
	return nil
}

// findBackups returns the backups below a prefix, oldest first.
func findBackups(ctx context.Context, bucket backup.Store, prefix backup.Location) ([]listedBackup, error) {
	ctx, tooMany := context.WithCancel(ctx)
	defer tooMany()
	backups := []listedBackup{}
	err := bucket.List(ctx, prefix.Folder().Key, func(o backup.Object) {
		if !isBackupName(o.Key) {
			return
		}
		backups = append(backups, newListedBackup(prefix, o))
		if len(backups) > listedBackupsMax {
			tooMany()
		}
	})
	if len(backups) > listedBackupsMax {
		return nil, fmt.Errorf("%s has more than %d backups; give a longer prefix", prefix, listedBackupsMax)
	}
	sortBackups(backups)
	return backups, err
}

// hasBackupsBelow reports whether the key of an object is also a prefix with backups. It ignores
// errors, because credentials that may not list are enough to write or read one object.
func hasBackupsBelow(ctx context.Context, bucket backup.Store, object backup.Location) bool {
	if isBackupName(object.Key) {
		return false
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	found := false
	_ = bucket.List(ctx, object.Folder().Key, func(o backup.Object) {
		if isBackupName(o.Key) {
			found = true
			stop()
		}
	})
	return found
}

func isBackupName(key string) bool {
	extension := path.Ext(key)
	return extension == backup.Extension || extension == backup.EncryptedExtension
}

func newListedBackup(bucket backup.Location, o backup.Object) listedBackup {
	b := listedBackup{URL: bucket.WithKey(o.Key).String(), Time: o.Modified.UTC(), SizeBytes: o.SizeBytes, key: o.Key}
	if name, isGenerated := backup.ParseName(o.Key); isGenerated {
		b.Time, b.Cluster, b.Scheduled = startOf(name, o), name.Cluster, !name.Manual
	}
	return b
}

// sortBackups puts the oldest backup first.
func sortBackups(backups []listedBackup) {
	slices.SortFunc(backups, func(a, b listedBackup) int {
		// Within one second, a manual backup counts as newer, because someone waited for it.
		rank := map[bool]int{true: 0, false: 1}
		byKind := cmp.Compare(rank[a.Scheduled], rank[b.Scheduled])
		return cmp.Or(a.Time.Compare(b.Time), byKind, cmp.Compare(a.key, b.key))
	})
}

// startOf returns when a backup started. A name that is far later than its object comes from a
// wrong clock, and must not make that backup the newest from then on.
func startOf(name backup.Name, o backup.Object) time.Time {
	const skewMax = 15 * time.Minute // what S3 allows between a client and itself
	if name.Time.Sub(o.Modified) > skewMax {
		return o.Modified.UTC()
	}
	return name.Time
}

// newestBackup returns the last of a list of backups. It refuses to choose between folders, because
// the newest backup of all may be that of a test copy, or of a cluster that has restarted empty.
func newestBackup(oldestFirst []listedBackup) (listedBackup, error) {
	var choices []string
	seen := map[string]bool{}
	for _, b := range slices.Backward(oldestFirst) {
		folder := path.Dir(b.key)
		if !seen[folder] && len(choices) < shownFoldersMax {
			choices = append(choices, fmt.Sprintf("  %s (%s)", b.URL, phrase.Size(b.SizeBytes)))
		}
		seen[folder] = true
	}
	if len(seen) > 1 {
		const format = "the prefix has backups in %d folders, which may belong to different clusters. " +
			"Give one folder or one backup. These are the newest in each folder:\n%s"
		text := fmt.Sprintf(format, len(seen), strings.Join(choices, "\n"))
		return listedBackup{}, &exit.Error{Code: exit.Usage, Err: output.Lines(text)}
	}
	return oldestFirst[len(oldestFirst)-1], nil
}
