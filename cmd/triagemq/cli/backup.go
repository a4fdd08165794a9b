package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// Backup returns the backup command, which creates and verifies backups.
func Backup() Command {
	return Command{
		Name: "backup", Args: "--to FILE|- [flags]", Summary: "back up the running cluster, or verify a backup",
		Help: "Backs up the whole cluster while it runs. The backup contains all queues, messages, exchanges, " +
			"bindings, users, permissions and policies, including every message that was confirmed before the " +
			"command started. The node that you contact writes a snapshot to its own disk and sends it, so the other " +
			"nodes do no extra work.\n\n" +
			"The file gets its final name only after it has been verified and synced to disk. It contains message " +
			"bodies, password hashes and the secrets of access keys, so protect it as you protect the cluster. Use \"triagemq restore\" to " +
			"create a new cluster from it.",
		Example: `triagemq backup --to /backups/$(date +%F).tmq
# stream to another machine, at no more than 5 MB per second
triagemq backup --to - --limit-rate 5000000 | ssh vault 'cat >triagemq.tmq'
triagemq backup verify /backups/2026-12-24.tmq`,
		Run: takeBackup,
		Commands: []Command{{Name: "verify", Args: "FILE|- [flags]", Summary: "verify a backup", Run: verifyBackup,
			Help: "Reads the whole backup, verifies its checksums and prints which cluster it comes from. The exit code is " +
				"4 if the backup is corrupt."}},
	}
}

// BackupReport is the --json output of the backup commands.
type BackupReport struct {
	File       string `json:"file"`
	StateBytes int64  `json:"state_bytes"`
	backup.Header
}

// NewBackupReport returns the report for a backup that has been read completely.
func NewBackupReport(file string, h backup.Header, stateBytes int64) BackupReport {
	return BackupReport{file, stateBytes, h}
}

// Print writes the report as a table or as JSON.
func (r BackupReport) Print(w io.Writer, asJSON bool) error {
	if asJSON {
		return output.PrintJSON(w, r)
	}
	t := output.NewTable("FILE", "CLUSTER", "INDEX", "TERM", "STATE BYTES", "LEVEL", "VERSION", "NODE", "CREATED")
	t.Row(r.File, r.Cluster, r.Index, r.Term, r.StateBytes, r.FeatureLevel, r.Product, r.Node, r.Created.UTC().Format(time.RFC3339))
	t.Print(w)
	return nil
}

// minRateLimit is the lowest --limit-rate, in bytes per second. A slower client would look stuck to
// the node, which disconnects a client that accepts no data for two minutes.
const minRateLimit = 64 << 10

func takeBackup(in *Invocation) error {
	fs := in.Flags()
	flags := in.ClientFlags(fs)
	to := fs.String("to", "", "`FILE` to write, or - for standard output")
	replace := fs.Bool("replace", false, "replace FILE if it exists, once the new backup is complete")
	limit := fs.Int64("limit-rate", 0, fmt.Sprintf("maximum transfer rate in `bytes` per second, at least %d; 0 means no limit", minRateLimit))
	asJSON := fs.Bool("json", false, "print the report as JSON")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	if *limit != 0 && *limit < minRateLimit {
		return exit.UsageErrorf("--limit-rate %d: must be 0 or at least %d", *limit, minRateLimit)
	}
	c, err := flags.Open()
	if err != nil {
		return err
	}
	out, err := openBackupOutput(in, *to, *replace)
	if err != nil {
		return err
	}
	defer out.discard()
	ctx, stop := in.UntilInterrupted()
	defer stop()
	report, err := downloadBackup(ctx, c, out, *limit)
	if err != nil {
		return fmt.Errorf("backup failed: %w", err)
	}
	report.File = *to
	if *to == "-" {
		return report.Print(in.Stderr, *asJSON)
	}
	return report.Print(in.Stdout, *asJSON)
}

// downloadBackup copies a backup from the node to out, and verifies it while copying.
func downloadBackup(ctx context.Context, c *api.Client, out *backupOutput, limitBytes int64) (report BackupReport, err error) {
	resp, err := c.Do(ctx, http.MethodGet, "/api/backup", nil)
	if err != nil {
		return report, err
	}
	defer resp.Body.Close()
	var from io.Reader = resp.Body
	if limitBytes > 0 {
		from = &rateLimitedReader{ctx: ctx, r: from, bytesPerSecond: limitBytes, start: time.Now()}
	}
	h, n, err := backup.Verify(io.TeeReader(from, out))
	if ctx.Err() != nil {
		return report, ctx.Err()
	}
	if err != nil {
		return report, fmt.Errorf("%s: the transfer was interrupted: %w", c.BaseURL(), err)
	}
	return NewBackupReport("", h, n), out.commit()
}

func verifyBackup(in *Invocation) error {
	fs := in.Flags()
	asJSON := fs.Bool("json", false, "print the report as JSON")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	from, err := OpenSource(in, words[0])
	if err != nil {
		return err
	}
	defer from.Close()
	h, n, err := backup.Verify(from)
	if errors.Is(err, backup.ErrDamaged) {
		return &exit.Error{Code: exit.Unhealthy, Err: fmt.Errorf("%s: %w", words[0], err)}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", words[0], err)
	}
	return NewBackupReport(words[0], h, n).Print(in.Stdout, *asJSON)
}

// OpenSource opens the file at path, or standard input if path is "-".
func OpenSource(in *Invocation, path string) (io.ReadCloser, error) {
	if path == "-" {
		return io.NopCloser(in.Stdin), nil
	}
	return os.Open(path)
}

// backupOutput is the destination of a backup. It is either standard output or a temporary file
// that is renamed once the backup is complete.
type backupOutput struct {
	io.Writer
	file *os.File // nil for standard output, and after commit
	path string
}

func openBackupOutput(in *Invocation, path string, replace bool) (*backupOutput, error) {
	if path == "-" && output.IsTerminal(in.Stdout) {
		return nil, exit.UsageErrorf("--to -: a backup is binary data and is not written to a terminal. Redirect standard output, or use --to FILE")
	}
	if path == "-" {
		return &backupOutput{Writer: output.Data(in.Stdout)}, nil
	}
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
	return &backupOutput{Writer: f, file: f, path: path}, nil
}

// commit syncs the temporary file and renames it to its final path.
func (o *backupOutput) commit() error {
	if o.file == nil {
		return nil
	}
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

// discard removes the temporary file unless it was committed.
func (o *backupOutput) discard() {
	if o.file != nil {
		o.file.Close()
		os.Remove(o.file.Name())
	}
}

// rateLimitedReader limits the average rate of reads since start.
type rateLimitedReader struct {
	ctx            context.Context
	r              io.Reader
	bytesPerSecond int64
	start          time.Time
	bytesRead      int64
}

// Read implements io.Reader.
func (l *rateLimitedReader) Read(b []byte) (int, error) {
	due := l.start.Add(time.Duration(float64(l.bytesRead) / float64(l.bytesPerSecond) * float64(time.Second)))
	if wait := time.Until(due); wait > 0 {
		t := time.NewTimer(wait)
		defer t.Stop()
		select {
		case <-t.C:
		case <-l.ctx.Done():
			return 0, l.ctx.Err()
		}
	}
	n, err := l.r.Read(b[:min(len(b), minRateLimit)])
	l.bytesRead += int64(n)
	return n, err
}
