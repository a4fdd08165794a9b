package importer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// dryRun prints what run would move and what it would leave behind. It consumes no messages.
func (imp *importer) dryRun(ctx context.Context) error {
	if !imp.messagesOnly {
		d, err := imp.fetchDefinitions(ctx)
		if err != nil {
			return err
		}
		for _, key := range api.DefinitionKeys {
			if n := d.Count(key); n > 0 {
				output.Printf(imp.stdout, "%d %s\n", n, key)
			}
		}
		output.Println(imp.stdout)
	}
	s, err := imp.takeInventory(ctx)
	if err != nil {
		return err
	}
	t := output.NewTable("QUEUE", "VHOST", "MESSAGES", "BYTES", "UNACKED OR DELAYED", "NOTE")
	total := 0
	for _, q := range s.queues {
		if q.Ready+q.notReady() == 0 {
			continue
		}
		leftCount, why, err := imp.predictLeftovers(ctx, &q)
		if err != nil {
			return err
		}
		if leftCount > 0 {
			s.addLeftover(&q, leftCount, why)
		}
		total += q.Ready - leftCount
		t.Row(output.OneLine(q.Name, 60), output.OneLine(q.VHost, 30), q.Ready, q.Bytes, q.notReady(), imp.notes(&q))
	}
	t.Print(imp.stdout)
	left := imp.printLeftovers("These messages would stay on the source:", s.leftovers)
	if left != nil && imp.src.isTriageMQ {
		output.Println(imp.stdout, moveHint)
	}
	_, err = output.Printf(imp.stdout, "\nDry run: the import would move %s. Nothing was changed.\n", output.Messages(total))
	return errors.Join(err, left)
}

// predictLeftovers returns how many ready messages of a queue would stay on the source, and why.
func (imp *importer) predictLeftovers(ctx context.Context, q *sourceQueue) (count int, reason string, err error) {
	target, err := imp.targetQueue(ctx, q.VHost, q.Name)
	switch {
	case errors.Is(err, errNoQueue) && imp.messagesOnly:
		return q.Ready, err.Error(), nil
	case errors.Is(err, errNoQueue):
		target = targetQueue{queueSettings: q.queueSettings} // as the definitions would create it
	case err != nil:
		return 0, "", err
	}
	if q.isStream() {
		if err == nil && target.Stream == nil {
			return q.Ready, errNotAStream.Error(), nil
		}
		return 0, "", nil
	}
	record, err := imp.storedRecord(ctx, q)
	if err != nil {
		return 0, "", err
	}
	room, bytes := target.capacity()
	average := q.Bytes / max(q.Ready, 1)
	if average > 0 {
		room = min(room, bytes/average)
	}
	limit, risk := imp.src.deliveryLimit(q), target.expiryRisk(q)
	switch {
	case q.Paused:
		return q.Ready, "it is paused on the source", nil
	case q.Consumers > 0 && !q.AutoDelete && (q.ExclusiveConsumer != "" || q.hasSingleConsumer()):
		return q.Ready, "it delivers to one consumer only: stop its consumers", nil
	case record.Returns >= limit && !imp.force:
		return q.Ready, lastDeliveryReason(limit), nil
	case risk != "" && !imp.force:
		return q.Ready, risk, nil
	case room < q.Ready:
		return q.Ready - room, fullReason, nil
	case average > messageBytesMax:
		return 1, "at least one message is larger than 16 MiB", nil
	}
	return 0, "", nil
}

// storedRecord reads the record of an earlier run from the journal queue in the target, without
// consuming it. The record is empty if there is none.
func (imp *importer) storedRecord(ctx context.Context, q *sourceQueue) (r importRecord, err error) {
	name := journalName(q.Name)
	if !imp.journals[queueKey{q.VHost, name}] {
		return r, nil
	}
	var page struct{ Messages []struct{ Payload string } }
	if err := imp.targetAPI.Get(ctx, api.Path("queues", q.VHost, name, "messages")+"?truncate=1000000", &page); err != nil || len(page.Messages) == 0 {
		return r, err
	}
	// Ignore an unreadable record here. A real run reports it.
	_ = json.Unmarshal([]byte(page.Messages[0].Payload), &r)
	return r, nil
}

// notes lists the caveats for a queue that a dry run cannot check without receiving its messages.
func (imp *importer) notes(q *sourceQueue) string {
	var notes []string
	if q.isStream() {
		notes = append(notes, "a stream, which the source keeps")
	}
	if q.isStream() && !imp.src.isTriageMQ {
		notes = append(notes, "the count is an estimate")
	}
	if q.AutoDelete {
		notes = append(notes, "auto-delete, so it is read one message at a time")
	}
	if limit := imp.src.deliveryLimit(q); limit != unlimited {
		notes = append(notes, fmt.Sprintf("messages that have reached its delivery limit of %d need --force", limit))
	}
	if !imp.src.isTriageMQ && (q.Bytes > messageBytesMax || q.Bytes == 0) {
		notes = append(notes, "any message larger than 16 MiB would stay")
	}
	return strings.Join(notes, "; ")
}
