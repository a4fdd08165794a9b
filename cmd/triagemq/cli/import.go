package cli

import (
	"flag"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/amqpconn"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/importer"
)

// ImportFrom returns the import-from command, which moves definitions and messages from another
// broker to this cluster.
func ImportFrom() Command {
	return Command{
		Name: "import-from", Args: "amqp://USER:PASSWORD@HOST [flags]", Summary: "move definitions and messages here from RabbitMQ or another TriageMQ cluster", Run: importFrom,
		Help: "Copies users, virtual hosts, exchanges, queues, bindings and policies from the management API of the source broker, then moves its messages, queue by queue. " +
			"Give the source's AMQP URL or the URL of its management API (http://USER:PASSWORD@HOST:15672), with an administrator's login. Users that exist in this cluster stay as they are.\n\n" +
			"A message is acknowledged at the source only after this cluster has stored it. You can interrupt the command and run it again from any machine: " +
			"a record in this cluster lists the messages that were copied and not yet acknowledged. " +
			"A message is published straight to its queue. The header x-imported holds its original exchange, routing key, user_id and CC header.\n\n" +
			"Streams are copied in order, and the source keeps them. A later run adds only new messages. The copies get new offsets and append times.\n\n" +
			"Delayed jobs and topics with several partitions cannot be copied, and the command lists them before it starts. " +
			"To move a virtual host between TriageMQ clusters with all of its contents, see docs/operations/several-clusters.md.\n\n" +
			"The command and its dry run list all messages that stay on the source, such as delayed or unacknowledged ones, and then exit with 4. " +
			"Stop the source's consumers and publishers before the last run, and keep the source until a run exits with 0.",
		Example: "triagemq import-from amqp://admin:secret@rabbit.example.org --dry-run\ntriagemq import-from amqp://admin:secret@rabbit.example.org\n" +
			"# move the messages of one virtual host, without definitions\ntriagemq import-from http://admin:secret@rabbit.example.org:15672 --vhost shop --messages-only",
		Details: "docs/reference/rabbitmq.md describes what changes in a message, what stays on the source, " +
			"and what an interruption can cause.",
	}
}

func importFrom(in *Invocation) error {
	fs := in.Flags()
	dialer := in.amqpFlags(fs)
	cfg := importer.Config{Stdout: in.Stdout, Stderr: in.Stderr}
	fs.StringVar(&cfg.VHost, "vhost", "", "`name` of the virtual host; by default all")
	management := fs.String("management", "", "`URL` of the source's management API; by default the source's host with port 15672, or 15671 for amqps://")
	fs.BoolVar(&cfg.MessagesOnly, "messages-only", false, "move only messages; the queues must already exist in this cluster")
	fs.BoolVar(&cfg.Force, "force", false, "also move messages that have reached the source's delivery limit, or that would expire sooner in this cluster, and skip the messages of a stream that this cluster rejects")
	fs.BoolVar(&cfg.DryRun, "dry-run", false, "show what would be moved, and change nothing")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	if cfg.Source, err = importer.ParseSource(words[0], *management); err != nil {
		return err
	}
	if err := in.openImportTarget(dialer, &cfg); err != nil {
		return err
	}
	ctx, stop := in.UntilInterrupted()
	defer stop()
	return importer.Run(ctx, cfg)
}

// ImportTargetFlags adds the flags that say how to reach the cluster that receives messages. The
// result may be called once the flags are parsed.
func (in *Invocation) ImportTargetFlags(fs *flag.FlagSet) (open func() (importer.Config, error)) {
	dialer := in.amqpFlags(fs)
	return func() (importer.Config, error) {
		cfg := importer.Config{Stdout: in.Stdout, Stderr: in.Stderr}
		err := in.openImportTarget(dialer, &cfg)
		return cfg, err
	}
}

// openImportTarget sets the fields of cfg that describe the target.
func (in *Invocation) openImportTarget(dialer *amqpconn.Dialer, cfg *importer.Config) (err error) {
	if cfg.Target, err = dialer.API.Open(); err != nil {
		return err
	}
	if cfg.TargetURLs, err = dialer.Endpoints(in.Context, cfg.Target); err != nil {
		return err
	}
	cfg.KeepURLLogin = dialer.OverridesLogin()
	if dialer.UsesToken(cfg.Target) {
		cfg.Token = cfg.Target.ConnectionToken()
	}
	return nil
}
