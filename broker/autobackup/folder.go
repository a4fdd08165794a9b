package autobackup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/backup"
)

// deletionsMax limits the backups that are deleted after one success.
const deletionsMax = 1000

// folder holds the backups of one cluster. It never touches an object or an upload whose name it
// could not have generated.
type folder struct {
	store   backup.Store
	prefix  backup.Location // with a final slash
	cluster string
}

// stored is a scheduled backup in a folder.
type stored struct {
	backup.Object
	started time.Time
}

func (f folder) key() string { return f.prefix.Key + f.cluster + "/" }

// parse returns false unless key is that of a backup of this cluster, directly in its folder.
func (f folder) parse(key string) (backup.Name, bool) {
	name, ok := backup.ParseName(key)
	return name, ok && name.Cluster == f.cluster && name.In(f.prefix).Key == key
}

// list visits the scheduled backups, except for those that are dated in the future.
func (f folder) list(ctx context.Context, now time.Time, visit func(stored)) error {
	return f.store.List(ctx, f.key(), func(o backup.Object) {
		name, ok := f.parse(o.Key)
		if ok && !name.Manual && !isFuture(name.Time, now) {
			visit(stored{o, name.Time})
		}
	})
}

// newest returns the newest scheduled backup, or the zero value if there is none.
func (f folder) newest(ctx context.Context, now time.Time) (newest broker.BackupResult, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	err = f.list(ctx, now, func(b stored) {
		if b.started.After(newest.Started) {
			url := f.prefix.WithKey(b.Key).String()
			newest = broker.BackupResult{Started: b.started, URL: url, SizeBytes: b.SizeBytes}
		}
	})
	return newest, err
}

func (f folder) begin(ctx context.Context, key string) (backup.Upload, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return f.store.Begin(ctx, key)
}

// abandon aborts an upload. If that fails, the next attempt aborts it or reports why it cannot.
func (f folder) abandon(ctx context.Context, u backup.Upload) {
	const timeout = 30 * time.Second // short, because a failure is reported only afterwards
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_ = backup.Abandon(ctx, f.store, u)
}

// abortOthers aborts all other uploads of the schedule, and the abandoned ones of the backup
// command.
func (f folder) abortOthers(ctx context.Context, own backup.Upload, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	uploads, err := f.store.Uploads(ctx, f.key())
	if err != nil {
		return err
	}
	for _, u := range uploads {
		name, ok := f.parse(u.Key)
		mayBeActive := name.Manual && now.Sub(name.Time) < backup.ManualUploadAgeMax
		if !ok || mayBeActive || u == own {
			continue
		}
		if err := f.store.Abort(ctx, u); err != nil {
			return err
		}
	}
	return nil
}

// prune deletes the oldest scheduled backups, so that keep of them remain. It deletes nothing
// unless the listing shows the backup that has just been written.
func (f folder) prune(ctx context.Context, written backup.Object, started time.Time, keep int) error {
	if keep == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var oldest []stored
	var older int
	var isListed bool
	err := f.list(ctx, started, func(b stored) {
		isListed = isListed || b.Key == written.Key && b.SizeBytes == written.SizeBytes
		if !b.started.Before(started) {
			return
		}
		older++
		oldest = append(oldest, b)
		if len(oldest) == 2*deletionsMax {
			oldest = earliest(oldest, deletionsMax)
		}
	})
	if err != nil {
		return err
	}
	if !isListed {
		return fmt.Errorf("the bucket does not list the new backup %s with %d bytes", written.Key, written.SizeBytes)
	}
	excess := max(older+1-keep, 0)
	for _, b := range earliest(oldest, min(excess, deletionsMax)) {
		if err := f.store.Delete(ctx, b.Key); err != nil {
			return err
		}
	}
	return nil
}

// earliest sorts backups by time, and returns the first count of them.
func earliest(backups []stored, count int) []stored {
	slices.SortFunc(backups, func(a, b stored) int { return a.started.Compare(b.started) })
	return backups[:count]
}
