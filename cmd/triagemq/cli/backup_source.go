package cli

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/agefile"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/s3store"
)

// BackupSourceHelp is part of the help of the commands that read a backup.
const BackupSourceHelp = "In place of a file, you can give s3://BUCKET/KEY, with the usual AWS_* variables. " +
	"A prefix, such as the value of --backup-to, selects the newest backup below it. " +
	"An encrypted backup needs --identity."

// BackupSource is a backup that is open for reading, and decrypted if necessary.
type BackupSource struct {
	io.Reader
	io.Closer
	Name      string // as given, except that a prefix is replaced by the URL of the backup
	Encrypted bool
}

// IdentityFlag adds --identity to fs.
func IdentityFlag(fs *flag.FlagSet) *string {
	return fs.String("identity", "", "`FILE` with the age secret key of an encrypted backup")
}

// OpenBackupSource opens a file, standard input, an object, or the newest backup below a prefix.
// identityPath is the value of --identity.
func OpenBackupSource(in *Invocation, name, identityPath string) (_ *BackupSource, err error) {
	var identities agefile.Identities
	if identityPath != "" {
		if identities, err = agefile.ReadIdentities(identityPath); err != nil {
			return nil, exit.UsageErrorf("--identity: %w", err)
		}
	}
	var raw io.ReadCloser
	if backup.IsURL(name) {
		raw, name, err = openObject(in, name)
	} else {
		raw, err = OpenSource(in, name)
	}
	if err != nil {
		return nil, err
	}
	plain, encrypted, err := agefile.Decrypt(raw, identities)
	if err == nil && !encrypted && identityPath != "" {
		in.warn(name + " is not encrypted, so --identity was not used.")
	}
	if err == nil {
		return &BackupSource{Reader: plain, Closer: raw, Name: name, Encrypted: encrypted}, nil
	}
	raw.Close()
	if errors.Is(err, agefile.ErrNoIdentity) {
		return nil, exit.UsageErrorf("%s: %w", name, err)
	}
	return nil, fmt.Errorf("%s: %w", name, err)
}

// OpenSource opens the file at path, or standard input if path is "-".
func OpenSource(in *Invocation, path string) (io.ReadCloser, error) {
	if path == "-" {
		return io.NopCloser(in.Stdin), nil
	}
	return os.Open(path)
}

// openObject opens the object at url if there is one, and otherwise the newest backup below it.
func openObject(in *Invocation, url string) (content io.ReadCloser, name string, err error) {
	ctx := in.Context
	bucket, from, err := openBucket(ctx, "invalid URL", url)
	if err != nil {
		return nil, "", err
	}
	if !from.IsFolder() {
		content, err = bucket.Read(ctx, from.Key)
		if err == nil && hasBackupsBelow(ctx, bucket, from) {
			in.warn("reading the object " + url + ". For the newest backup below it, add a slash to the URL.")
		}
		if !errors.Is(err, s3store.ErrNotFound) {
			return content, url, err
		}
	}
	backups, err := findBackups(ctx, bucket, from)
	if err != nil {
		return nil, "", err
	}
	if len(backups) == 0 {
		return nil, "", fmt.Errorf("there is no backup at or below %s", from)
	}
	newest, err := newestBackup(backups)
	if err != nil {
		return nil, "", err
	}
	content, err = bucket.Read(ctx, newest.key)
	return content, newest.URL, err
}
