package amqp

import (
	"reflect"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/wire"
)

func progressHeaders(checkpoint any) content.Table {
	return content.Table{{Name: command.HeaderJobRunning, Value: true}, {Name: content.HeaderCheckpoint, Value: checkpoint}}
}

// report publishes a mandatory report in confirm mode, and returns why it was refused, or "".
func (c *streamClient) report(key string, headers content.Table) (reason string) {
	properties := content.Properties{Has: content.HasHeaders, Headers: headers}
	m := wire.BasicPublish{Exchange: []byte(command.ReportExchange), RoutingKey: []byte(key), Mandatory: true}
	c.send(wire.AppendContent(m.AppendFrame(nil, 1), 1, 131072, properties.Append(nil), nil))
	answer := c.call()
	if returned, ok := answer.(*wire.BasicReturn); ok {
		reason = returned.ReplyText
		c.payload() // its content header
		answer = c.call()
	}
	if isNack := answer.ID() == wire.IDBasicNack; isNack != (reason != "") {
		c.t.Fatalf("the report was answered with %v after the return %q", answer.ID(), reason)
	}
	return reason
}

func TestLaterDeliveriesHaveTheCheckpoint(t *testing.T) {
	for _, value := range []any{"step 1", []byte("step 1"), strings.Repeat("x", command.CheckpointBytesMax), ""} {
		c := newStreamFixture(t, testConfig()).connect()
		c.fill("jobs", "classic", 1)
		c.do("basic.get Queue=jobs")
		c.take()
		c.do("confirm.select")
		if reason := c.report("1", progressHeaders("step 0")) + c.report("1", progressHeaders(value)); reason != "" {
			t.Fatal(reason)
		}
		c.post("basic.recover-async Requeue") // It is no failure, so it adds no other header.
		c.do("basic.get Queue=jobs")
		fetched := c.take()
		c.post("basic.nack DeliveryTag=2 Requeue")
		c.consume("jobs", "worker")
		for _, m := range []streamMessage{fetched, c.take()} {
			got, found := m.headers.Get(content.HeaderCheckpoint)
			if found != (value != "") || found && !reflect.DeepEqual(got, value) {
				t.Errorf("the delivery has the checkpoint %#.20v, want %#.20v", got, value)
			}
		}
	}
}

func TestRefusedReportsSayWhy(t *testing.T) {
	c := newStreamFixture(t, testConfig()).connect()
	c.fill("jobs", "classic", 1)
	c.do("basic.get Queue=jobs")
	c.do("confirm.select")
	for _, test := range []struct {
		key     string
		headers content.Table
		want    string
	}{
		{"1", progressHeaders(strings.Repeat("x", 4097)), "has 4097 bytes, and the limit is 4096"},
		{"1", progressHeaders(int32(7)), "must be a string or a byte array"},
		{"1", progressHeaders("a").Without(command.HeaderJobRunning), "only in a progress report"},
		{"jobs", progressHeaders("a").With(headerJobID, "a"), "not by an ID"},
		{"2", progressHeaders("a"), "no unacked delivery"},
		{"1", content.Table{{Name: headerJobFailed, Value: "yes"}}, "x-job-failed, x-job-snoozed and x-job-running must be true or false"},
	} {
		if got := c.report(test.key, test.headers); !strings.Contains(got, test.want) {
			t.Errorf("the refusal is %q, want %q", got, test.want)
		}
	}
}

func TestCheckpointIsRefusedDuringAnUpgrade(t *testing.T) {
	given := parseCheckpoint(headersOfTable(progressHeaders("a")))
	for _, level := range []uint32{feature.Level5, feature.Level6} {
		got := given.check(level, &command.Reported{}, command.ReportOptions{Running: true})
		if !strings.Contains(got, "x-job-checkpoint is refused until all nodes") {
			t.Errorf("at level %d, the refusal is %q, want one that names the upgrade", level, got)
		}
	}
}

func headersOfTable(headers content.Table) []byte {
	found, _ := content.Scan((&content.Properties{Has: content.HasHeaders, Headers: headers}).Append(nil))
	return found.Headers
}

func TestLongReportIsMarkedIfItIsCut(t *testing.T) {
	whole := strings.Repeat("a\n", command.LongReportBytesMax/2)
	for body, want := range map[string]string{whole: whole, whole + "b": whole[:len(whole)-3] + "…"} {
		_, session := sendWhileBlocked(t, feature.LongReports, appendReport(nil, "7", nil, body))
		submitted := session.await(t, command.KindLongReport)
		var got command.LongReport
		if err := got.Decode(submitted.ref, submitted.payload); err != nil {
			t.Fatal(err)
		}
		if got.Text != want || got.IsCut != (body != want) {
			t.Errorf("a report of %d bytes has %d bytes and IsCut %v", len(body), len(got.Text), got.IsCut)
		}
	}
}
