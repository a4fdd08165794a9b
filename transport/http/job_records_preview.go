package http

import (
	"fmt"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// previewJobRecords answers the dry run of a request that can delete job records.
func (r *request) previewJobRecords(commands ...command.Command) (response, error) {
	loss, err := r.jobRecordLoss(r.vhost(), commands)
	if err != nil {
		return response{}, err
	}
	return ok(objectOf(schema.JobRecordsPreview{DryRun: true, JobRecords: jobRecordLossOf(loss)}))
}

func jobRecordLossOf(loss fsm.JobRecordLoss) schema.JobRecordLoss {
	return schema.JobRecordLoss{
		Deletes: loss != fsm.JobRecordLoss{}, Events: loss.Events, Bytes: loss.Bytes, ExcessBytes: loss.ExcessBytes,
		ShortenedFromMillis: loss.FromMillis, ShortenedToMillis: loss.ToMillis, Warning: describeJobRecordLoss(loss),
	}
}

// jobRecordLoss returns what the commands would delete, and the first of their refusals.
func (r *request) jobRecordLoss(vhost string, commands []command.Command) (loss fsm.JobRecordLoss, err error) {
	nowMillis := r.server.broker.ClusterMillis()
	var refusal broker.Refusal
	r.view(func(s *fsm.State) {
		loss, refusal.Code, refusal.Text = s.PreviewJobRecords(vhost, nowMillis, commands...)
	})
	if refusal.Code != fsm.OK {
		return loss, &refusal
	}
	return loss, nil
}

func describeJobRecordLoss(loss fsm.JobRecordLoss) string {
	var sentences []string
	if loss.ToMillis > 0 {
		sentences = append(sentences, fmt.Sprintf(
			"This change shortens the period of existing job records from up to %s to %s, and deletes the older ones.",
			exactPeriod(loss.FromMillis), exactPeriod(loss.ToMillis)))
	}
	if loss.Events > 0 {
		sentences = append(sentences, fmt.Sprintf("The oldest %s of job records (%s) will be deleted at once.",
			phrase.Size(loss.Bytes), phrase.Count(int(loss.Events), "event")))
	}
	if loss.ExcessBytes > 0 {
		sentences = append(sentences, fmt.Sprintf(
			"The job records will be %s above their size limit, so the oldest will be deleted as new ones arrive.",
			phrase.Size(loss.ExcessBytes)))
	}
	return strings.Join(sentences, " ")
}

// exactPeriod formats a period in the largest unit that needs no rounding.
func exactPeriod(millis int64) string {
	units := []struct {
		name   string
		length time.Duration
	}{{"day", 24 * time.Hour}, {"hour", time.Hour}, {"minute", time.Minute}, {"second", time.Second}}
	for _, unit := range units {
		if millis%unit.length.Milliseconds() == 0 {
			return phrase.Count(int(millis/unit.length.Milliseconds()), unit.name)
		}
	}
	return phrase.Count(int(millis), "millisecond")
}
