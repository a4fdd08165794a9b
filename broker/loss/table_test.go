package loss

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
)

const startMillis = 1_000_000_000_000

func at(d time.Duration) int64 { return startMillis + d.Milliseconds() }

func lost(cause fsm.LossCause, target, key string, d time.Duration) fsm.Loss {
	p := content.Properties{Has: content.HasMessageID, MessageID: "id-" + key}
	return fsm.Loss{
		Cause: cause, VHost: "/", VHostSerial: 1, Target: target, Messages: 1, AtMillis: at(d),
		RoutingKey: []byte(key), Properties: p.Append(nil),
	}
}

func only(t *testing.T, all []Series) Series {
	t.Helper()
	if len(all) != 1 {
		t.Fatalf("got the series %+v, want one", all)
	}
	return all[0]
}

func TestSeriesEndsAfterAGapAndIsForgottenLater(t *testing.T) {
	var table Table
	table.Lost(lost(fsm.LossNoQueue, "", "a", 0))
	table.Lost(lost(fsm.LossNoQueue, "", "b", Gap-time.Second))
	s := only(t, table.Series(at(Gap)))
	if s.Messages != 2 || s.RoutingKey != "b" || !s.HasOthers {
		t.Errorf("got %+v, want two messages of which the last has the key b", s)
	}
	table.Lost(lost(fsm.LossNoQueue, "", "c", 2*Gap))
	s = only(t, table.Series(at(2*Gap)))
	if s.Messages != 1 || s.HasOthers {
		t.Errorf("after a gap, got %+v, want a new series", s)
	}
	if found := table.Find(1, "id-a", at(Retention)); len(found) > 0 {
		t.Errorf("an old job is still remembered: %+v", found)
	}
	if all := table.Series(at(2*Gap + Retention)); len(all) > 0 || len(table.ledgers) > 0 {
		t.Errorf("old series are still remembered: %+v", all)
	}
}

func TestShare(t *testing.T) {
	for _, c := range []struct {
		name           string
		cause          fsm.LossCause
		losses, step   int
		interval       time.Duration
		want           float64 // 0 if it is not known
		hasNoPublished bool
	}{
		{name: "a full queue", cause: fsm.LossQueueFull, losses: 10, step: 1, interval: 2 * time.Second, want: 10.0 / 19},
		{name: "an exchange", cause: fsm.LossNoBinding, losses: 10, step: 1, interval: 2 * time.Second, want: 1},
		{name: "few losses", cause: fsm.LossQueueFull, losses: 9, step: 1, interval: 2 * time.Second},
		{name: "a burst", cause: fsm.LossQueueFull, losses: 10, step: 1, interval: time.Second},
		{name: "a counter that restarts", cause: fsm.LossQueueFull, losses: 10, step: -1, interval: 2 * time.Second},
		{name: "no counter", cause: fsm.LossQueueFull, losses: 10, interval: 2 * time.Second, hasNoPublished: true},
	} {
		var table Table
		for i := range c.losses {
			l := lost(c.cause, "x", "k", time.Duration(i)*c.interval)
			l.Published, l.HasPublished = uint64(100+i*c.step), !c.hasNoPublished
			table.Lost(l)
		}
		s := only(t, table.Series(at(time.Minute)))
		if got, _ := s.Share(); got != c.want {
			t.Errorf("%s: the share is %g, want %g", c.name, got, c.want)
		}
	}
}

func TestFloodIsBoundedAndPushesOutNothingElse(t *testing.T) {
	var table Table
	other := lost(fsm.LossNoBinding, "events", "theirs", 0)
	other.VHostSerial = 2
	table.Lost(other)
	table.Lost(lost(fsm.LossNoQueue, "", "typo", 0))
	const losses = 10 * JobsMax
	for i := range losses {
		table.Lost(lost(fsm.LossNoBinding, strconv.Itoa(i), strconv.Itoa(i), 0))
	}
	all, counted := table.Series(at(0)), int64(0)
	for _, s := range all {
		counted += s.Messages
	}
	if len(all) != TargetsMax+3 || counted != losses+2 {
		t.Errorf("%d series count %d messages, want %d and %d", len(all), counted, TargetsMax+3, losses+2)
	}
	only(t, table.Find(2, "id-theirs", at(0)))
	only(t, table.Find(1, "id-typo", at(0)))
	only(t, table.Find(1, "id-"+strconv.Itoa(losses-JobsMax), at(0)))
	for _, id := range []string{"id-theirs", "id-" + strconv.Itoa(losses-JobsMax-1), ""} {
		if found := table.Find(1, id, at(0)); len(found) > 0 {
			t.Errorf("the ID %q finds %+v, want nothing", id, found)
		}
	}

	table.Lost(lost(fsm.LossNoBinding, "later", "later", Gap))
	if s := only(t, table.Find(1, "id-later", at(Gap))); s.Target != "later" {
		t.Errorf("after the many losses have ended, a new series has the target %q, want its own", s.Target)
	}
}

func TestLongNamesAreCut(t *testing.T) {
	var table Table
	table.LostLocally(fsm.Loss{Cause: fsm.LossNoQueue, Messages: 1, RoutingKey: []byte(strings.Repeat("x", 9000))})
	if s := only(t, table.Series(0)); len(s.RoutingKey) != textBytesMax {
		t.Errorf("the routing key has %d bytes, want %d", len(s.RoutingKey), textBytesMax)
	}
}

func TestOnlyOwnLossesAreTotaled(t *testing.T) {
	var table Table
	l := lost(fsm.LossQueueFull, "q", "q", 0)
	table.Lost(l)
	table.LostLocally(l)
	l.IsOwn = true
	table.Lost(l)
	if got := table.OwnTotals()[fsm.LossQueueFull]; got != 2 {
		t.Errorf("the total is %d, want 2", got)
	}
}

func TestMerge(t *testing.T) {
	series := func(isLocal bool, messages int64, first, last time.Duration) Series {
		return Series{IsLocal: isLocal, Messages: messages, FirstMillis: at(first), LastMillis: at(last), RoutingKey: last.String()}
	}
	whole, afterSnapshot := series(false, 50, 0, time.Minute), series(false, 5, 55*time.Second, 61*time.Second)
	local, ended := series(true, 3, 0, time.Second), series(true, 7, -time.Hour, -Gap)
	s := only(t, Merge([]Series{afterSnapshot, local, whole, ended, whole, local}))
	want := series(false, 56, 0, 61*time.Second)
	want.Passed, want.HasOthers = -1, true
	if s != want {
		t.Errorf("got %+v, want %+v", s, want)
	}
}

// A transaction that only acknowledges can be refused too.
func TestLossWithoutMessagesIsIgnored(t *testing.T) {
	var table Table
	table.Lost(fsm.Loss{Cause: fsm.LossQuota})
	if all := table.Series(0); len(all) > 0 {
		t.Errorf("got the series %+v, want none", all)
	}
}

func TestIDOfAReplyIsNotRemembered(t *testing.T) {
	var table Table
	table.Lost(lost(fsm.LossNoReplyQueue, "", "task", 0))
	only(t, table.Series(at(0)))
	if found := table.Find(1, "id-task", at(0)); len(found) > 0 {
		t.Errorf("the task counts as lost: %+v", found)
	}
}

func TestOnlyABacklogSetsTheLastRefusal(t *testing.T) {
	var table Table
	backlogged := lost(fsm.LossQueueFull, "q", "q", 0)
	backlogged.IsBacklogged = true
	table.Lost(backlogged)
	table.Lost(lost(fsm.LossQueueFull, "q", "q", time.Second))
	if got := table.LastRefusalMillis(1, "q"); got != at(0) {
		t.Errorf("the last refusal is at %d, want %d", got, at(0))
	}
}

func TestCommonestNameOutlastsRareOnes(t *testing.T) {
	var table Table
	for i := range 100 {
		table.LostLocally(lost(fsm.LossNoQueue, "", strconv.Itoa(i), 0))
		if i >= 10 && i < 20 {
			table.LostLocally(lost(fsm.LossNoQueue, "", "emials", 0))
		}
	}
	s := only(t, table.Series(at(0)))
	rare := s
	rare.Commonest = NameCount{"rare", 1}
	for want, all := range map[int64][]Series{10: {rare, s}, 20: {s, s}} {
		if got := only(t, Merge(all)).Commonest; got != (NameCount{"emials", want}) {
			t.Errorf("the commonest name is %+v, want emials with %d messages", got, want)
		}
	}
}

func TestMessagesWithoutAnIDPushOutNoRememberedJob(t *testing.T) {
	var table Table
	table.Lost(lost(fsm.LossNoQueue, "", "a", 0))
	anonymous := lost(fsm.LossNoQueue, "", "b", 0)
	typed := content.Properties{Has: content.HasType, Type: "mail"}
	anonymous.Properties = typed.Append(nil)
	for range JobsMax {
		table.Lost(anonymous)
	}
	only(t, table.Find(1, "id-a", at(0)))
}

func TestEndedSeriesStaysWhileThereIsRoom(t *testing.T) {
	var table Table
	table.Lost(lost(fsm.LossQueueFull, "q", "q", 0))
	only(t, table.Series(at(Retention-time.Second)))
}
