package cli

import (
	"cmp"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file prints what the API reports about the SQS clients of a queue. In each function, sqs is
// nil for a queue without such clients, and if an older node has answered.

func addSQSSettings(t *output.Table, sqs *schema.SQS) {
	if sqs == nil {
		return
	}
	for _, s := range sqs.Settings {
		t.Row(s.Label, strings.TrimSpace(s.Text+" "+s.Warning))
	}
}

func addReceiverCount(t *output.Table, sqs *schema.SQS) {
	if sqs == nil {
		return
	}
	text := output.Count(len(sqs.Receivers)+sqs.HiddenReceivers, "client") + " in the last hour"
	if sqs.HiddenReceivers > 0 {
		text += "; you need the tag monitoring to see those of other users"
	}
	if len(sqs.UnreportedNodes) > 0 {
		text += "; no report from " + strings.Join(sqs.UnreportedNodes, ", ")
	}
	t.Row("SQS receivers", text)
}

// printReceivers prints the most recent receivers, and names the command that lists all.
func printReceivers(w io.Writer, sqs *schema.SQS, listAll string) {
	const rowsMax = 10
	if sqs == nil || len(sqs.Receivers) == 0 {
		return
	}
	receivers := slices.Clone(sqs.Receivers)
	if len(receivers) > rowsMax {
		slices.SortStableFunc(receivers, func(a, b schema.SQSReceiver) int {
			return cmp.Compare(b.LastReceiveMillis, a.LastReceiveMillis)
		})
		receivers = receivers[:rowsMax]
	}
	t := output.NewTable("SQS RECEIVER", "FROM", "NODES", "LAST RECEIVE", "RECEIVED", "DELETED", "KEY ID", "CLIENT")
	for _, r := range receivers {
		last := formatAgo(r.LastReceiveMillis)
		if r.Waiting > 0 {
			last = "waiting now"
		}
		t.Row(r.User, r.Host, strings.Join(r.Nodes, ","), last, r.Messages, r.Deleted, r.AccessKey, r.Agent)
	}
	output.Println(w)
	t.Optional("CLIENT", "KEY ID").Print(w)
	if rest := len(sqs.Receivers) - len(receivers); rest > 0 {
		output.Printf(w, "and %d more: %s\n", rest, listAll)
	}
}

// formatAgo formats a past time in Unix milliseconds, or returns "" for 0.
func formatAgo(millis int64) string {
	if millis == 0 {
		return ""
	}
	return output.Duration(max(time.Since(time.UnixMilli(millis)), 0)) + " ago"
}
