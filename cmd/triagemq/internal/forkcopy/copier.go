package forkcopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/importer"
)

// Config describes a copy.
type Config struct {
	Old     *Old
	Fork    replicated.Fork // as the new cluster has recorded it
	Cluster string          // ID of the new cluster
	// Target says how to reach the new cluster. Its DryRun, Stdout and Stderr apply too.
	Target importer.Config
}

// copier holds the state of one run.
type copier struct {
	old         *Old
	fork        replicated.Fork
	cluster     string
	dryRun      bool
	api         *api.Client
	destination *importer.Destination
	batches     *kafkabatch.Decoder
	progress    *output.Progress
	departed    map[fingerprint]int32 // see skipper
	vhost       *vhost                // of the current source
	report      report
}

// vhost is a virtual host of the new cluster.
type vhost struct {
	name    string
	makers  *makers
	journal *journal
	refusal *refusal // why nothing can be copied to it, or nil
}

func (v *vhost) copiedUpTo(src *source) position {
	if v.journal == nil {
		return position{}
	}
	return v.journal.copied[src.serial]
}

// Run copies the messages and prints a report. If some are left, it returns an error with the exit
// code exit.Unhealthy.
func Run(ctx context.Context, cfg Config) error {
	destination, err := importer.OpenDestination(ctx, cfg.Target)
	if err != nil {
		return err
	}
	defer destination.Close()
	c := &copier{
		old: cfg.Old, fork: cfg.Fork, cluster: cfg.Cluster, dryRun: cfg.Target.DryRun, api: cfg.Target.Target,
		destination: destination, batches: kafkabatch.NewDecoder(batchBudgetBytes),
	}
	if at := c.old.AtFork; at != nil {
		at.count(c.old.State, c.old.Shared, -1)
		c.departed = at.messages
	}
	err = c.copyAll(ctx, cfg.Target.Stderr)
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	c.report.print(cfg.Target.Stdout, c.dryRun)
	if err != nil {
		return fmt.Errorf("%w; run the command again to continue", err)
	}
	return c.report.leftError()
}

func (c *copier) copyAll(ctx context.Context, stderr io.Writer) error {
	for _, src := range listSources(c.old.State) {
		messages, total, err := c.messagesOf(ctx, &src)
		if err == nil && total > 0 {
			c.progress = output.NewProgress(stderr)
			err = c.copySource(ctx, &src, messages, total)
			c.progress.Clear()
		}
		if err != nil {
			return fmt.Errorf("%s in the virtual host %s: %w", src.label(), src.object.VHost, err)
		}
	}
	return nil
}

// messagesOf returns the messages that have entered a source after the fork, and their number.
func (c *copier) messagesOf(ctx context.Context, src *source) (iter.Seq2[*message, error], int, error) {
	if src.partition == nil {
		messages, total := c.old.queued(src)
		return messages, total, nil
	}
	offset, err := c.forkOffset(ctx, src)
	from := src.partition.Nearest(offset).Offset
	return c.appended(ctx, src.partition, from), int(src.partition.Next - from), err
}

func (c *copier) copySource(ctx context.Context, src *source, messages iter.Seq2[*message, error], total int) error {
	if c.vhost == nil || c.vhost.name != src.object.VHost {
		c.vhost = &vhost{name: src.object.VHost, makers: &makers{}}
		err := c.openVHost(ctx)
		c.vhost.refusal, _ = errors.AsType[*refusal](err)
		if err != nil && c.vhost.refusal == nil {
			return err
		}
	}
	t := transfer{copier: c, src: src, row: c.report.add(src), bound: map[string]bool{}}
	return t.run(ctx, messages, total)
}

func (c *copier) openVHost(ctx context.Context) error {
	v := c.vhost
	err := c.api.Get(ctx, api.Path("vhosts", v.name), new(struct{}))
	if isNotFound(err) {
		return errNoVHost
	}
	if err != nil {
		return err
	}
	conn, err := c.destination.Connect(ctx, v.name)
	if errors.Is(err, amqp.ErrVhost) {
		return errNoAccess
	}
	if err != nil {
		return asRefusal(err)
	}
	if id := conn.Properties["cluster_id"]; id != c.cluster {
		return fmt.Errorf("the AMQP listener at %s does not belong to the cluster at --url", conn.RemoteAddr())
	}
	v.makers, err = c.readMakers(ctx, v.name)
	if err != nil {
		return err
	}
	v.journal = &journal{conn: conn, name: journalPrefix + c.fork.Cluster, copied: map[uint64]position{}}
	return v.journal.load()
}

func isNotFound(err error) bool {
	response, ok := errors.AsType[*api.ResponseError](err)
	return ok && response.Status == http.StatusNotFound
}
