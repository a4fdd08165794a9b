package autobackup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/broker/phrase"
)

// A server that accepts data very slowly must not hold a snapshot for ever. An upload may take
// stepTimeout, plus the time that its size needs at the lowest rate. Any other step may take
// stepTimeout.
const (
	stepTimeout       = 15 * time.Minute
	bytesPerSecondMin = 256 << 10
)

// attempt takes the backup that is due, unless the bucket shows that it exists.
func (s *Scheduler) attempt(ctx context.Context) error {
	bucket := folder{store: s.cfg.Store, prefix: s.cfg.To, cluster: s.node.Cluster()}
	// Look before beginning, so that a restart writes nothing to the bucket.
	if due, err := s.isDueInBucket(ctx, bucket); !due {
		return err
	}
	began := time.Now()
	name := backup.Name{
		Cluster: bucket.cluster, Time: s.node.ClusterTime().Truncate(time.Second), Encrypted: s.cfg.Encrypt != nil,
	}
	location := name.In(s.cfg.To)
	upload, err := bucket.begin(ctx, location.Key)
	if err != nil {
		return err
	}
	abortErr := bucket.abortOthers(ctx, upload, name.Time)
	due, err := s.isDueInBucket(ctx, bucket)
	var sizeBytes int64
	if due {
		sizeBytes, err = s.send(ctx, upload)
	}
	if !due || err != nil {
		bucket.abandon(ctx, upload)
		return err
	}
	result := broker.BackupResult{
		Started: name.Time, URL: location.String(), SizeBytes: sizeBytes, Duration: time.Since(began),
	}
	s.cfg.Logger.Info("scheduled backup written", "to", result.URL, "bytes", sizeBytes,
		"seconds", result.Duration.Seconds())
	pruneErr := bucket.prune(ctx, backup.Object{Key: upload.Key, SizeBytes: sizeBytes}, name.Time, s.cfg.Keep)
	s.recordSuccess(ctx, result, pruneErr, abortErr)
	return nil
}

// isDueInBucket learns the newest backup from the bucket. It returns false with any error.
func (s *Scheduler) isDueInBucket(ctx context.Context, bucket folder) (bool, error) {
	newest, err := bucket.newest(ctx, s.node.ClusterTime())
	if err != nil {
		return false, err
	}
	now := s.node.ClusterTime()
	s.learn(newest, now)
	return s.isDue(now), nil
}

func (s *Scheduler) recordSuccess(ctx context.Context, result broker.BackupResult, cleanupErrs ...error) {
	for _, err := range cleanupErrs {
		if err != nil && ctx.Err() == nil {
			result.CleanupError = err.Error()
			s.cfg.Logger.Warn("cannot delete old backups or abandoned uploads", "to", s.cfg.To, "error", err)
		}
	}
	s.update(func(status *broker.BackupStatus) { status.Last, status.Failure = result, broker.BackupFailure{} })
}

// send uploads a new backup, and completes the upload if the backup passes verification.
func (s *Scheduler) send(ctx context.Context, upload backup.Upload) (sizeBytes int64, err error) {
	opening, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	source, aboutBytes, err := s.node.OpenBackup(opening)
	if err != nil {
		return 0, err
	}
	defer source.Close()
	limit := stepTimeout + time.Duration(aboutBytes/bytesPerSecondMin)*time.Second
	sending, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	sizeBytes, err = s.cfg.Store.Send(sending, upload, aboutBytes, func(w io.Writer) error {
		return copyVerified(w, source, s.cfg.Encrypt)
	})
	if err != nil && errors.Is(sending.Err(), context.DeadlineExceeded) {
		return 0, fmt.Errorf("the upload of %s took longer than %s", phrase.Size(aboutBytes), phrase.Duration(limit))
	}
	return sizeBytes, err
}

func copyVerified(to io.Writer, from Source, encrypt backup.Encryption) error {
	in, out := io.Pipe()
	var reading sync.WaitGroup
	defer reading.Wait()
	defer in.Close()
	reading.Go(func() {
		_, err := from.WriteTo(out)
		if err != nil {
			err = fmt.Errorf("cannot read the snapshot: %v", err) // not wrapped, because it may be io.EOF
		}
		out.CloseWithError(err)
	})
	_, _, err := backup.Copy(to, in, encrypt)
	return err
}
