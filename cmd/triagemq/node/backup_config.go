package node

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
)

const backupEveryDefault = 24 * time.Hour

// BackupConfig holds the settings of scheduled backups.
type BackupConfig struct {
	To         string        // --backup-to; empty for no scheduled backups
	Every      time.Duration // --backup-every
	Keep       int           // --backup-keep; 0 keeps all backups
	Recipients flags.List    // --backup-recipient; empty for no encryption

	// OpenStore and ParseRecipients are required if To is set, and have no flags. The command
	// provides them, because package clienttest imports this package, and its users should not have
	// to compile the libraries for S3 and age.
	OpenStore       func(ctx context.Context, bucket, spoolDir string) (backup.Store, error)
	ParseRecipients func(keys []string) (backup.Encryption, error)
}

func (c *BackupConfig) register(fs *flag.FlagSet) {
	fs.StringVar(&c.To, "backup-to", c.To, "`URL` under which the cluster stores scheduled backups, as "+
		"s3://BUCKET/PREFIX. The usual AWS variables provide the endpoint, region and credentials. "+
		"Set the same backup settings on all nodes")
	fs.DurationVar(&c.Every, "backup-every", c.Every, "interval between scheduled backups, in whole seconds. "+
		"Intervals are aligned to UTC, so 24h means every midnight")
	fs.IntVar(&c.Keep, "backup-keep", c.Keep, "`number` of this cluster's scheduled backups to keep; "+
		"older ones are deleted after a successful backup. 0 keeps all")
	fs.Var(&c.Recipients, "backup-recipient", "public `keys` (age1...) to which scheduled backups are encrypted, "+
		"separated by commas; if not set, backups are not encrypted")
}

func (c *BackupConfig) validate() error {
	var errs []error
	if c.To != "" {
		if _, err := backup.ParseLocation(c.To); err != nil {
			errs = append(errs, fmt.Errorf("--backup-to: %w", err))
		}
	} else if c.Every != backupEveryDefault || c.Keep != 0 || len(c.Recipients) > 0 {
		errs = append(errs, errors.New("--backup-every, --backup-keep and --backup-recipient need --backup-to"))
	}
	if c.Every < time.Second || c.Every%time.Second != 0 {
		errs = append(errs, fmt.Errorf("--backup-every %v: must be a whole number of seconds, and at least 1s", c.Every))
	}
	if c.Keep < 0 {
		errs = append(errs, fmt.Errorf("--backup-keep %d: must not be negative", c.Keep))
	}
	for _, key := range c.Recipients {
		errs = append(errs, flags.Recipient("backup-recipient", key))
	}
	return errors.Join(errs...)
}
