package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// plan prints what run would do and what it would leave behind. It takes no messages.
func (m *migration) plan(ctx context.Context) error {
	if !m.messagesOnly {
		d, err := m.definitions(ctx)
		if err != nil {
			return err
		}
		for _, key := range definitionKeys {
			if n := d.count(key); n > 0 {
				fmt.Fprintf(m.in.Stdout, "%d %s\n", n, key)
			}
		}
		fmt.Fprintln(m.in.Stdout)
	}
	s, err := m.survey(ctx)
	if err != nil {
		return err
	}
	t := NewTable("QUEUE", "VHOST", "MESSAGES", "BYTES", "HELD OR DELAYED", "NOTE")
	total := 0
	for _, q := range s.queues {
		if q.Ready+q.notReady() == 0 {
			continue
		}
		stay, why, err := m.foresee(ctx, &q)
		if err != nil {
			return err
		}
		if stay > 0 {
			s.leave(&q, stay, why)
		}
		total += q.Ready - stay
		t.Row(oneLine(q.Name, 60), oneLine(q.VHost, 30), q.Ready, q.Bytes, q.notReady(), m.notes(&q))
	}
	t.Print(m.in.Stdout)
	left := m.printLeftovers("These messages would stay on the source:", s.left)
	_, err = fmt.Fprintf(m.in.Stdout, "\nIt would move %s. Nothing was changed.\n", messages(total))
	return errors.Join(err, left)
}

// foresee returns how many ready messages of a queue would stay on the source, and why.
func (m *migration) foresee(ctx context.Context, q *originQueue) (stay int, why string, err error) {
	target, err := m.targetQueue(ctx, q.VHost, q.Name)
	switch {
	case errors.Is(err, errNoQueue) && m.messagesOnly:
		return q.Ready, err.Error(), nil
	case errors.Is(err, errNoQueue):
		target = targetQueue{queueSettings: q.queueSettings} // as the definitions would create it
	case err != nil:
		return 0, "", err
	}
	returns, err := m.recordedReturns(ctx, q)
	if err != nil {
		return 0, "", err
	}
	room, bytes := target.room()
	average := q.Bytes / max(q.Ready, 1)
	if average > 0 {
		room = min(room, bytes/average)
	}
	limit, risk := m.from.deliveryLimit(q), target.expiryRisk(q)
	switch {
	case q.Paused:
		return q.Ready, "it is paused on the source", nil
	case q.Consumers > 0 && !q.AutoDelete && (q.ExclusiveConsumer != "" || q.hasSingleConsumer()):
		return q.Ready, "it delivers to one consumer only: stop its consumers", nil
	case returns >= limit && !m.force:
		return q.Ready, lastDeliveryReason(limit), nil
	case risk != "" && !m.force:
		return q.Ready, risk, nil
	case room < q.Ready:
		return q.Ready - room, fullReason, nil
	case average > importMessageBytesMax:
		return 1, "at least one message is larger than 16 MiB", nil
	}
	return 0, "", nil
}

// recordedReturns reads importRecord.Returns from the journal of an earlier run, without taking the
// record.
func (m *migration) recordedReturns(ctx context.Context, q *originQueue) (int, error) {
	name := journalName(q.Name)
	if !m.journals[queueKey{q.VHost, name}] {
		return 0, nil
	}
	var page struct{ Messages []struct{ Payload string } }
	if err := m.to.Get(ctx, apiPath("queues", q.VHost, name, "messages")+"?truncate=1000000", &page); err != nil || len(page.Messages) == 0 {
		return 0, err
	}
	var r importRecord
	_ = json.Unmarshal([]byte(page.Messages[0].Payload), &r) // the run reports a record that it cannot read
	return r.Returns, nil
}

// notes lists what a dry run cannot know about a queue without taking its messages.
func (m *migration) notes(q *originQueue) string {
	var notes []string
	if q.AutoDelete {
		notes = append(notes, "auto-delete, so it is read one message at a time")
	}
	if limit := m.from.deliveryLimit(q); limit != unlimited {
		notes = append(notes, fmt.Sprintf("messages that have reached its delivery limit of %d need --force", limit))
	}
	if !m.from.isTriageMQ && (q.Bytes > importMessageBytesMax || q.Bytes == 0) {
		notes = append(notes, "any message larger than 16 MiB would stay")
	}
	return strings.Join(notes, "; ")
}
