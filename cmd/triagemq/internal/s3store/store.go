// Package s3store stores backups in Amazon S3 or a compatible server. It takes its settings from
// the environment variables that AWS's own tools use.
//
// It uploads one part at a time, and completes an upload only when the caller has verified all of
// it. A request fails if the server is silent for a minute. Every error passes through
// Store.explain, which removes secrets. The package starts no goroutines of its own. Start reading
// at Open.
package s3store

import (
	"context"
	"net/http"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/triagemq/triagemq/broker/backup"
)

// attemptsMax is how often a request is sent before it fails.
const attemptsMax = 4

// Store is one bucket. It implements backup.Store.
type Store struct {
	// KeepExisting makes Send return ErrExists instead of replacing an object, if the server
	// supports conditional writes.
	KeepExisting bool

	client      *minio.Core
	transport   *http.Transport
	credentials *credentialSource
	bucket      string
	spoolDir    string
}

// Open checks the settings in the environment, and sends no request. Requests for credentials fail
// once ctx has ended. spoolDir holds one part of an upload that is too large for memory, and is the
// system's temporary directory if it is empty.
func Open(ctx context.Context, bucket, spoolDir string) (*Store, error) {
	host, options, err := readEndpoint()
	if err != nil {
		return nil, err
	}
	s := &Store{bucket: bucket, spoolDir: spoolDir}
	if s.transport, err = newTransport(); err != nil {
		return nil, err
	}
	if s.credentials, err = newCredentialSource(ctx, options.Region); err != nil {
		return nil, err
	}
	options.Creds, options.MaxRetries = credentials.New(s.credentials), attemptsMax
	options.Transport = completionTransport{s.transport}
	if s.client, err = minio.NewCore(host, options); err != nil {
		return nil, s.explain("use the endpoint for", "", err)
	}
	// As in AWS's SDKs. Gateway endpoints and firewall rules often cover only the IPv4 names.
	s.client.SetS3EnableDualstack(isTrue("AWS_USE_DUALSTACK_ENDPOINT"))
	return s, nil
}

// OpenStore is Open for callers that do not import this package.
func OpenStore(ctx context.Context, bucket, spoolDir string) (backup.Store, error) {
	s, err := Open(ctx, bucket, spoolDir)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Close closes the connections that are not in use. They also close by themselves after a while.
func (s *Store) Close() { s.transport.CloseIdleConnections() }

// List implements backup.Store.
func (s *Store) List(ctx context.Context, prefix string, visit func(backup.Object)) error {
	options := minio.ListObjectsOptions{Prefix: prefix, Recursive: true, FetchOwner: new(false)}
	for o := range s.client.ListObjectsIter(ctx, s.bucket, options) {
		if o.Err != nil {
			return s.explain("list", prefix, o.Err)
		}
		visit(backup.Object{Key: o.Key, SizeBytes: o.Size, Modified: o.LastModified})
	}
	return ctx.Err() // The iterator ends without an error if it is canceled.
}

// Exists reports whether an object exists. It returns false if the credentials may not read it.
func (s *Store) Exists(ctx context.Context, key string) (bool, error) {
	_, exists, err := s.Stat(ctx, key)
	return exists, err
}

// Stat is like Exists, and also describes the object.
func (s *Store) Stat(ctx context.Context, key string) (o backup.Object, exists bool, err error) {
	info, err := s.client.StatObject(ctx, s.bucket, key, minio.StatObjectOptions{})
	status := minio.ToErrorResponse(err).StatusCode
	if status == http.StatusNotFound || status == http.StatusForbidden {
		return o, false, nil
	}
	if err != nil {
		return o, false, s.explain("look up", key, err)
	}
	return backup.Object{Key: key, SizeBytes: info.Size, Modified: info.LastModified}, true, nil
}

// Delete implements backup.Store.
func (s *Store) Delete(ctx context.Context, key string) error {
	return s.explain("delete", key, s.client.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{}))
}
