package backup

import (
	"context"
	"io"
	"time"
)

// Store is a bucket of an object store. Every method returns soon after its context ends, and fails
// if the server stops responding. Errors contain no secrets.
type Store interface {
	// List calls visit for each object whose key starts with prefix, in any order.
	List(ctx context.Context, prefix string, visit func(Object)) error
	// Delete deletes an object. It is not an error if the object does not exist.
	Delete(ctx context.Context, key string) error

	// Begin starts an upload, which is not visible as an object until Send completes it.
	Begin(ctx context.Context, key string) (Upload, error)
	// Send uploads what write writes, which is about aboutBytes long. It completes the upload only
	// if write returns nil, and then returns the object's size. After an error, the caller should
	// abort the upload.
	Send(ctx context.Context, u Upload, aboutBytes int64, write func(io.Writer) error) (int64, error)
	// Abort deletes the parts of an upload, which can then no longer be completed. It is not an
	// error if the upload has ended.
	Abort(ctx context.Context, u Upload) error
	// Uploads lists up to 1,000 unfinished uploads whose keys start with prefix.
	Uploads(ctx context.Context, prefix string) ([]Upload, error)
}

// Object is a complete object in a Store.
type Object struct {
	Key       string
	SizeBytes int64
	Modified  time.Time
}

// Upload identifies an unfinished upload to a Store.
type Upload struct{ Key, ID string }

// abortGrace is how long an upload may take to be aborted after its context has ended.
const abortGrace = 2 * time.Second

// Abandon aborts an upload, even if ctx has ended. A server that does not respond then delays it by
// only two seconds.
func Abandon(ctx context.Context, s Store, u Upload) error {
	detached, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(abortGrace):
			cancel()
		case <-detached.Done():
		}
	})
	defer stop()
	return s.Abort(detached, u)
}
