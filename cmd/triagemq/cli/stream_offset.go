package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/suggest"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func offsetCommand() Command {
	return Command{
		Name: "offset", Args: "COMMAND", Summary: "reset and delete the stored offsets of consumer names",
		Commands: []Command{
			{Name: "reset", Args: "STREAM CONSUMER-NAME --to POSITION [flags]", Summary: "move a consumer name to another position", Run: resetOffset,
				Help: "Sets the offset at which a consumer name continues. A running consumer finishes the messages that it has already received, " +
					"and then continues there. \"triagemq stream show\" lists the names.\n\n" + positionHelp,
				Example: "# process everything again\ntriagemq stream offset reset signups search --to first\ntriagemq stream offset reset signups search --to 2h",
				Details: partitionDetails},
			{Name: "delete", Args: "STREAM CONSUMER-NAME [flags]", Summary: "delete the stored offset of a consumer name", Run: deleteOffset,
				Help:    "Deletes a consumer name that has no consumers. A consumer that uses the name later starts where it asks to.",
				Example: "triagemq stream offset delete signups search",
				Details: "If a stream has several partitions, the command covers all of them unless you pass " +
					"--partition."},
		},
	}
}

// findOffset fetches the stored offset of a consumer name. If there is none, it returns an error,
// or nil if the name is optional.
func (cmd *streamCommand) findOffset(name string, optional bool) (*schema.StoredOffset, error) {
	var offsets []schema.StoredOffset
	if err := cmd.Get(cmd.in.Context, cmd.path("offsets")+cmd.partition.query(), &offsets); err != nil {
		return nil, err
	}
	var names []string
	for _, o := range offsets {
		names = append(names, o.Name)
	}
	switch i := slices.Index(names, name); {
	case i >= 0:
		return &offsets[i], nil
	case optional:
		return nil, nil
	}
	return nil, api.Refusal("not_found", "stream %q has no consumer name %q%s", cmd.name, name, suggest.DidYouMean(name, names))
}

// placeDescriber checks the stream and the positions, and returns a function that says where a
// consumer name is in the chosen partitions.
func (cmd *streamCommand) placeDescriber(positions ...position) (func(o *schema.StoredOffset) string, error) {
	q, err := cmd.get()
	if err != nil {
		return nil, err
	}
	chosen, err := cmd.choosePartitions(q.Stream, positions...)
	return func(o *schema.StoredOffset) string {
		if len(chosen) > 1 {
			return fmt.Sprintf("a lag of %d in %d partitions", o.Lag, len(chosen))
		}
		return fmt.Sprint("offset ", o.Offset, cmd.partition.suffix())
	}, err
}

func resetOffset(in *Invocation) error {
	cmd := in.newStreamCommand()
	var to position
	var yes bool
	cmd.fs.Var(&to, "to", "`position` of the next message to read")
	create := cmd.fs.Bool("create", false, "create the consumer name if it does not exist")
	addPartitionFlag(cmd.fs, &cmd.partition)
	addYesFlag(cmd.fs, &yes)
	words, err := cmd.open(2)
	if err != nil {
		return err
	}
	name := words[1]
	place, err := cmd.placeDescriber(to)
	if err != nil {
		return err
	}
	before, err := cmd.findOffset(name, *create)
	if err != nil {
		return err
	}
	was := ""
	if before != nil {
		was = fmt.Sprintf(" It was at %s.", place(before))
		if err := in.confirm(yes, fmt.Sprintf("This will move consumer name %s from %s to %s. Continue?", name, place(before), &to)); err != nil {
			return err
		}
	}
	fields := map[string]any{"create": *create}
	to.addTo(fields, "offset", "since")
	cmd.partition.addTo(fields)
	body, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	if err := cmd.Call(in.Context, http.MethodPut, cmd.path("offsets", name), body, nil); err != nil {
		return err
	}
	after, err := cmd.findOffset(name, false)
	if err != nil {
		return fmt.Errorf("the offset was reset, but cannot be read: %w", err)
	}
	return cmd.report(after, "Consumer name %s is now at %s, with %s to read.%s",
		name, place(after), output.Messages(int(after.Lag)), was)
}

func deleteOffset(in *Invocation) error {
	cmd := in.newStreamCommand()
	var yes bool
	addPartitionFlag(cmd.fs, &cmd.partition)
	addYesFlag(cmd.fs, &yes)
	words, err := cmd.open(2)
	if err != nil {
		return err
	}
	place, err := cmd.placeDescriber()
	if err != nil {
		return err
	}
	o, err := cmd.findOffset(words[1], false)
	if err != nil {
		return err
	}
	if err := in.confirm(yes, fmt.Sprintf("This will delete consumer name %s, which is at %s. Continue?", o.Name, place(o))); err != nil {
		return err
	}
	path := cmd.path("offsets", o.Name) + cmd.partition.query()
	if err := cmd.Call(in.Context, http.MethodDelete, path, nil, nil); err != nil {
		return err
	}
	return cmd.report(o, "Deleted consumer name %s. It was at %s.", o.Name, place(o))
}
