package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/s3store"
)

// openBucket parses a URL and checks the AWS variables. what names the URL in errors.
func openBucket(ctx context.Context, what, url string) (*s3store.Store, backup.Location, error) {
	location, err := backup.ParseLocation(url)
	if err != nil {
		return nil, location, exit.UsageErrorf("%s: %w", what, err)
	}
	bucket, err := s3store.Open(ctx, location.Bucket, "")
	if err != nil {
		return nil, location, exit.UsageErrorf("%w", err)
	}
	return bucket, location, nil
}

// objectOutput is an object in S3, or a folder in which the backup gets a generated name.
type objectOutput struct {
	bucket *s3store.Store
	to     backup.Location
}

const objectExists = "the object exists. Choose another name, or add --replace"

func openObjectOutput(ctx context.Context, url string, replace bool) (backupOutput, error) {
	bucket, to, err := openBucket(ctx, "--to", url)
	if err != nil {
		return nil, err
	}
	bucket.KeepExisting = !replace
	if !to.IsFolder() && hasBackupsBelow(ctx, bucket, to) {
		bucket.Close()
		return nil, exit.UsageErrorf("--to %s names one object, but there are backups below that prefix. "+
			"To add a backup to them, end the URL with a slash: --to %s", to, to.Folder())
	}
	if replace || to.IsFolder() {
		return objectOutput{bucket, to}, nil
	}
	exists, err := bucket.Exists(ctx, to.Key)
	if exists {
		err = exit.UsageErrorf("--to %s: %s", to, objectExists)
	}
	if err != nil {
		bucket.Close()
		return nil, err
	}
	return objectOutput{bucket, to}, nil
}

func (o objectOutput) store(ctx context.Context, coming comingBackup, write func(io.Writer) error) (string, error) {
	to := o.to
	name := backup.Name{
		Cluster: coming.header.Cluster, Time: coming.header.Created, Manual: true, Encrypted: coming.encrypted,
	}
	if to.IsFolder() {
		to = name.In(to)
	}
	upload, err := o.bucket.Begin(ctx, to.Key)
	if err != nil {
		return "", err
	}
	_, err = o.bucket.Send(ctx, upload, coming.aboutBytes, write)
	if err == nil {
		o.abortAbandoned(ctx, to, name)
		return to.String(), nil
	}
	_ = backup.Abandon(ctx, o.bucket, upload) // or else a later backup aborts it
	switch {
	case errors.Is(err, s3store.ErrExists):
		return "", fmt.Errorf("%s: %s", to, objectExists)
	case errors.Is(err, s3store.ErrUnconfirmed):
		return "", &exit.Error{Code: exit.Unknown, Err: err}
	}
	return "", err
}

// abortAbandoned deletes the parts that killed commands have left behind. It ignores errors,
// because the backup is complete, and credentials that can only write are enough for the command.
func (o objectOutput) abortAbandoned(ctx context.Context, written backup.Location, own backup.Name) {
	prefix := written.Key
	if o.to.IsFolder() {
		prefix = path.Dir(written.Key) + "/"
	}
	uploads, _ := o.bucket.Uploads(ctx, prefix)
	for _, u := range uploads {
		name, _ := backup.ParseName(u.Key)
		isOld := name.Manual && name.Cluster == own.Cluster && own.Time.Sub(name.Time) >= backup.ManualUploadAgeMax
		if u.Key == written.Key || isOld {
			_ = o.bucket.Abort(ctx, u)
		}
	}
}

func (o objectOutput) close() { o.bucket.Close() }
