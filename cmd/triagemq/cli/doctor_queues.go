package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// queueHealth is a queue with the further fields that doctor reads.
type queueHealth struct {
	queueInfo
	Paused         bool
	Growth         perSecond `json:"messages_ready_details"`
	Reindexing     bool
	KeyRules       int    `json:"key_rules"`
	OperatorPolicy string `json:"operator_policy"`
}

// succeeds reports whether any job has been completed in the last few seconds.
func (q *queueHealth) succeeds() bool {
	return q.Stats.Ack.Rate+q.Stats.DeliverNoAck.Rate+q.Stats.GetNoAck.Rate > 0
}

func (d *doctorRun) checkQueues() error {
	queues, err := d.queuesToCheck()
	if err != nil {
		return fmt.Errorf("listing queues: %w", err)
	}
	for i := range queues {
		q := &queues[i]
		for _, f := range d.diagnose(q) {
			f.VHost, f.Queue = q.VHost, q.Name
			switch f.Code {
			case "":
			case codeLongJob, codeUnusedCap:
				d.notes = append(d.notes, f)
			default:
				d.findings = append(d.findings, f)
			}
		}
	}
	return d.checkConsumerSettings(queues)
}

// diagnose returns the findings for a queue or a stream. Some of them may be empty.
func (d *doctorRun) diagnose(q *queueHealth) []finding {
	if q.Stream != nil {
		return d.diagnoseStream(q)
	}
	if q.Reindexing && d.hasAlarm && d.featureLevel >= api.QuotaLevel {
		// The consumers are not the cause of this queue's backlog.
		return []finding{d.diagnosePausedReindex(q), d.diagnosePostponed(q)}
	}
	return []finding{
		d.diagnoseFailures(q), d.diagnoseBacklog(q), d.diagnosePostponed(q), d.diagnosePausedKeys(q),
		d.diagnoseUnusedSettings(q),
	}
}

// diagnoseStream reports the consumer names whose next message is the oldest one, because retention
// has overtaken them. A stream's messages are meant to stay, so lag alone is not a problem.
func (d *doctorRun) diagnoseStream(q *queueHealth) (findings []finding) {
	if q.Stream.First == 0 || q.Stream.LagMax < q.Stream.Next-q.Stream.First || q.Stream.LagMax == 0 {
		return nil
	}
	var offsets []schema.StoredOffset
	if d.lookups++; d.lookups > lookupsMax || d.Get(d.ctx, api.Path("streams", q.VHost, q.Name, "offsets"), &offsets) != nil {
		return nil // the user may lack the permission to read the stream
	}
	for _, o := range offsets {
		if o.Missed > 0 && o.Offset == q.Stream.First {
			findings = append(findings, finding{
				Code: "stream_missed", What: fmt.Sprintf("consumer name %s of stream %s has missed %s", output.OneLine(o.Name, 100), q.label(), output.Messages(int(o.Missed))),
				Means: "retention removes messages before they are processed, because the consumer is too slow or not running",
			}.withCommand("start the consumer or keep messages for longer. If the name is no longer used, delete it", d.command("stream offset delete", q.VHost, []string{q.Name, o.Name})))
		}
	}
	return findings
}

// queueListTimeout limits the request that lists all queues.
const queueListTimeout = 2 * time.Minute

// queuesToCheck returns the queues that are paused, or have a backlog, retrying jobs, keys or
// limits. It reads all queues in one streamed response, because the node would scan all of them
// again for every page.
func (d *doctorRun) queuesToCheck() (queues []queueHealth, err error) {
	const columns = "vhost,name,paused,messages_ready,messages_ready_details.rate,consumers,oldest_message_age,backlog,backlog_reason," +
		"messages_unacknowledged,messages_delayed,messages_retrying,waiting_in,last_error,message_stats.ack_details.rate," +
		"message_stats.deliver_no_ack_details.rate,message_stats.get_no_ack_details.rate,messages_limited,scheduling,key_rules,unused_settings,operator_policy,stream," +
		"messages_postponed,reindexing"
	ctx, cancel := context.WithTimeout(d.ctx, queueListTimeout)
	defer cancel()
	r, err := d.Do(ctx, http.MethodGet, api.Path("queues")+"?columns="+columns, nil)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	decoder := json.NewDecoder(r.Body)
	if _, err := decoder.Token(); err != nil { // the opening bracket
		return nil, err
	}
	for decoder.More() {
		var q queueHealth
		if err := decoder.Decode(&q); err != nil {
			return nil, err
		}
		d.queuesSeen++
		waits := q.Backlog != "" || q.Ready > 0 || q.retrying() > 0 || q.Postponed > 0
		if waits || q.Paused || q.Reindexing || q.Scheduling != nil || len(q.Unused) > 0 {
			queues = append(queues, q)
		}
	}
	_, err = decoder.Token() // the closing bracket, which a truncated response lacks
	return queues, err
}

const (
	lookupsMax     = 100 // queues whose unacked messages one run looks at
	unackedReadMax = 20  // unacked messages that it reads from each
)

// longestUnacked returns the message that has been unacked for longest, among the first few of a
// queue. It returns nil if that is unknown, for example because the user may not read the queue.
// That is no error, because the message only adds detail.
func (d *doctorRun) longestUnacked(q *queueHealth) (longest *messageInfo) {
	if d.lookups++; d.lookups > lookupsMax {
		return nil
	}
	var resp struct{ Messages []messageInfo }
	query := fmt.Sprintf("?state=unacked&truncate=0&limit=%d", unackedReadMax)
	if err := d.Get(d.ctx, api.Path("queues", q.VHost, q.Name, "messages")+query, &resp); err != nil {
		return nil
	}
	for i, m := range resp.Messages {
		if longest == nil || m.HeldSeconds > longest.HeldSeconds {
			longest = &resp.Messages[i]
		}
	}
	return longest
}
