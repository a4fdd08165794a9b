package forkcopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cmd/internal/exit"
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
	// Destination has been opened with Target. The caller closes it.
	Destination *importer.Destination
}

// copier holds the state of one run.
type copier struct {
	old         *Old
	fork        replicated.Fork
	cluster     string
	dryRun      bool
	api         *api.Client
	destination *importer.Destination
	progress    *output.Progress
	vhost       *vhost // of the current source
	report      report
}

// vhost is a virtual host of the new cluster.
type vhost struct {
	name    string
	journal *journal
	refusal *refusal // why nothing can be copied to it, or nil
	// heldTopics are the topics of which a feed has made jobs that could not be copied.
	heldTopics map[string]bool
}

// earlierRecords returns what the journal says about a source.
func (v *vhost) earlierRecords(src *source) []journalRecord {
	if v.journal == nil {
		return nil
	}
	return v.journal.earlier[src.serial]
}

// Run copies the messages and prints a report. If some are left, it returns an error with the exit
// code exit.Unhealthy.
func Run(ctx context.Context, cfg Config) error {
	c := &copier{
		old: cfg.Old, fork: cfg.Fork, cluster: cfg.Cluster, dryRun: cfg.Target.DryRun, api: cfg.Target.Target,
		destination: cfg.Destination,
	}
	err := c.copyAll(ctx, cfg.Target.Stderr)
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
		messages, total := c.messagesOf(ctx, &src)
		if total == 0 {
			continue
		}
		c.progress = output.NewProgress(stderr)
		err := c.copySource(ctx, &src, messages, total)
		c.progress.Clear()
		if err != nil {
			return fmt.Errorf("%s in the virtual host %s: %w", src.label(), src.object.VHost, err)
		}
	}
	return nil
}

// messagesOf returns the messages that may have entered a source after the fork, and their number,
// which is an estimate for a stream.
func (c *copier) messagesOf(ctx context.Context, src *source) (iter.Seq2[*message, error], int) {
	if src.partition != nil {
		from := src.partition.Nearest(c.old.forkOffset(src)).Offset
		return c.appended(ctx, src.partition, from), int(src.partition.Next - from)
	}
	messages, total, hidden := c.old.queued(src)
	if hidden > 0 && !src.exclusive {
		row := c.report.add(src)
		row.wanted, row.refusal = hidden, errHidden
	}
	return messages, total
}

func (c *copier) copySource(ctx context.Context, src *source, messages iter.Seq2[*message, error], total int) error {
	if c.vhost == nil || c.vhost.name != src.object.VHost {
		c.vhost = &vhost{name: src.object.VHost, heldTopics: map[string]bool{}}
		err := c.openVHost(ctx)
		c.vhost.refusal, _ = errors.AsType[*refusal](err)
		if err != nil && c.vhost.refusal == nil {
			return err
		}
	}
	return newTransfer(c, src).run(ctx, messages, total)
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
	if conn == nil {
		return explainDialError(err)
	}
	if err != nil {
		return asRefusal(err)
	}
	if id := conn.Properties["cluster_id"]; id != c.cluster {
		return fmt.Errorf("the AMQP listener at %s does not belong to the cluster at --url", conn.RemoteAddr())
	}
	v.journal = &journal{conn: conn, name: journalPrefix + c.fork.Cluster, earlier: map[uint64][]journalRecord{}}
	return v.journal.load()
}

// explainDialError converts the error of an AMQP handshake. A refused virtual host does not keep
// the others from being copied, but a refused login ends the run.
func explainDialError(err error) error {
	e, ok := errors.AsType[*amqp.Error](err)
	switch {
	case !ok:
		return err
	case errors.Is(e, amqp.ErrVhost): // The library has not received the broker's reason.
		return errNoAccess
	case e.Code == amqp.NotAllowed:
		return &refusal{"cannot open the virtual host in the new cluster: " + e.Reason}
	case e.Code == amqp.AccessRefused:
		return &exit.Error{Code: exit.Refused, Err: err}
	}
	return err
}

func isNotFound(err error) bool {
	response, ok := errors.AsType[*api.ResponseError](err)
	return ok && response.Status == http.StatusNotFound
}
