package cli

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func vhostCommand() Command {
	return Command{
		Name: "vhost", Args: "COMMAND", Summary: "list, create, configure, lock and delete virtual hosts",
		Commands: []Command{
			listCommand("vhosts", "list virtual hosts", false, column{"NAME", "name"}, column{"MESSAGES", "messages"},
				column{"LOCKED", "locked_at"}, column{"DESCRIPTION", "description"}),
			showCommand("virtual host", "VHOST", column{"Virtual host", "name"}, column{"Description", "description"}, column{"Tags", "tags"},
				column{"Default queue type", "default_queue_type"}, column{"Tracing", "tracing"},
				column{"Job headers", "job_headers"}, column{"Locked", "locked"},
				column{"Locked since", "locked_at"}, column{"Messages", "messages"}),
			{Name: "add", Args: "NAME [flags]", Summary: "create a virtual host and give yourself full permissions in it", Run: saveVHost},
			{Name: "set", Args: "VHOST [flags]", Summary: "change the settings of a virtual host", Run: saveVHost,
				Help: "Changes the settings that the flags name, and keeps the others.",
				Example: "triagemq vhost set / --default-queue-type quorum\ntriagemq vhost set shop --tracing        # to stop: --tracing=false\n" +
					"# deliver x-run-in, x-batch and the other job headers as ordinary headers\n" +
					"triagemq vhost set legacy --job-headers=false"},
			lockVHostCommand(),
			unlockVHostCommand(),
			deleteCommand("delete", "virtual host", "VHOST", " with all its queues and messages"),
			limitCommand("virtual host", "VHOST", "max-queues", api.QuotaNames...),
			quotaCommand(),
		},
	}
}

// saveVHost implements both add and set. Only add creates a virtual host.
func saveVHost(in *Invocation) error {
	cmd := in.newAPICommand()
	queueType := optionalFlag(cmd.fs, "default-queue-type", "`type` of queues that are declared without one: classic, quorum or stream")
	settings := map[string]*optionalValue{
		"description":        optionalFlag(cmd.fs, "description", "`text` that describes the virtual host"),
		"tags":               optionalFlag(cmd.fs, "tags", "comma-separated `tags`"),
		"default_queue_type": queueType,
	}
	body := map[string]any{}
	cmd.fs.BoolFunc("tracing", "copy all published and delivered messages to the exchange amq.rabbitmq.trace", setBoolField(body, "tracing"))
	cmd.fs.BoolFunc("job-headers", "act on x-run-in, x-batch and the other job headers, which is the default for a new virtual host; "+
		"--job-headers=false makes them ordinary headers", setBoolField(body, "job_headers"))
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	if err := flags.OneOf("default-queue-type", queueType.value, "classic", "quorum", "stream"); err != nil && queueType.given {
		return exit.UsageErrorf("%w", err)
	}
	if in.Command.Name == "set" && len(body) == 0 && !settings["description"].given && !settings["tags"].given && !queueType.given {
		return exit.UsageErrorf("nothing to change. Run \"%s --help\" to list the settings", in.Path)
	}
	// The request replaces all settings, so it has to repeat those that stay.
	path := api.Path("vhosts", words[0])
	var current map[string]any
	if err := cmd.Get(in.Context, path, &current); err != nil && (!isNotFound(err) || in.Command.Name != "add") {
		return nameMissing(err, doesNotExist("virtual host", words[0], ""))
	}
	for field, setting := range settings {
		if setting.given {
			body[field] = setting.value
		} else if current[field] != nil {
			body[field] = current[field]
		}
	}
	turnsJobHeadersOff := body["job_headers"] == false
	if turnsJobHeadersOff {
		if err := cmd.requireJobHeadersSetting(); err != nil {
			return err
		}
	}
	err = cmd.do(http.MethodPut, path, body, resultTexts{
		created: "Created virtual host " + words[0] + ".", done: "Updated virtual host " + words[0] + ".",
	})
	if err == nil && turnsJobHeadersOff && current["job_headers"] == true {
		in.warn("a message with x-run-in, x-run-at or x-after-batch is now delivered at once in this virtual host. " +
			"Restart programs that use the Go client, so that they notice the setting.")
	}
	return err
}

// setBoolField returns the function for a flag that sets a field of a request's body.
func setBoolField(body map[string]any, field string) func(value string) error {
	return func(value string) (err error) {
		if body[field], err = strconv.ParseBool(value); err != nil {
			return errors.New("expected true or false")
		}
		return nil
	}
}

// requireJobHeadersSetting returns an error if the node would ignore the field job_headers.
func (cmd *apiCommand) requireJobHeadersSetting() error {
	var vhosts []map[string]any
	if err := cmd.Get(cmd.in.Context, api.Path("vhosts")+"?columns=name,job_headers", &vhosts); err != nil {
		return err
	}
	if len(vhosts) > 0 && vhosts[0]["job_headers"] == nil {
		return errors.New("--job-headers=false needs a node that runs version 0.7.0 or newer")
	}
	return nil
}
