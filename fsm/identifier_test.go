package fsm

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kafkaproducer"
	"github.com/triagemq/triagemq/fsm/job"
)

// identifierKind is one kind of identifier that clients receive.
type identifierKind struct {
	name      string
	functions []string // the functions of identifier.go that issue or interpret it
	// issue makes a cluster issue a new identifier. Ordered identifiers compare as texts.
	issue func(d *leaseDriver) any
	// ordered is set if a successor's identifiers must be higher than the earlier ones.
	ordered bool
	// clockOnly is set if there is no room for random bits, so that only the time at which two
	// clusters began separates their identifiers.
	clockOnly bool
	// once is set if a cluster has only one such identifier, which is separate from level 6 on.
	once bool
	// sinceLevel6 is set if a cluster issues no such identifier at a lower level.
	sinceLevel6 bool
	// resolves reports whether a cluster takes an identifier for one of its own objects. It is nil
	// if a cluster only compares the identifier as a whole, or never gets it back.
	resolves func(d *leaseDriver, id any) bool
}

var identifierKinds = []identifierKind{
	{
		name: "Kafka topic ID", functions: []string{"TopicID", "TopicSerial"},
		issue: func(d *leaseDriver) any {
			name := d.unusedName()
			d.expectTopic(topicCreation(name, 2), 0)
			return d.state.TopicIDOf("/", name)
		},
		resolves: func(d *leaseDriver, id any) bool { return d.state.TopicName("/", id.([16]byte)) != "" },
	},
	{
		name: "serial of a stream, a consumer or an audit entry",
		issue: func(d *leaseDriver) any {
			name := d.unusedName()
			d.create(name, nil)
			return d.state.QueueSerial("/", name)
		},
	},
	{
		name: "Kafka producer ID", functions: []string{"nextProducerID", "deliveryOfProducer"},
		issue: func(d *leaseDriver) any { return d.initProducer() },
	},
	{
		name: "transactional producer ID", functions: []string{"nextTransactionalProducerID", "isTransactionalProducer"},
		sinceLevel6: true,
		issue:       func(d *leaseDriver) any { return d.newTransactor(d.unusedName()).ProducerID },
	},
	{
		name: "fencing token", functions: []string{"nextDelivery", "FencingToken"}, ordered: true, clockOnly: true,
		issue: func(d *leaseDriver) any { return fmt.Sprintf("%020d", d.leaseNew().Handle.Delivery) },
	},
	{
		name: "message ID (x-broker-id)", functions: []string{"nextID", "messageID"},
		issue: func(d *leaseDriver) any { return d.leaseNew().Origin.Text() },
	},
	{
		name: "ID of a schedule's run", functions: []string{"NextRunID"}, sinceLevel6: true,
		issue: func(d *leaseDriver) any {
			d.apply(annsSchedule(), &command.RunSchedule{VHost: "/", Name: "s", Actor: "ann"})
			return scheduleDriver{d.driver}.schedule().Last.JobID
		},
	},
	{
		name: "FIFO sequence number", functions: []string{"SequenceOfMessage"}, ordered: true,
		issue: func(d *leaseDriver) any { return SequenceOfMessage(d.leaseNew().Origin) },
	},
	{
		name: "SQS message ID",
		issue: func(d *leaseDriver) any {
			lease := d.leaseNew()
			return job.SQSIDOf(lease.Origin, lease.SentMillis, lease.SinceLevel5)
		},
	},
	{
		name: "series of job records", functions: []string{"JobRecordSeries"}, once: true,
		issue: func(d *leaseDriver) any { return d.state.JobRecordSeries("/") },
	},
	{
		name: "receipt handle", functions: []string{"handleOf", "handleTag"},
		issue: func(d *leaseDriver) any { return d.leaseNew().Handle },
		resolves: func(d *leaseDriver, id any) bool {
			_, outcome := d.state.findClaim(d.state.vhosts["/"].queues["q"], id.(command.Handle))
			return outcome == LeaseDone
		},
	},
}

// clusterPairs are the ways in which two clusters can be related. Both clusters of a pair get the
// same commands, so any counter that they share yields the same identifiers.
var clusterPairs = []struct {
	name    string
	make    func(t *testing.T) (earlier, later *leaseDriver)
	ordered bool // the later cluster continues the queues of the earlier one
	atOnce  bool // both began at the same time
}{
	{name: "founded one after the other", make: func(t *testing.T) (_, _ *leaseDriver) {
		return foundCluster(t, feature.Level6, 0, 1), foundCluster(t, feature.Level6, 1000, 2)
	}},
	{name: "founded at once", atOnce: true, make: func(t *testing.T) (_, _ *leaseDriver) {
		return foundCluster(t, feature.Level6, 0, 1), foundCluster(t, feature.Level6, 0, 2)
	}},
	{name: "old and promoted", ordered: true, make: func(t *testing.T) (_, _ *leaseDriver) {
		old := foundCluster(t, feature.Level6, 0, 1)
		return old, old.successor(t, 1000, 2)
	}},
	{name: "old and promoted at level 5", ordered: true, make: func(t *testing.T) (_, _ *leaseDriver) {
		old := foundCluster(t, feature.Level5, 0, 1)
		return old, old.successor(t, 1000, 2)
	}},
	{name: "restored twice", ordered: true, make: func(t *testing.T) (_, _ *leaseDriver) {
		old := foundCluster(t, feature.Level6, 0, 1)
		return old.successor(t, 1000, 2), old.successor(t, 2000, 3)
	}},
	{name: "restored twice at level 5", ordered: true, make: func(t *testing.T) (_, _ *leaseDriver) {
		old := foundCluster(t, feature.Level5, 0, 1)
		return old.successor(t, 1000, 2), old.successor(t, 2000, 3)
	}},
	{name: "restored twice at once", atOnce: true, make: func(t *testing.T) (_, _ *leaseDriver) {
		old := foundCluster(t, feature.Level6, 0, 1)
		return old.successor(t, 1000, 2), old.successor(t, 1000, 3)
	}},
	{name: "promoted, and promoted again", ordered: true, make: func(t *testing.T) (_, _ *leaseDriver) {
		first := foundCluster(t, feature.Level6, 0, 1).successor(t, 1000, 2)
		return first, first.successor(t, 1000, 3)
	}},
}

func TestNoTwoClustersIssueTheSameIdentifier(t *testing.T) {
	for _, kind := range identifierKinds {
		for _, pair := range clusterPairs {
			if kind.clockOnly && pair.atOnce {
				continue
			}
			t.Run(kind.name+"/"+pair.name, func(t *testing.T) {
				earlier, later := pair.make(t)
				if (kind.once || kind.sinceLevel6) && later.state.env.Level < feature.Level6 {
					return
				}
				var ofEarlier, ofLater []any
				for i := 0; i == 0 || i < 12 && !kind.once; i++ {
					ofEarlier = append(ofEarlier, kind.issue(earlier))
					ofLater = append(ofLater, kind.issue(later))
				}
				kind.checkSeparate(t, ofEarlier, earlier, ofLater, later)
				kind.checkSeparate(t, ofLater, later, ofEarlier, earlier)
				last, first := ofEarlier[len(ofEarlier)-1], ofLater[0]
				if kind.ordered && pair.ordered && first.(string) <= last.(string) {
					t.Errorf("the later cluster issued %v after the earlier one's %v", first, last)
				}
			})
		}
	}
}

// checkSeparate checks that identifiers are unique, and mean something only to their own cluster.
func (k *identifierKind) checkSeparate(t *testing.T, ids []any, own *leaseDriver, otherIDs []any, other *leaseDriver) {
	t.Helper()
	for i, id := range ids {
		if slices.Contains(ids[:i], id) || slices.Contains(otherIDs, id) {
			t.Fatalf("%v was issued twice", id)
		}
		if k.resolves != nil && !k.resolves(own, id) {
			t.Fatalf("%v names no object in its own cluster", id)
		}
		if k.resolves != nil && k.resolves(other, id) {
			t.Fatalf("%v names an object in the other cluster", id)
		}
	}
}

func TestEveryIdentifierHasARow(t *testing.T) {
	covered := []string{"NeedsSeed", "setSeed", "useSeed", "SkipFencingTokens", "RenewIdentifiers", "encode", "seed"}
	for _, kind := range identifierKinds {
		covered = append(covered, kind.functions...)
	}
	file, err := parser.ParseFile(token.NewFileSet(), "identifier.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && !slices.Contains(covered, f.Name.Name) {
			t.Errorf("%s in identifier.go belongs to no row of identifierKinds", f.Name.Name)
		}
	}
}

func TestOnlyOneFileIssuesIdentifiers(t *testing.T) {
	issuing := regexp.MustCompile(`[lL]ast(Serial|Delivery)(\+\+| \+=)|Index: s\.index|command\.Handle\{|[^.\w]TopicID\([^)]`)
	names, _ := filepath.Glob("*.go") // The pattern is valid.
	below, _ := filepath.Glob("internal/*/*.go")
	for _, name := range append(names, below...) {
		if name == "identifier.go" || name == "internal/kernel/env.go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if found := issuing.Find(source); found != nil {
			t.Errorf("%s contains %q; issue identifiers in identifier.go", name, found)
		}
	}
}

func TestExistingObjectsKeepTheirIdentifiers(t *testing.T) {
	d := foundCluster(t, feature.Level5, 0, 1)
	topics, sequences := map[string][16]byte{}, map[string]string{}
	// addAndCheck adds a topic and a message, and checks the earlier ones.
	addAndCheck := func(stage string) {
		d.expectTopic(topicCreation(stage, 1), 0)
		topics[stage] = d.state.TopicIDOf("/", stage)
		d.request(sendOf("q", stage), OK)
		sequences[stage] = SequenceOfMessage(d.effects[0].Receipt.Sequence)
		restoreDriver(t, d.driver)
		for name, id := range topics {
			if view, _ := d.state.Topic(Principal{VHost: "/"}, name); view.ID != id || d.state.TopicName("/", id) != name {
				t.Errorf("%s: topic %s has the ID %x, want %x", stage, name, view.ID, id)
			}
		}
		for _, m := range d.messages("q") {
			if got, want := SequenceOfMessage(m.ID), sequences[string(m.Body)]; got != want {
				t.Errorf("%s: message %s has the sequence number %s, want %s", stage, m.Body, got, want)
			}
		}
	}
	addAndCheck("founded")
	if want := TopicID(d.state.QueueSerial("/", "founded")); topics["founded"] != want {
		t.Errorf("topic ID at level 5 = %x, want %x", topics["founded"], want)
	}
	d = d.successor(t, 1000, 2)
	addAndCheck("restored")
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6), command.AppendSeed(nil, testSeed(3)))
	addAndCheck("upgraded")
	d = d.successor(t, 1000, 4)
	addAndCheck("promoted")
}

func TestATopicIDMustMatchAsAWhole(t *testing.T) {
	d := foundCluster(t, feature.Level6, 0, 1)
	d.expectTopic(topicCreation("t", 1), 0)
	if name := d.state.TopicName("/", TopicID(d.topicView().Serial)); name != "" {
		t.Errorf("an ID with only the right serial names the topic %q", name)
	}
	for _, missing := range [][2]string{{"/", "q"}, {"other", "t"}} {
		if id := d.state.TopicIDOf(missing[0], missing[1]); id != [16]byte{} {
			t.Errorf("TopicIDOf(%q) = %x, want the zero ID", missing, id)
		}
	}
}

func TestOnlyExistingJobRecordsHaveASeries(t *testing.T) {
	d := foundCluster(t, feature.Level6, 0, 1).successor(t, 1000, 2)
	d.apply(&command.PutVHost{Name: "empty"})
	for _, vhost := range []string{"empty", "nowhere"} {
		if got := d.state.JobRecordSeries(vhost); got != 0 {
			t.Errorf("JobRecordSeries(%q) = %d, want 0", vhost, got)
		}
	}
}

func TestOnlyTheFirstSeedAtLevel6Counts(t *testing.T) {
	d := foundCluster(t, feature.Level5, 0, 1)
	d.leaseNew()
	before := d.state.Digest()
	d.applyItems(command.AppendSeed(nil, testSeed(1)))
	if d.state.Digest() != before || d.state.NeedsSeed() {
		t.Error("a seed matters at level 5")
	}
	token := d.state.FencingToken()
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	if !d.state.NeedsSeed() {
		t.Error("an upgraded cluster needs no seed")
	}
	d.applyItems(command.AppendSeed(nil, command.Seed{}))
	if got := d.state.FencingToken(); got != token {
		t.Errorf("the upgrade changed the fencing token from %d to %d", token, got)
	}
	before = d.state.Digest()
	d.applyItems(command.AppendSeed(nil, testSeed(2)))
	if d.state.Digest() != before {
		t.Error("a second seed changed the state")
	}
}

func TestASuccessorBelowLevel6StoresNothingNew(t *testing.T) {
	old := foundCluster(t, feature.Level5, 0, 1)
	old.expectTopic(topicCreation("t", 2), 0)
	id := old.initProducer()
	old.expectBatch(sequenced(id, 0, 0, 1), 0, 0)
	d := old.successor(t, 1000, 2)
	if d.state.env.Level != feature.Level5 || d.state.seed != (seedParts{}) {
		t.Errorf("the successor has level %d and the seed %+v, want level 5 and none", d.state.env.Level, d.state.seed)
	}
	d.expectBatch(sequenced(id, 0, 5, 1), TopicOutOfOrderSequence, -1)
}

func TestCountersStayInRange(t *testing.T) {
	s := New(Options{})
	highest := command.Seed(bytes.Repeat([]byte{0xff}, len(command.Seed{})))
	s.Apply(1, command.AppendEntry(nil, 1<<60, [][]byte{command.AppendFeatureLevel(nil, feature.Level6), command.AppendSeed(nil, highest)}))
	if token := s.FencingToken(); token == 0 || token > FirstFencingTokenMax {
		t.Errorf("first fencing token with a wrong clock = %d", token)
	}
	if id := s.nextProducerID(); id < 0 {
		t.Errorf("producer ID = %d", id)
	}
	for i := range 10_000 {
		before := s.env.LastSerial
		s.RenewIdentifiers(2, testSeed(i))
		if s.env.LastSerial < before+1<<30 || s.env.LastSerial >= exactIntegerEnd {
			t.Fatalf("restore %d moved the serial from %d to %d", i, before, s.env.LastSerial)
		}
	}
	s.index = s.RenewIdentifiers(2, highest)
	if got := SequenceOfMessage(s.nextID(0)); len(got) != SequenceDigits || got[0] != '3' {
		t.Errorf("sequence number in the year 2112 = %s", got)
	}
	const farAhead = 1 << 45
	if got := s.RenewIdentifiers(farAhead, highest); got != farAhead+fallbackIndexJump {
		t.Errorf("first index after a log that is ahead of the clock = %d", got)
	}
}

func TestAProducerMayLeaveOneGapInASuccessor(t *testing.T) {
	old := foundCluster(t, feature.Level6, 0, 1)
	old.expectTopic(topicCreation("t", 2), 0)
	id := old.initProducer()
	old.expectBatch(sequenced(id, 1, 0, 2), 0, 0)
	old.expectBatch(sequenced(id, 1, 2, 2), 0, 2)
	type step struct {
		epoch    uint16
		sequence uint32
		want     TopicError
		offset   int64
	}
	const refused = TopicOutOfOrderSequence
	for name, steps := range map[string][]step{
		"one gap, not two":     {{1, 10, 0, 4}, {1, 14, refused, -1}, {1, 12, 0, 6}},
		"no filling the gap":   {{1, 10, 0, 4}, {1, 4, refused, -1}, {1, 8, refused, -1}},
		"duplicates":           {{1, 2, 0, 2}, {1, 10, 0, 4}, {1, 10, 0, 4}, {1, 0, 0, 0}},
		"no step back":         {{1, 3, refused, -1}, {1, kafkaproducer.SequenceMax, refused, -1}, {1, 10, 0, 4}},
		"no gap after a batch": {{1, 4, 0, 4}, {1, 10, refused, -1}},
		"a lost epoch":         {{2, kafkaproducer.SequenceMax - 9, 0, 4}, {3, 7, refused, -1}},
		"an old epoch":         {{0, 10, TopicStaleProducerEpoch, -1}},
	} {
		t.Run(name, func(t *testing.T) {
			d := old.successor(t, 1000, 2)
			for _, s := range steps {
				d.expectBatch(sequenced(id, s.epoch, s.sequence, 2), s.want, s.offset)
			}
		})
	}
}

func TestANewProducerOfASuccessorMustStartAtZero(t *testing.T) {
	old := foundCluster(t, feature.Level6, 0, 1)
	old.expectTopic(topicCreation("t", 2), 0)
	d := old.successor(t, 1000, 2)
	lost, own := old.initProducer(), d.initProducer()
	d.expectBatch(sequenced(lost, 0, 7, 1), 0, 0)
	d.advance(dayMillis) // Forgetting the other cluster's producer says nothing about this one's.
	d.expectBatch(sequenced(own, 0, 1, 1), TopicOutOfOrderSequence, -1)
	d.expectBatch(sequenced(own, 0, 0, 1), 0, 1)
	d.advance(dayMillis)
	d.expectBatch(sequenced(own, 0, 1, 1), 0, 2)
}

func TestAnAMQPProducerContinuesInASuccessor(t *testing.T) {
	old := foundCluster(t, feature.Level6, 0, 1)
	old.apply(sequencedPublish("q", "p", 1, 1, 1))
	d := old.successor(t, 1000, 2)
	for i, number := range []int64{1, 3, 3} { // Only the old cluster has the number 2.
		d.apply(sequencedPublish("q", "p", 1, number, uint64(i+1)))
	}
	if got := len(d.messages("q")); got != 2 {
		t.Errorf("the queue has %d messages, want those with the numbers 1 and 3", got)
	}
}

func testSeed(n int) command.Seed { return sha256.Sum256(fmt.Append(nil, n)) }

// foundCluster returns a new cluster, some time after the start of 2027. It has the empty queue
// "q", and the record of one job.
func foundCluster(t *testing.T, level uint32, afterMillis int64, seed int) *leaseDriver {
	const start2027Millis = 1_798_761_600_000
	d := &leaseDriver{newDriver(t), map[string]Lease{}}
	d.nowMillis = start2027Millis + afterMillis
	d.applyItems(command.AppendFeatureLevel(nil, level))
	if d.state.NeedsSeed() {
		d.applyItems(command.AppendSeed(nil, testSeed(seed)))
	}
	d.create("q", nil)
	d.apply(&command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: dayMillis}})
	d.settle(d.leaseNew().Handle, LeaseDone)
	return d
}

// successor restores the cluster's state as a new cluster, some time later.
func (d *leaseDriver) successor(t *testing.T, afterMillis int64, seed int) *leaseDriver {
	next := &driver{t: t, state: d.state, nowMillis: d.nowMillis + afterMillis}
	restoreDriver(t, next)
	next.state.SkipFencingTokens(uint64(next.nowMillis) * 1000)
	next.index = next.state.RenewIdentifiers(d.index+1, testSeed(seed))
	next.state.Refound(next.index)
	restoreDriver(t, next)
	next.applyItems(command.AppendOriginOpen(nil, driverOrigin))
	next.apply(&command.OpenSession{Ref: driverSession, VHost: "/"}, &command.OpenChannel{Ref: driverChannel})
	return &leaseDriver{next, map[string]Lease{}}
}

func (d *leaseDriver) unusedName() string { return fmt.Sprint("name-", d.seq) }

// leaseNew publishes a message and receives it.
func (d *leaseDriver) leaseNew() Lease {
	body := d.unusedName()
	d.send("q", body)
	d.receive(1, body)
	return d.leases[body]
}

func (d *driver) initProducer() int64 {
	return d.expectTopic(&command.InitProducer{Ref: driverSession}, 0).ProducerID
}
