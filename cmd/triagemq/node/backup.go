package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/autobackup"
	"github.com/triagemq/triagemq/broker/backup"
)

// scheduledBackups is the node's part in the schedule for backups. It is zero without --backup-to.
type scheduledBackups struct {
	scheduler *autobackup.Scheduler
	ctx       context.Context // ends as soon as the node starts to shut down
	stop      context.CancelFunc
}

// prepareBackups checks the settings of the storage and the keys. It sends no request, so that a
// node starts while the storage is down.
func (n *Node) prepareBackups() (err error) {
	settings := n.cfg.Backups
	if settings.To == "" {
		return nil
	}
	if settings.OpenStore == nil || settings.ParseRecipients == nil {
		return errors.New("--backup-to: this program does not support scheduled backups")
	}
	cfg := autobackup.Config{
		Name: n.cfg.NodeID, Every: settings.Every, Keep: settings.Keep, Recipients: settings.Recipients,
		Logger: n.log.Named("backup"),
	}
	if cfg.To, err = backup.ParseLocation(settings.To); err != nil {
		return fmt.Errorf("--backup-to: %w", err)
	}
	if cfg.Encrypt, err = settings.ParseRecipients(settings.Recipients); err != nil {
		return fmt.Errorf("--backup-recipient: %w", err)
	}
	n.backups.ctx, n.backups.stop = context.WithCancel(context.Background())
	if cfg.Store, err = settings.OpenStore(n.backups.ctx, cfg.To.Bucket, n.cfg.DataDir); err != nil {
		return fmt.Errorf("--backup-to: %w", err)
	}
	n.backups.scheduler = autobackup.New(cfg, backupNode{n})
	return nil
}

func (n *Node) startBackups() {
	if n.backups.scheduler != nil {
		n.wg.Go(func() { n.backups.scheduler.Run(n.backups.ctx) })
	}
}

// stopBackups interrupts a backup in progress, which cleans up while the clients disconnect.
func (n *Node) stopBackups() {
	if n.backups.stop != nil {
		n.backups.stop()
	}
}

func (n *Node) backupStatus() *broker.BackupStatus {
	if n.backups.scheduler == nil {
		return nil
	}
	status := n.backups.scheduler.Status()
	if n.isStandby() {
		// What the node knew before a switch would be reported as failed or overdue forever.
		status.Since, status.Last, status.Failure = time.Time{}, broker.BackupResult{}, broker.BackupFailure{}
	}
	return &status
}

// backupNode implements autobackup.Node.
type backupNode struct{ n *Node }

func (b backupNode) Cluster() string        { return b.n.group.Cluster() }
func (b backupNode) ClusterTime() time.Time { return b.n.broker.ClusterTime() }

// Details leaves out the standbys that do not answer, for which the schedule would otherwise wait.
func (b backupNode) Details(ctx context.Context) []broker.NodeDetails {
	layout := b.n.broker.Layout()
	return slices.DeleteFunc(b.n.broker.Details(ctx), func(m broker.NodeDetails) bool {
		return !m.Running && layout.IsStandby(m.Node)
	})
}

// IsReady waits for the definitions, without which the first backup would be useless.
func (b backupNode) IsReady() bool {
	accepting, _ := b.n.broker.Accepting()
	return accepting && b.n.definitions.admitsClients()
}

func (b backupNode) OpenBackup(ctx context.Context) (autobackup.Source, int64, error) {
	source, err := b.n.broker.OpenBackup(ctx)
	if errors.Is(err, broker.ErrBusy) {
		return nil, 0, errors.New("the node is already writing as many backups as it allows")
	}
	if err != nil {
		return nil, 0, err
	}
	return source, source.SizeBytes, nil
}
