package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/login"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
)

// Config describes an import.
type Config struct {
	Source     *Source
	Target     *api.Client // the target's management API
	TargetURLs []string    // the target's AMQP URLs

	// KeepURLLogin makes AMQP connections use the login in TargetURLs instead of that of Target.
	KeepURLLogin bool
	// Token, if set, replaces any other login to the target over AMQP.
	Token login.Source

	VHost        string // empty for the one in the source's URL, or else for all
	MessagesOnly bool   // do not import definitions
	Force        bool   // also move messages that are at a delivery limit or would expire sooner
	DryRun       bool   // only print what would be moved

	Stdout, Stderr io.Writer
}

// Run carries out an import and prints a summary. If messages stay on the source, it lists them and
// returns an error with the exit code exit.Unhealthy. When ctx ends, Run tries to finish the
// current batch before it returns.
func Run(ctx context.Context, cfg Config) error {
	if err := cfg.Source.Connect(ctx, cfg.Stderr); err != nil {
		return err
	}
	imp := &importer{
		stdout:       cfg.Stdout,
		stderr:       cfg.Stderr,
		src:          cfg.Source,
		targetAPI:    cfg.Target,
		targetURLs:   cfg.TargetURLs,
		amqpLogin:    cfg.KeepURLLogin,
		token:        cfg.Token,
		vhost:        cmp.Or(cfg.VHost, cfg.Source.vhost),
		messagesOnly: cfg.MessagesOnly,
		force:        cfg.Force,
		journals:     map[queueKey]bool{},
		reasons:      map[queueKey]string{},
		streams:      map[queueKey]*streamRecord{},
		progress:     output.NewProgress(cfg.Stderr),
	}
	if err := imp.readTarget(ctx); err != nil {
		return err
	}
	if cfg.DryRun {
		return imp.dryRun(ctx)
	}
	return imp.run(ctx)
}

// importer holds the state of one run of the import.
type importer struct {
	stdout, stderr io.Writer

	src        *Source
	targetAPI  *api.Client
	targetURLs []string     // AMQP URLs of the target
	token      login.Source // see Config.Token
	login      struct {
		Name string
		Tags []string
	}
	amqpLogin    bool   // use the login in targetURLs instead of that of targetAPI
	publisher    string // the user of the AMQP connection to the target
	vhost        string // empty for all virtual hosts
	messagesOnly bool
	force        bool

	// The connections are to the virtual host of the current queue.
	sourceConn, targetConn *connection
	journals               map[queueKey]bool // the journal queues that may exist in the target
	// reasons records, for each queue, why ready messages were left on the source.
	reasons map[queueKey]string
	streams map[queueKey]*streamRecord // the records that this run has read or written

	remaining   int // ready messages in the queues after the current one
	moved       int
	fromStreams int // moved messages that a stream of the source still has
	skipped     int // messages that an interrupted attempt had already copied
	lostUserID  int // moved messages whose user_id this login may not set
	deadLetters int // moved messages that are dead letters
	progress    *output.Progress
}

// readTarget fetches from the target the login's tags and the names of the journal queues, in which
// earlier runs recorded their progress.
func (imp *importer) readTarget(ctx context.Context) error {
	var queues []queueKey
	if err := imp.targetAPI.Get(ctx, "/api/queues?disable_stats=true&columns=vhost,name", &queues); err != nil {
		return err
	}
	for _, q := range queues {
		if IsJournal(q.Name) {
			imp.journals[q] = true
		}
	}
	return imp.targetAPI.Get(ctx, "/api/whoami", &imp.login)
}

func (imp *importer) run(ctx context.Context) error {
	queues, err := imp.src.queues(ctx, imp.vhost)
	if err != nil {
		return err
	}
	if err := imp.warnOfLimitations(ctx, queues); err != nil {
		return err
	}
	var errs []error
	if !imp.messagesOnly {
		if err := imp.importDefinitions(ctx); err != nil {
			var respErr *api.ResponseError
			if !errors.As(err, &respErr) {
				return err
			}
			// Continue, because the target has imported the other definitions.
			errs = append(errs, fmt.Errorf("some definitions were not imported: %w", err))
		}
	}
	errs = append(errs, imp.moveQueues(ctx, slices.DeleteFunc(queues, func(q sourceQueue) bool { return q.skipReason() != "" }))...)
	imp.printSummary()
	if ctx.Err() != nil {
		return errors.Join(append(errs, errors.New("interrupted: run the same command again to continue"))...)
	}
	left := imp.reportLeftovers(ctx)
	if len(errs) > 0 && left != nil {
		left = errors.New(left.Error()) // drop its exit code, so that the failures decide it
	}
	return errors.Join(append(errs, left)...)
}

func (imp *importer) moveQueues(ctx context.Context, queues []sourceQueue) (errs []error) {
	defer imp.disconnect()
	for i := range queues {
		if queues[i].isStream() {
			queues[i].Ready = 0 // the count includes the messages that earlier runs have copied
		}
		imp.remaining += queues[i].Ready
	}
	// Remember unreachable virtual hosts, to avoid repeating the retries for each of their queues.
	unreachable := map[string]bool{}
	for _, q := range queues {
		imp.remaining -= q.Ready
		if ctx.Err() != nil || unreachable[q.VHost] {
			imp.reasons[q.queueKey] = "the import failed before it reached this queue"
			continue
		}
		err := imp.retry(ctx, func() error {
			err := imp.connectSource(ctx, q.VHost)
			if err == nil && q.isStream() {
				err = imp.copyStream(ctx, &q)
			} else if err == nil {
				err = imp.moveQueue(ctx, &q)
			}
			if err != nil && !isPermanent(err) {
				imp.disconnect()
			}
			return err
		})
		if err != nil {
			errs = append(errs, fmt.Errorf("queue %s: %w", output.OneLine(q.Name, 255), err))
			imp.reasons[q.queueKey] = err.Error()
			unreachable[q.VHost] = errors.Is(err, errGaveUp) && !(imp.sourceConn.serves(q.VHost) && imp.targetConn.serves(q.VHost))
		}
	}
	return errs
}

// attemptsMax is how many times in a row a step may fail without moving any message.
const attemptsMax = 20

var errGaveUp = fmt.Errorf("gave up after %d attempts", attemptsMax)

// retry repeats a step until it succeeds. Every error that it returns is permanent, so that a
// failure of the target does not make an outer retry take the batch from the source again.
func (imp *importer) retry(ctx context.Context, step func() error) error {
	for failures := 0; ; {
		before := imp.moved
		err := step()
		if err == nil || isPermanent(err) {
			return err
		}
		if imp.moved > before {
			failures = 0
		}
		if failures++; failures == attemptsMax {
			return permanentError{fmt.Errorf("%w: %w", errGaveUp, err)}
		}
		if ctx.Err() == nil {
			imp.warn("Retrying after an error: %v", err)
		}
		if sleep.For(ctx, min(time.Duration(failures)*250*time.Millisecond, 5*time.Second)); ctx.Err() != nil {
			return permanentError{err}
		}
	}
}

// hasTag reports whether the user who publishes to the target is known to have a tag.
func (imp *importer) hasTag(tag string) bool {
	return imp.login.Name == imp.publisher && slices.Contains(imp.login.Tags, tag)
}

func (imp *importer) copyOptions(to *targetQueue) copyOptions {
	return copyOptions{user: imp.publisher, impersonates: imp.hasTag("impersonator"), deduplicates: to.deduplicates()}
}

func (imp *importer) countMoved(d *amqp.Delivery) {
	imp.moved++
	if d.UserId != "" && d.UserId != imp.publisher && !imp.hasTag("impersonator") {
		imp.lostUserID++
	}
	if isDeadLetter(d) {
		imp.deadLetters++
	}
}

func (imp *importer) printSummary() {
	imp.progress.Clear()
	output.Printf(imp.stdout, "Moved %s in %s.\n", output.Messages(imp.moved), output.Duration(imp.progress.Elapsed()))
	if imp.fromStreams > 0 {
		output.Printf(imp.stdout, "That includes %s from streams, which the source keeps. The queues %s* record how far the streams are copied. "+
			"Delete them after the last import.\n", output.Messages(imp.fromStreams), journalPrefix)
	}
	if imp.skipped > 0 {
		output.Printf(imp.stdout, "Skipped %s that had been copied before an interruption.\n", output.Messages(imp.skipped))
	}
	if imp.lostUserID > 0 {
		imp.warn("The user_id of %s is only in the header %s, because the user %s lacks the tag impersonator.", output.Messages(imp.lostUserID), headerImported, imp.publisher)
	}
	if imp.deadLetters > 0 && imp.login.Name == imp.publisher && !imp.hasTag("administrator") {
		imp.warn("Replay will ignore the x-death header of %s, because the user %s lacks the tag administrator.", output.Messages(imp.deadLetters), imp.publisher)
	}
}

// warn prints a line to standard error.
func (imp *importer) warn(format string, args ...any) {
	imp.progress.Clear()
	output.Printf(imp.stderr, format+"\n", args...)
}
