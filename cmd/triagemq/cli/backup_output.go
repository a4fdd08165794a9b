package cli

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
)

// backupOutput is the destination of a backup.
type backupOutput interface {
	// store calls write once, and makes the result visible only if write returns nil. It returns
	// the name of the result.
	store(ctx context.Context, coming comingBackup, write func(io.Writer) error) (name string, err error)
	close()
}

// comingBackup is what is known of a backup before it is written.
type comingBackup struct {
	header     backup.Header
	aboutBytes int64
	encrypted  bool
}

// openBackupOutput checks the value of --to, so that a mistake does not cost the node a snapshot.
func openBackupOutput(ctx context.Context, in *Invocation, to string, replace bool) (backupOutput, error) {
	switch {
	case to == "-" && output.IsTerminal(in.Stdout):
		return nil, exit.UsageErrorf("--to -: a backup is binary data and is not written to a terminal. " +
			"Redirect standard output, or use --to FILE")
	case to == "-":
		return streamOutput{output.Data(in.Stdout)}, nil
	case backup.IsURL(to):
		return openObjectOutput(ctx, to, replace)
	}
	return openFileOutput(to, replace)
}

// streamOutput is standard output, where a failed backup lacks its trailer.
type streamOutput struct{ w io.Writer }

func (o streamOutput) store(_ context.Context, _ comingBackup, write func(io.Writer) error) (string, error) {
	return "-", write(o.w)
}

func (o streamOutput) close() {}

// fileOutput is a temporary file that is renamed once the backup is complete.
type fileOutput struct {
	file *os.File // nil after it has been renamed
	path string
}

func openFileOutput(path string, replace bool) (backupOutput, error) {
	switch info, err := os.Lstat(path); {
	case err == nil && info.IsDir():
		return nil, exit.UsageErrorf("--to %s: expected a file, but this is a directory", path)
	case err == nil && !replace:
		return nil, exit.UsageErrorf("--to %s: the file exists. Choose another name, or add --replace", path)
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".partial-*") // mode 0600
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, exit.UsageErrorf("--to %s: the directory does not exist", path)
	}
	if err != nil {
		return nil, err
	}
	return &fileOutput{file: f, path: path}, nil
}

func (o *fileOutput) store(_ context.Context, _ comingBackup, write func(io.Writer) error) (string, error) {
	if err := write(o.file); err != nil {
		return "", err
	}
	return o.path, o.commit()
}

// commit syncs the temporary file and renames it to its final path.
func (o *fileOutput) commit() error {
	if err := o.file.Sync(); err != nil {
		return err
	}
	if err := os.Rename(o.file.Name(), o.path); err != nil {
		return err
	}
	err := o.file.Close()
	o.file = nil
	dir, err2 := os.Open(filepath.Dir(o.path))
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// close removes the temporary file unless it was committed.
func (o *fileOutput) close() {
	if o.file != nil {
		o.file.Close()
		os.Remove(o.file.Name())
	}
}
