package cli

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// deletedQueue keeps deleted messages until their deletion can no longer be undone.
const deletedQueue = "triagemq.deleted"

// purgeQueue runs "message delete" without a filter, because the API's purge can neither be undone
// nor report how many messages it removed.
func purgeQueue(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	var yes bool
	addVHostFlag(cmd.fs, &vhost)
	addYesFlag(cmd.fs, &yes)
	forever := cmd.fs.Bool("forever", false, "delete permanently, which frees memory sooner but cannot be undone")
	dryRun := cmd.fs.Bool("dry-run", false, "show how many messages would be deleted, and change nothing")
	asJSON := cmd.fs.Bool("json", false, "print the result as JSON")
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	q, _, err := cmd.getQueue(vhost, words[0])
	if err != nil {
		return err
	}
	if q.Stream != nil {
		return notForStreams(vhost, q.Name)
	}
	*forever = *forever || q.Name == deletedQueue
	undo := "You can undo this for ten minutes."
	if *forever {
		undo = "This cannot be undone."
	}
	waiting := q.Ready + q.Delayed
	question := fmt.Sprintf("This will delete %s from queue %s. %s Continue?", output.Messages(waiting), q.Name, undo)
	if err := in.confirm(yes || *dryRun || waiting == 0, question); err != nil {
		return err
	}
	deletion := *in
	deletion.Args = slices.Concat([]string{fmt.Sprint("--yes=", yes || waiting > 0), fmt.Sprint("--forever=", *forever)}, in.Args)
	if err := deleteMessages(&deletion); err != nil || *dryRun || *asJSON {
		return err
	}
	if waiting > 0 {
		output.Println(in.Stdout, undo)
	}
	for _, place := range q.WaitingIn {
		output.Printf(in.Stdout, "The purge did not delete %s in %s.\n", output.Count(place.Messages, place.State+" job"), place.Queue)
	}
	return nil
}

func deleteQueue(in *Invocation) error {
	cmd := in.newAPICommand()
	var vhost string
	var yes bool
	addVHostFlag(cmd.fs, &vhost)
	addYesFlag(cmd.fs, &yes)
	ifEmpty := cmd.fs.Bool("if-empty", false, "fail if the queue has ready messages")
	ifUnused := cmd.fs.Bool("if-unused", false, "fail if the queue has consumers")
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	q, _, err := cmd.getQueue(vhost, words[0])
	if err != nil {
		return err
	}
	// A condition that is off is left out, because the audit log shows every parameter.
	query := url.Values{}
	if *ifEmpty {
		query.Set("if-empty", "true")
	}
	if *ifUnused {
		query.Set("if-unused", "true")
	}
	return cmd.confirmAndDelete(q, yes, query)
}

// confirmAndDelete deletes a queue or a stream. The query holds the conditions for that.
func (cmd *apiCommand) confirmAndDelete(q queueDetail, yes bool, query url.Values) (err error) {
	noun, held := "queue", q.Ready+q.Unacked+q.Delayed
	if q.Stream != nil {
		noun = "stream"
	}
	effects := "delete " + noun + " " + q.Name + " with " + output.Messages(held)
	if q.Stream != nil && q.Stream.Names > 0 {
		effects += " and " + output.Count(q.Stream.Names, "stored offset")
	}
	if q.Consumers > 0 {
		effects += ", and cancel " + output.Count(q.Consumers, "consumer")
	}
	for _, place := range q.WaitingIn[:min(len(q.WaitingIn), 3)] {
		effects += fmt.Sprintf(". It is the destination of %s in %s", output.Count(place.Messages, place.State+" job"), place.Queue)
	}
	if err := cmd.in.confirm(yes, "This will "+effects+". This cannot be undone. Continue?"); err != nil {
		return err
	}
	// The queue may have changed while the prompt waited for an answer.
	if !yes && output.IsTerminal(cmd.in.Stdin) {
		if q, _, err = cmd.getQueue(q.VHost, q.Name); err != nil {
			return err
		}
		held = q.Ready + q.Unacked + q.Delayed
	}
	return cmd.do(http.MethodDelete, api.Path("queues", q.VHost, q.Name)+"?"+query.Encode(), nil, resultTexts{
		done: fmt.Sprintf("Deleted %s %s. It held %s.", noun, q.Name, output.Messages(held)), missing: doesNotExist(noun, q.Name, q.VHost),
	})
}
