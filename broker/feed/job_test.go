package feed

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

var byKey = &fsm.FeedView{
	Name: "f", FeedDefinition: command.FeedDefinition{Topic: "t", Exchange: "x", RouteByKey: true},
}

// jobFor makes the job for offset 42 of partition 7.
func jobFor(headers content.Table) (command.FeedJob, error) {
	p := content.Properties{Has: content.HasHeaders | content.HasUserID, Headers: headers, UserID: "root"}
	record := &stream.Record{Offset: 42, Message: stream.Message{RoutingKey: []byte("route"), Properties: p.Append(nil)}}
	return makeJob(byKey, &fsm.FeedPartitionView{Partition: 7}, record, &loopGuard{}, false)
}

func TestJobKeepsPlainAttemptHeaders(t *testing.T) {
	p := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: content.HeaderRetriesLeft, Value: "2"}}}
	record := &stream.Record{Message: stream.Message{Properties: p.Append(nil)}}
	for _, arePlain := range []bool{false, true} {
		job, err := makeJob(byKey, &fsm.FeedPartitionView{}, record, &loopGuard{}, arePlain)
		if err != nil {
			t.Fatal(err)
		}
		got, _ := content.DecodeProperties(job.Properties)
		if _, isKept := got.Headers.Get(content.HeaderRetriesLeft); isKept != arePlain {
			t.Errorf("with plainHeaders = %t, the job has the headers %v", arePlain, got.Headers)
		}
	}
}

func TestRecordCannotSteerTheBroker(t *testing.T) {
	headers := content.Table{{Name: HeaderKey, Value: "ann"}, {Name: "tenant", Value: "acme"}}
	for _, name := range []string{
		"CC", "CC", "BCC", "x-death", "x-first-death-queue", "x-moved", "x-imported", "x-producer-id",
		"x-producer-seq", "x-sqs-sender-id", "x-delivery-count", HeaderOffset, HeaderFeed, HeaderPasses, HeaderOrigin,
	} {
		headers = append(headers, content.Field{Name: name, Value: "forged"})
	}
	job, err := jobFor(headers)
	if err != nil {
		t.Fatal(err)
	}
	got, _ := content.DecodeProperties(job.Properties)
	want := content.Properties{
		Has: content.HasHeaders | content.HasMessageID | content.HasDeliveryMode, MessageID: "t-7@42", DeliveryMode: 2,
		Headers: append(headers[:2:2], content.Table{
			{Name: HeaderFeed, Value: "f"}, {Name: HeaderTopic, Value: "t"},
			{Name: HeaderPartition, Value: int32(7)}, {Name: HeaderOffset, Value: int64(42)},
			{Name: HeaderPasses, Value: int32(1)},
		}...),
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("properties = %+v, want %+v", got, want)
	}
}

func TestKeyOfARecord(t *testing.T) {
	for want, headers := range map[string]content.Table{
		"key":   {{Name: fsm.HeaderGroup, Value: "group"}, {Name: HeaderKey, Value: []byte("key")}},
		"group": {{Name: fsm.HeaderGroup, Value: "group"}},
		"route": nil,
	} {
		job, _ := jobFor(headers)
		if string(job.RoutingKey) != want {
			t.Errorf("routing key = %q, want %q", job.RoutingKey, want)
		}
		p, _ := content.DecodeProperties(job.Properties)
		if key, _ := p.Headers.Get(HeaderKey); fmt.Sprintf("%s", key) != want {
			t.Errorf("%s = %q, want %q", HeaderKey, key, want)
		}
	}
}

func TestRecordsThatCannotBecomeJobs(t *testing.T) {
	var full content.Table
	for i := range content.EntriesMax {
		full = append(full, content.Field{Name: fmt.Sprint(i)})
	}
	for name, headers := range map[string]content.Table{
		"long key": {{Name: HeaderKey, Value: strings.Repeat("k", 256)}}, "many headers": full,
	} {
		if _, err := jobFor(headers); err == nil {
			t.Errorf("%s: makeJob succeeded", name)
		}
	}
}

func TestMessageIDOfALongTopic(t *testing.T) {
	id := MessageID(strings.Repeat("t", 255), 3, 1000)
	if want := strings.Repeat("t", 248) + "-3@1000"; id != want {
		t.Errorf("ID = %q, want %q", id, want)
	}
}
