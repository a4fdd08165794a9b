package cli

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/agefile"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// Backup returns the backup command, which creates and verifies backups.
func Backup() Command {
	return Command{
		Name: "backup", Args: "--to FILE|- [flags]", Summary: "back up the running cluster, and check scheduled or stored backups",
		Help: "Backs up the whole cluster while it runs. The backup contains all queues, messages, exchanges, " +
			"bindings, users, permissions and policies, including every message that was confirmed before the " +
			"command started. The node that you contact writes a snapshot to its own disk and sends it, so the other " +
			"nodes do no extra work. If that node cannot catch up with a leader, the command fails, unless you " +
			"accept an incomplete backup with --allow-stale.\n\n" +
			"The destination is a file, standard output, or s3://BUCKET/KEY in Amazon S3 or compatible storage, " +
			"with the usual AWS_* variables. If the URL ends with a slash, the backup gets a name with the " +
			"cluster's ID and the time. A file or object appears only after the whole backup has been verified.\n\n" +
			"A backup contains message bodies, password hashes and the secrets of access keys, so encrypt it with " +
			"--recipient or protect it as you protect the cluster. Use \"triagemq restore\" to create a new " +
			"cluster from it. For backups on a schedule, see --backup-to of \"triagemq server\", and " +
			"\"triagemq backup status\".",
		Example: `triagemq backup --to /backups/$(date +%F).tmq
# encrypt to a public key from age-keygen, and store in S3
triagemq backup --to s3://backups/shop/ --recipient "$(age-keygen -y backup.key)"
# stream to another machine, at no more than 5 MB per second
triagemq backup --to - --limit-rate 5000000 | ssh vault 'cat >triagemq.tmq'
triagemq backup verify /backups/2026-12-24.tmq`,
		Run: takeBackup,
		Commands: []Command{
			backupStatusCommand(),
			{Name: "verify", Args: "FILE|- [flags]", Summary: "verify a backup", Run: verifyBackup,
				Help: "Reads the whole backup, verifies its checksums and prints which cluster it comes from. " +
					"The exit code is 4 if the backup is corrupt. " + BackupSourceHelp,
				Example: "triagemq backup verify s3://backups/shop/ --identity backup.key"},
			{Name: "list", Args: "s3://BUCKET/PREFIX [flags]", Summary: "list the backups in S3", Run: listBackups,
				Help: "Lists the objects below a prefix whose names end in .tmq or .age, oldest first. " +
					"If the URL itself names an object, that object is listed too. " +
					"The command does not contact the cluster."},
		},
		Details: "The exit code is 1 if the node cannot catch up with a leader. It is 5 if the storage did " +
			"not answer the request that completes the upload. The object is then either complete or " +
			"absent.",
	}
}

// BackupReport is the --json output of the backup commands.
type BackupReport struct {
	File       string `json:"file"`
	StateBytes int64  `json:"state_bytes"`
	Encrypted  bool   `json:"encrypted"`
	MayBeStale bool   `json:"may_be_stale,omitempty"` // see broker.Backup
	backup.Header
}

// NewBackupReport returns the report for a backup that has been read completely.
func NewBackupReport(file string, h backup.Header, stateBytes int64) BackupReport {
	return BackupReport{File: file, StateBytes: stateBytes, MayBeStale: h.MayBeStale, Header: h}
}

// Print writes the report as a table or as JSON.
func (r BackupReport) Print(w io.Writer, asJSON bool) error {
	if asJSON {
		return output.PrintJSON(w, r)
	}
	t := output.NewTable("FILE", "CLUSTER", "INDEX", "TERM", "STATE BYTES", "LEVEL", "VERSION", "NODE", "CREATED",
		"ENCRYPTED")
	t.Row(r.File, r.Cluster, r.Index, r.Term, r.StateBytes, r.FeatureLevel, r.Product, r.Node,
		r.Created.UTC().Format(time.RFC3339), map[bool]string{true: "yes", false: "no"}[r.Encrypted])
	t.Print(w)
	if r.MayBeStale {
		r.printGaps(w)
	}
	return nil
}

// printGaps says what a backup lacks that was made without a leader.
func (r BackupReport) printGaps(w io.Writer) {
	output.Println(w, "This backup may be out of date, because the node could not catch up with a leader.")
	if r.StateTime.IsZero() {
		output.Println(w, "The node runs an earlier version. After a restart, such a node has only its last snapshot.")
		return
	}
	output.Printf(w, "It lacks everything after log entry %d. It is complete up to %s.\n",
		r.Index, r.StateTime.UTC().Format(time.RFC3339))
	if r.LastLogIndex == 0 {
		output.Println(w, "The node's log has no later entries.")
		return
	}
	output.Printf(w, "The node also has the entries up to %d, but cannot tell whether they were committed. "+
		"A promotion or a recovery of the node would keep them.\n", r.LastLogIndex)
}

// minRateLimit is the lowest --limit-rate, in bytes per second. A slower client would look stuck to
// the node, which disconnects a client that accepts no data for two minutes.
const minRateLimit = 64 << 10

func takeBackup(in *Invocation) error {
	fs := in.Flags()
	client := in.ClientFlags(fs)
	to := fs.String("to", "", "`FILE` to write, s3://BUCKET/KEY, or - for standard output")
	replace := fs.Bool("replace", false, "replace the file or object if it exists, once the new backup is complete")
	limit := fs.Int64("limit-rate", 0, fmt.Sprintf("maximum transfer rate in `bytes` per second, at least %d; 0 means no limit", minRateLimit))
	allowStale := fs.Bool("allow-stale", false, "accept a backup that may lack confirmed messages, from a node without a leader")
	recipients := recipientFlag(fs)
	asJSON := fs.Bool("json", false, "print the report as JSON")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	if *limit != 0 && *limit < minRateLimit {
		return exit.UsageErrorf("--limit-rate %d: must be 0 or at least %d", *limit, minRateLimit)
	}
	encrypt, err := parseRecipients(*recipients)
	if err != nil {
		return err
	}
	if encrypt == nil && strings.HasSuffix(*to, backup.EncryptedExtension) {
		return exit.UsageErrorf("--to: the name ends in .age, but the backup would not be encrypted. " +
			"Add --recipient, or choose another name")
	}
	c, err := client.Open()
	if err != nil {
		return err
	}
	ctx, stop := in.UntilInterrupted()
	defer stop()
	out, err := openBackupOutput(ctx, in, *to, *replace)
	if err != nil {
		return explainSignal(ctx, err)
	}
	defer out.close()
	report, err := downloadBackup(ctx, c, out, encrypt, *limit, *allowStale)
	if err != nil {
		return fmt.Errorf("backup failed: %w", explainSignal(ctx, err))
	}
	if *to == "-" {
		return report.Print(in.Stderr, *asJSON)
	}
	return report.Print(in.Stdout, *asJSON)
}

// explainSignal replaces the error that Ctrl-C or SIGTERM has caused, unless the backup may have
// been stored.
func explainSignal(ctx context.Context, err error) error {
	coded, hasCode := errors.AsType[*exit.Error](err)
	if ctx.Err() == nil || hasCode && coded.Code == exit.Unknown {
		return err
	}
	return errors.New("a signal canceled the backup before it was complete")
}

// recipientFlag adds --recipient. It refuses an empty value, because an unset variable in a script
// must not turn encryption off.
func recipientFlag(fs *flag.FlagSet) *flags.List {
	var keys flags.List
	const usage = "encrypt to this age public `key` (age1...); repeat the flag for several keys"
	fs.Func("recipient", usage, func(value string) error {
		if strings.Trim(value, ", \t\r\n") == "" {
			return errors.New("expected an age public key (age1...)")
		}
		return keys.Set(value)
	})
	return &keys
}

// parseRecipients returns nil if --recipient was not given.
func parseRecipients(keys []string) (backup.Encryption, error) {
	for _, key := range keys {
		if err := flags.Recipient("recipient", key); err != nil {
			return nil, exit.UsageErrorf("%w", err)
		}
	}
	encrypt, err := agefile.ParseRecipients(keys)
	if err != nil {
		return nil, exit.UsageErrorf("--recipient: %w", err)
	}
	return encrypt, nil
}

// downloadBackup copies a backup from the node to out, and verifies it while copying.
func downloadBackup(
	ctx context.Context, c *api.Client, out backupOutput, encrypt backup.Encryption, limitBytes int64, allowStale bool,
) (report BackupReport, err error) {
	path := "/api/backup"
	if allowStale {
		path += "?allow_stale=true"
	}
	resp, err := c.Do(ctx, http.MethodGet, path, nil)
	if err != nil {
		return report, err
	}
	defer resp.Body.Close()
	report.MayBeStale = resp.Header.Get("X-Triagemq-May-Be-Stale") == "true"
	if report.MayBeStale && !allowStale { // An earlier version sends such a backup unasked.
		return report, fmt.Errorf("%s has no leader, so its backup may lack confirmed messages; "+
			"use another node, or add --allow-stale to accept an incomplete backup", c.BaseURL())
	}
	var body io.Reader = resp.Body
	if limitBytes > 0 {
		body = &rateLimitedReader{ctx: ctx, r: body, bytesPerSecond: limitBytes, start: time.Now()}
	}
	explain := func(err error) error {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil, errors.As(err, new(backup.WriteError)):
			return err
		}
		return fmt.Errorf("%s: the transfer was interrupted: %w", c.BaseURL(), err)
	}
	// The name of an object may depend on the header, so read that twice.
	var head bytes.Buffer
	preview, err := backup.NewReader(io.TeeReader(body, &head))
	if err != nil {
		return report, explain(err)
	}
	coming := comingBackup{header: preview.Header, encrypted: encrypt != nil}
	coming.aboutBytes, _ = strconv.ParseInt(resp.Header.Get("X-Triagemq-State-Bytes"), 10, 64) // or else 0
	report.Encrypted = coming.encrypted
	report.File, err = out.store(ctx, coming, func(w io.Writer) (err error) {
		report.Header, report.StateBytes, err = backup.Copy(w, io.MultiReader(&head, body), encrypt)
		return explain(err)
	})
	return report, err
}

func verifyBackup(in *Invocation) error {
	fs := in.Flags()
	identity := IdentityFlag(fs)
	asJSON := fs.Bool("json", false, "print the report as JSON")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	from, err := OpenBackupSource(in, words[0], *identity)
	if err != nil {
		return withDamageCode(err)
	}
	defer from.Close()
	h, n, err := backup.Verify(from)
	if err != nil {
		return withDamageCode(fmt.Errorf("%s: %w", from.Name, err))
	}
	report := NewBackupReport(from.Name, h, n)
	report.Encrypted = from.Encrypted
	return report.Print(in.Stdout, *asJSON)
}

func withDamageCode(err error) error {
	if errors.Is(err, backup.ErrDamaged) {
		return &exit.Error{Code: exit.Unhealthy, Err: err}
	}
	return err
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
