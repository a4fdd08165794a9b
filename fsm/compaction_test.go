package fsm

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/stream"
)

// compactionDriver has the compacted topic "t". The state machine never looks into a staging
// segment, so these tests stage zeros.
type compactionDriver struct{ *driver }

// newCompactionDriver appends ten records to each of three segments, which it seals a second apart.
// It compares a restored replica after every entry.
func newCompactionDriver(t *testing.T, config ...any) compactionDriver {
	d := compactionDriver{newReplicatedDriver(t, feature.Level6)}
	d.fill(3, config...)
	return d
}

func (d compactionDriver) fill(segments int, config ...any) {
	d.expectTopic(topicCreation("t", 1, append([]any{"cleanup.policy", "compact"}, config...)...), 0)
	for range segments {
		d.appendSegment()
	}
}

func (d compactionDriver) appendSegment() {
	first := d.view().Log.Next
	d.expectBatch(batchOf(0, 10), 0, int64(first))
	d.wantReply(d.change(command.CompactionSeal, first), OK)
	d.advance(1000)
}

func (d compactionDriver) view() CompactionView { return d.state.TopicCompaction("/", "t", 0)[0] }

func (d compactionDriver) target() command.CompactionTarget {
	v := d.view()
	return command.CompactionTarget{Stream: v.Log.Serial, Version: v.Version}
}

func (d compactionDriver) change(action uint8, offset uint64) *command.ChangeCompaction {
	return &command.ChangeCompaction{CompactionTarget: d.target(), Action: action, Offset: offset}
}

// stagedBytes is the size of a step that completes a segment with one index entry.
const stagedBytes = 29 + 24

func (d compactionDriver) step() *command.StepCompaction {
	return &command.StepCompaction{
		CompactionTarget: d.target(), Position: d.view().Staging.Bytes, Data: make([]byte, stagedBytes),
	}
}

// stage begins a pass over all sealed segments, and completes a staging segment at an offset.
func (d compactionDriver) stage(first uint64) {
	d.t.Helper()
	d.wantReply(d.change(command.CompactionBeginPass, d.view().Log.Next), OK)
	d.wantReply(d.change(command.CompactionBeginStaging, first), OK)
	d.wantReply(d.step(), OK)
}

// swap returns the command that replaces the segments up to next with one that has two messages.
func (d compactionDriver) swap(next uint64) *command.SwapCompaction {
	v := d.view()
	return swapOf(&v, next, 2)
}

func swapOf(v *CompactionView, next uint64, messages uint32) *command.SwapCompaction {
	return &command.SwapCompaction{
		CompactionTarget: command.CompactionTarget{Stream: v.Log.Serial, Version: v.Version},
		Next:             next, RecordsEnd: v.Staging.Bytes - 24, Bytes: v.Staging.Bytes, CRC: v.Staging.CRC, Messages: messages,
		SourcesCRC: stream.SourcesCRC(v.Log.SealedBetween(v.Staging.First, next)),
	}
}

func (d compactionDriver) completePass(hasTombstones bool) {
	d.t.Helper()
	d.wantReply(d.change(command.CompactionBeginPass, d.view().Log.Next), OK)
	complete := d.change(command.CompactionComplete, 0)
	complete.HasTombstones = hasTombstones
	d.wantReply(complete, OK)
}

// wantPlan checks what the leader would do, and what holds it.
func (d compactionDriver) wantPlan(seal bool, passEnd uint64, hold CompactionHold) {
	d.t.Helper()
	v := d.view()
	if v.SealDue != seal || v.CleanableEnd != passEnd || v.PassDue != (passEnd > 0) || v.Hold != hold {
		d.t.Fatalf("got seal %t, pass %t to %d and hold %q, want seal %t, a pass to %d and hold %q",
			v.SealDue, v.PassDue, v.CleanableEnd, v.Hold, seal, passEnd, hold)
	}
	if isDue := len(d.state.DueCompactions(0)) > 0; isDue != (seal || passEnd > 0 || v.HasStaging()) {
		d.t.Fatalf("the partition is listed as due: %t", isDue)
	}
}

func TestSwapFreesQuota(t *testing.T) {
	d := newCompactionDriver(t)
	d.wantReply(&command.PutQuota{VHost: "/", Name: command.QuotaBytes, Value: 1}, OK)
	d.expectBatch(batchOf(0, 1), TopicPolicyViolation, -1)
	before := d.view().Log
	d.stage(10)
	d.wantUsage("with a staging segment", 30)
	d.wantReply(d.swap(30), OK)
	d.wantUsage("after the swap", 12)

	v := d.view()
	got := v.Log.Sealed[1]
	if len(v.Log.Sealed) != 2 || v.Log.Sealed[0] != before.Sealed[0] || got.Generation == 0 || got.Next != 30 {
		t.Fatalf("the segments are %+v", v.Log.Sealed)
	}
	if got.FirstMillis != before.Sealed[1].FirstMillis || got.LastMillis != before.Sealed[2].LastMillis {
		t.Errorf("the new segment has the times %d to %d", got.FirstMillis, got.LastMillis)
	}
	if freed := before.Bytes - v.Log.Bytes; freed <= 0 || v.FreedBytes != uint64(freed) {
		t.Errorf("%d bytes count as freed, but the stream has shrunk by %d", v.FreedBytes, freed)
	}
	if len(before.Sealed) != 3 || before.Sealed[1].Generation != 0 {
		t.Error("the swap has changed an earlier view")
	}
}

func TestStaleAndRepeatedCompactionCommands(t *testing.T) {
	d := newCompactionDriver(t)
	applyTwice := func(c command.Command, reason string) {
		t.Helper()
		d.wantReply(c, OK)
		d.expectCode(c, PreconditionFailed, reason)
	}
	d.expectCode(d.change(command.CompactionBeginStaging, 0), PreconditionFailed, "no pass in progress")
	d.expectCode(d.change(command.CompactionBeginPass, 0), PreconditionFailed, "must not end before")
	d.expectCode(d.change(command.CompactionBeginPass, 31), PreconditionFailed, "no later segment is sealed")
	applyTwice(d.change(command.CompactionBeginPass, 20), "has moved on")
	d.expectCode(d.step(), PreconditionFailed, "is not the next one")
	d.expectCode(d.change(command.CompactionBeginStaging, 5), PreconditionFailed, "no segment left")
	d.expectCode(d.change(command.CompactionBeginStaging, 20), PreconditionFailed, "no segment left")
	d.expectCode(d.change(99, 0), PreconditionFailed, "is unknown")
	applyTwice(d.change(command.CompactionBeginStaging, 0), "has moved on")
	ofOldLeader := d.step()
	applyTwice(d.change(command.CompactionBeginStaging, 0), "has moved on")
	d.expectCode(ofOldLeader, PreconditionFailed, "has moved on")
	applyTwice(d.step(), "is not the next one")
	applyTwice(d.swap(10), "has moved on")
	d.expectCode(d.change(command.CompactionAdvance, 0), PreconditionFailed, "no segment left")
	if v := d.view(); v.PassPercent() != 50 || v.PassBytes != int64(v.Log.Sealed[1].Bytes) {
		t.Errorf("the pass is %d%% done, and has %d bytes left", v.PassPercent(), v.PassBytes)
	}
	applyTwice(d.change(command.CompactionComplete, 0), "has moved on")
	d.expectCode(d.change(command.CompactionBeginPass, 10), PreconditionFailed, "must not end before")

	d.expectBatch(batchOf(0, 1), 0, 30)
	applyTwice(d.change(command.CompactionSeal, 30), "already sealed")
	d.expectBatch(batchOf(0, 1), 0, 31)
	d.expectCode(d.change(command.CompactionSeal, 30), PreconditionFailed, "already sealed")
	d.expectCode(d.change(command.CompactionSeal, 0), PreconditionFailed, "already sealed")
}

func TestSwapMustMatchItsStaging(t *testing.T) {
	d := newCompactionDriver(t)
	d.stage(10)
	for _, c := range []struct {
		reason string
		change func(c *command.SwapCompaction)
	}{
		{"other content", func(c *command.SwapCompaction) { c.CRC++ }},
		{"other content", func(c *command.SwapCompaction) { c.Bytes += 20 }},
		{"these offsets", func(c *command.SwapCompaction) { c.Next = 25 }},
		{"these offsets", func(c *command.SwapCompaction) { c.Next = 10 }},
		{"sources have other content", func(c *command.SwapCompaction) { c.SourcesCRC++ }},
		{"more messages", func(c *command.SwapCompaction) { c.Messages = 11 }},
		{"invalid length", func(c *command.SwapCompaction) { c.RecordsEnd++ }},
		{"invalid length", func(c *command.SwapCompaction) { c.RecordsEnd += 20 }},
	} {
		swap := d.swap(20)
		c.change(swap)
		d.expectCode(swap, PreconditionFailed, c.reason)
	}
	d.wantReply(d.swap(20), OK)
}

func TestCompactionNeverOvertakesAFeed(t *testing.T) {
	d := newCompactionDriver(t)
	d.stage(0)
	d.declare("q", nil)
	scheduleDriver(d).addUser("ann", ".*", ".*")
	d.wantReply(annsFeed(func(c *command.PutFeed) { c.Name, c.FromMillis = "a", command.FeedFromNext }), OK)
	d.wantPlan(false, 30, "")
	d.wantReply(annsFeed(), OK)
	feed := d.feed()
	step := emptyStep(&feed, 0)
	step.To = 19
	d.wantReply(step, OK)
	d.wantReply(annChanges(command.FeedPause), OK)

	d.wantPlan(false, 0, CompactionHeldByFeed)
	if got := d.view().Feed; got != "f" {
		t.Errorf("the hold names the feed %q", got)
	}
	d.expectCode(d.swap(20), PreconditionFailed, "up to offset 10, because feed 'f'")
	d.wantReply(d.swap(10), OK)
	d.expectCode(d.change(command.CompactionBeginPass, 11), PreconditionFailed, "feed 'f'")
	d.wantReply(annChanges(command.FeedDelete), OK)
	d.wantPlan(false, 30, "")
}

func TestCompactionStopsAtAnOpenTransaction(t *testing.T) {
	d := compactionDriver{newDriver(t)}
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	d.fill(3)
	p := d.state.vhosts["/"].topic("t")
	for offset, want := range map[uint64]uint64{9: 0, 10: 10, 29: 20} {
		p.log.SetOpenFrom(offset, true)
		if got := d.state.cleanableLimit(p, d.state.env.NowMillis); got.end != want || got.hold != CompactionHeldByTransaction {
			t.Errorf("with a transaction from %d, the limit is %+v, want %d", offset, got, want)
		}
	}
}

func TestCompactionLags(t *testing.T) {
	d := newCompactionDriver(t, "min.compaction.lag.ms", "10000", "max.compaction.lag.ms", "60000")
	began := d.view().Log.Sealed[0].FirstMillis
	advanceTo := func(millis int64) { d.advance(began + millis - d.state.env.NowMillis) }
	d.wantPlan(false, 0, CompactionHeldByLag)
	d.expectCode(d.change(command.CompactionBeginPass, 10), PreconditionFailed, "min.compaction.lag.ms")
	advanceTo(10_500)
	d.wantPlan(false, 10, "")
	advanceTo(20_000)
	d.completePass(false)
	d.wantPlan(false, 0, "")

	d.expectBatch(batchOf(0, 1), 0, 30)
	advanceTo(79_000)
	d.wantPlan(false, 0, "") // Only a quarter is uncleaned.
	advanceTo(81_000)
	d.wantPlan(true, 0, "")
	d.wantReply(d.change(command.CompactionSeal, 30), OK)
	d.wantPlan(false, 31, "")
}

func TestDirtyRatioAndSegmentAge(t *testing.T) {
	d := newCompactionDriver(t, "min.cleanable.dirty.ratio", "0.35", "segment.ms", "5000")
	d.completePass(false)
	d.appendSegment()
	d.wantPlan(false, 0, "")
	d.expectBatch(batchOf(0, 10), 0, 40)
	d.advance(4000)
	d.wantPlan(false, 0, "")
	d.advance(1000)
	d.wantPlan(true, 0, "")
	if v := d.view(); v.UncleanedBytes != int64(v.Log.Sealed[3].Bytes+v.Log.Tail.Bytes) {
		t.Errorf("%d bytes are uncleaned", v.UncleanedBytes)
	}
	d.expectTopic(topicChange("min.cleanable.dirty.ratio", "0.25"), 0)
	d.wantPlan(true, 40, "")
	d.expectTopic(topicChange("min.cleanable.dirty.ratio", "1.5"), TopicInvalidConfig)
}

func TestNearlyFullQuotaStartsAPass(t *testing.T) {
	for _, c := range []struct {
		quota       string
		roomy, near int64
	}{{command.QuotaMessages, 340, 330}, {command.QuotaBytes, 6000, 5000}} {
		d := compactionDriver{newReplicatedDriver(t, feature.Level6)}
		d.fill(30, "max.message.bytes", "100")
		d.completePass(false)
		d.expectBatch(batchOf(0, 1), 0, 300)
		d.advance(quotaPauseMillis)
		d.wantReply(&command.PutQuota{VHost: "/", Name: c.quota, Value: c.roomy}, OK)
		d.wantPlan(false, 0, "")
		d.wantReply(&command.PutQuota{VHost: "/", Name: c.quota, Value: c.near}, OK)
		d.wantPlan(true, 0, "")
		d.wantReply(d.change(command.CompactionSeal, 300), OK)
		d.wantPlan(false, 301, "")

		d.wantReply(d.change(command.CompactionBeginPass, 300), OK)
		d.wantReply(d.change(command.CompactionComplete, 0), OK)
		d.wantPlan(false, 0, "") // So little is uncleaned that it waits for the pause.
		d.expectTopic(topicChange("min.cleanable.dirty.ratio", "0.01"), 0)
		d.wantPlan(false, 301, "")
	}
}

func TestNearlyFullQuotaLimitsItsPasses(t *testing.T) {
	v := CompactionView{isNearQuota: true}
	v.Settings.Topic.Compaction = arguments.Compaction{
		DirtyRatio: arguments.RatioOne / 2, SegmentMillis: math.MaxInt64, LagMaxMillis: math.MaxInt64,
	}
	v.Log.Bytes = 2 * quotaPauseMillis * quotaPauseBytesPerMilli
	if v.dirtyRatio(2*quotaPauseMillis-1) == 0 || v.dirtyRatio(2*quotaPauseMillis) != 0 {
		t.Error("the pause of a large partition does not depend on its size")
	}
	v.Log.Sealed = []stream.Segment{{Next: 1, Bytes: 100}}
	v.Log.Tail, v.Log.Next = stream.Segment{SegmentID: stream.SegmentID{First: 1}, Next: 2, Bytes: 100}, 2
	if v.wantsSeal(sealMillisMin) {
		t.Error("a segment is sealed early although the previous one is still waiting")
	}
	v.Cleaned = 1
	if !v.wantsSeal(sealMillisMin) {
		t.Error("the only uncleaned segment is not sealed early")
	}
}

func TestHeldCompactionStopsSealing(t *testing.T) {
	d := compactionDriver{newDriver(t)}
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	d.fill(uncleanedSegmentsMax-1, "segment.ms", "1", "min.compaction.lag.ms", "9223372036854775807")
	for _, isDue := range []bool{true, false} {
		first := d.view().Log.Next
		d.expectBatch(batchOf(0, 1), 0, int64(first))
		d.wantPlan(false, 0, CompactionHeldByLag)
		d.advance(sealMillisMin)
		d.wantPlan(isDue, 0, CompactionHeldByLag)
		d.wantReply(d.change(command.CompactionSeal, first), OK)
	}
}

func TestTombstonesExpireAfterTheirPass(t *testing.T) {
	d := newCompactionDriver(t, "delete.retention.ms", "10000")
	d.advance(60_000)
	d.completePass(true)
	d.advance(9000)
	d.wantPlan(false, 0, "")
	d.appendSegment()
	d.wantPlan(false, 40, "")
	d.wantReply(d.change(command.CompactionBeginPass, 40), OK)
	if got := d.view().Pass.TombstonesBefore; got != 30 {
		t.Fatalf("the pass removes the tombstones before %d, want 30", got)
	}
	d.completePass(true)
	if got := d.view().Tombstones; len(got) != 1 || got[0].Before != 40 {
		t.Fatalf("the marks are %+v", got)
	}
	d.advance(9000)
	d.completePass(false)
	d.advance(2000)
	d.wantPlan(false, 0, "") // They have expired, but the last pass is too recent.
	d.advance(3000)
	d.wantPlan(false, 40, "")
	d.completePass(false)
	d.advance(60_000)
	d.wantPlan(false, 0, "")
}

func TestAlarmAndLockHoldCompaction(t *testing.T) {
	d := newCompactionDriver(t)
	d.stage(0)
	d.setResources(command.Resources{StreamCeilingBytes: d.state.StreamBytesWritten() + stagedBytes - 1})
	d.expectCode(d.step(), ResourceError, "disk space")
	d.setResources(command.Resources{DiskAlarm: true})
	d.wantPlan(false, 0, CompactionHeldByAlarm)
	d.expectCode(d.change(command.CompactionBeginStaging, 0), ResourceError, "disk space")
	d.wantReply(d.swap(10), OK)
	d.setResources(command.Resources{MemoryAlarm: true})
	d.stage(10)

	d.lock()
	d.wantPlan(false, 0, CompactionHeldByLock)
	for _, c := range []command.Command{d.step(), d.swap(20), d.change(command.CompactionComplete, 0)} {
		d.expectCode(c, VHostLocked, "is locked")
	}
	discard := d.change(command.CompactionDiscard, 0)
	discard.Failure = "the disk is broken"
	d.wantReply(discard, OK)
	d.unlock()
	d.wantPlan(false, 30, CompactionHeldByFailure)
	d.wantReply(d.change(command.CompactionAdvance, 20), OK)
	d.wantPlan(false, 30, "")
}

func TestChangesDuringAPass(t *testing.T) {
	deleteRecords := func(offset int64) command.Command {
		return &command.DeleteRecords{Ref: driverSession, Partitions: []command.RecordsBefore{{Topic: "t", Offset: offset}}}
	}
	for _, c := range []struct {
		name   string
		change command.Command
		code   Code
		reason string
	}{
		{"records of the first source are deleted", deleteRecords(5), OK, ""},
		{"the first source is deleted", deleteRecords(10), PreconditionFailed, "has moved on"},
		{"retention drops the sources", topicChange("retention.ms", "1"), PreconditionFailed, "has moved on"},
		{"partitions are added", &command.AddPartitions{Ref: driverSession, Name: "t", Total: 2}, OK, ""},
		{"another setting changes", topicChange("max.message.bytes", "5000"), OK, ""},
		{"tombstones are kept longer", topicChange("delete.retention.ms", "99999999"), PreconditionFailed, "has moved on"},
		{"compaction is turned off", topicChange("cleanup.policy", "delete"), PreconditionFailed, "is not compacted"},
		{"the topic is deleted", &command.DeleteTopic{Ref: driverSession, Name: "t"}, NotFound, "deleted"},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newCompactionDriver(t)
			d.expectTopic(topicChange("cleanup.policy", "compact,delete"), 0)
			d.stage(0)
			swap := d.swap(20)
			d.expectTopic(c.change, 0)
			d.expectCode(swap, c.code, c.reason)
			for _, v := range d.state.Streams() {
				if progress := v.Progress(); progress.HasStaging() {
					t.Error("a staging segment remains")
				}
			}
		})
	}
}

func TestRefoundCancelsPasses(t *testing.T) {
	for hasDiverged, wantCleaned := range map[bool]uint64{false: 30, true: 0} {
		d := compactionDriver{newDriver(t)}
		d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
		d.fill(3)
		d.completePass(true)
		d.stage(0)
		d.state.diverged = hasDiverged
		d.state.Refound(d.state.Applied() + 1)
		if v := d.view(); v.HasStaging() || v.Pass.InProgress() || v.Cleaned != wantCleaned {
			t.Errorf("diverged %t: the new cluster has %+v", hasDiverged, v.Compaction)
		}
	}
}

func TestCompactionNeedsLevel6(t *testing.T) {
	d := compactionDriver{newKafkaDriver(t, 1, "cleanup.policy", "compact", "segment.ms", "1", "min.cleanable.dirty.ratio", "7")}
	d.expectBatch(batchOf(0, 1), 0, 0)
	d.advance(1000)
	d.wantPlan(false, 0, CompactionHeldByLevel)
	d.expectCode(d.change(command.CompactionSeal, 0), NotYet, "compaction.change")
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	d.wantPlan(true, 0, "")
	topic := d.state.vhosts["/"].topic("t").viewTopic()
	config := topic.Config()
	i := slices.IndexFunc(config, func(e TopicConfigEntry) bool { return e.Name == "min.cleanable.dirty.ratio" })
	if config[i].Value != "0.5" {
		t.Errorf("the ratio in effect is reported as %s", config[i].Value)
	}
}

func TestCompactionFieldNeedsLevel6(t *testing.T) {
	encoded := encodeCompaction(nil, &stream.View{Compaction: &stream.Compaction{Version: 1}})
	r := restorer{s: New(Options{})}
	r.Version, r.Rest = record.Tagged, bytes.Clone(encoded)
	r.compaction(new(stream.View))
	if !errors.Is(r.Err, record.ErrField) {
		t.Errorf("got %v, want ErrField", r.Err)
	}
}

// stateInSecondPass returns a state in which every field of a compaction is set. A random history
// is too short for that.
func stateInSecondPass(t *testing.T) *State {
	d := newCompactionDriver(t, "delete.retention.ms", "0", "min.compaction.lag.ms", "1")
	d.completePass(true)
	d.stage(0)
	d.wantReply(d.swap(10), OK)
	discard := d.change(command.CompactionDiscard, 0)
	discard.Failure = "the disk is broken"
	d.wantReply(discard, OK)
	d.wantReply(d.change(command.CompactionBeginStaging, 10), OK)
	return d.state
}

// compactionCommand draws the next command of a compaction, or nil if no topic is compacted.
func (g *entryGenerator) compactionCommand() command.Command {
	views := g.state.Compactions(0)
	if len(views) == 0 {
		return nil
	}
	v := oneOf(g, views)
	change := &command.ChangeCompaction{Ref: command.Ref{Incarnation: 1}, HasTombstones: g.flag("tombstones")}
	change.Stream, change.Version = v.Log.Serial, v.Version
	if len(v.Log.Sealed) == 0 || g.chance("seal", 15) {
		change.Action, change.Offset = command.CompactionSeal, v.Log.Tail.First
		return change
	}
	segment := oneOf(g, v.Log.Sealed)
	switch {
	case g.chance("any action", 20):
		change.Action, change.Offset = uint8(g.n("action", 2, 6)), segment.First
	case !v.Pass.InProgress():
		change.Action, change.Offset = command.CompactionBeginPass, segment.Next
	case !v.HasStaging():
		change.Action, change.Offset = command.CompactionBeginStaging, segment.First
	case v.Staging.Bytes < stagedBytes:
		return &command.StepCompaction{
			Ref: change.Ref, CompactionTarget: change.CompactionTarget, Position: v.Staging.Bytes, Data: make([]byte, stagedBytes),
		}
	default:
		swap := swapOf(&v, segment.Next, uint32(g.n("messages", 0, 2)))
		swap.Ref = change.Ref
		return swap
	}
	return change
}

// compactManySegments fills an entry with the commands that each replace one of 2000 segments.
func (l *entryTimer) compactManySegments() {
	l.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	d := compactionDriver{l.driver}
	l.driver.apply(topicCreation("t", 1, "cleanup.policy", "compact"))
	for i := range uint64(2000) {
		l.driver.apply(appendOf(batchOf(0, 10)), d.change(command.CompactionSeal, 10*i))
	}
	l.driver.apply(d.change(command.CompactionBeginPass, 20_000))
	l.driver.apply(d.change(command.CompactionBeginStaging, 0))
	l.driver.apply(d.step())
	swap, step := *d.swap(10), *d.step()
	step.Position = uint32(len(stream.SegmentHead))
	commands, sealed := []command.Command{&swap}, d.view().Log.Sealed
	for i := uint64(1); i < 2000; i++ {
		begin := &command.ChangeCompaction{CompactionTarget: swap.CompactionTarget, Action: command.CompactionBeginStaging, Offset: 10 * i}
		begin.Version += 2*i - 1
		step, swap := step, swap
		step.Version, swap.Version, swap.Next = begin.Version+1, begin.Version+1, 10*(i+1)
		swap.SourcesCRC = stream.SourcesCRC(sealed[i : i+1])
		commands = append(commands, begin, &step, &swap)
	}
	l.apply(commands...)
}
