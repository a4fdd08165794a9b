package fsm

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// TestAdmission sends one message through every way in, to every kind of destination, under every
// limit, quota and alarm. admissionTable has the expected outcomes.
//
// Each row has one character for each of admissionConditions, in three groups:
//
//	limits  none, max-length, key-max-length, x-cache-size
//	quotas  max-messages, max-bytes, far above max-messages
//	alarms  memory, memory with a backlog, disk, disk with a backlog, stream ceiling
//
// Limits are set only on the first destination, and only if it is a queue. The nodes block
// publishers during an alarm, so a publish that has reached the log is stored.
var admissionTable = map[string]admissionRow{
	"publish": clientRow,
	"publish without confirms": {
		queue: "+xxx QQQ +++++", stream: "++++ QQQ +++++", delayed: "++++ QQQ +++++",
		twoQueues: "+~~~ QQQ +++++", queueAndStream: "+~~~ QQQ +++++", twoStreams: "++++ QQQ ++++R",
	},
	"transaction": clientRow,
	"schedule": {
		queue: "+RRR QQQ +++++", stream: "++++ QQQ +++++", delayed: "++++ QQQ +++++",
		twoQueues: "+~~~ QQQ +++++", queueAndStream: "+~~~ QQQ +++++", twoStreams: "++++ QQQ ++++R",
	},
	"SQS send":     {queue: "+RRR QQQ +++++", stream: "RRRR RRR RRRRR"},
	"Kafka batch":  {queue: "RRRR RRR RRRRR", stream: "++++ QQQ +++++"},
	"Kafka marker": {queue: "RRRR RRR RRRRR", stream: "++++ +++ +++++"},
	"feed": { // Two copies for queues are larger than the whole of max-bytes.
		queue: "+RRR QQQ RRRR+", stream: "++++ QQQ RRRRR", delayed: "++++ QQQ RRRR+",
		twoQueues: "+RRR QRQ RRRR+", queueAndStream: "+RRR QRQ RRRRR", twoStreams: "++++ QQQ RRRRR",
	},
	"SNS publish": {
		queue: "+RRR QQQ +++++", stream: "++++ QQQ +++++",
		twoQueues: "+RRR QQQ +++++", queueAndStream: "+RRR QQQ +++++", twoStreams: "++++ QQQ ++++R",
	},
	"trace": {
		queue: "+xx+ xxx xxxx+", stream: "++++ xxx xxxxx",
		twoQueues: "+~~+ xxx xxxx+", queueAndStream: "+~~+ xxx xxxxx", twoStreams: "++++ xxx xxxxx",
	},
	"rejection":      rejectionRow,
	"delivery limit": rejectionRow,
	"expiry":         timerRow,
	"retention":      timerRow,
	"overflow":       timerRow,
	"due message": {
		queue: timerRow.queue, stream: timerRow.stream,
		twoQueues: timerRow.twoQueues, queueAndStream: timerRow.queueAndStream, twoStreams: timerRow.twoStreams,
	},
	"dead letter of a refused publish": {
		queue: "++++ QQQ +R+R+", stream: "++++ QQQ ++RRR", delayed: "++++ QQQ +R+R+",
		twoQueues: "++++ QQQ +R+R+", queueAndStream: "++++ QQQ +RRRR", twoStreams: "++++ QQQ ++RRR",
	},
	"early release from a delayed exchange": {
		queue: "+SS+ +++ +S+S+", stream: "++++ +++ ++SSS",
		twoQueues: "+SS+ ++S +S+S+", queueAndStream: "+SS+ ++S +SSSS", twoStreams: "++++ ++S ++SSS",
	},
	"early release from a delay queue": {
		queue: "+SS+ +++ +S+S+", stream: "++++ +++ ++SSS", delayed: "++++ +++ +S+S+",
		twoQueues: "+SS+ ++S +S+S+", queueAndStream: "+SS+ ++S +SSSS", twoStreams: "++++ ++S ++SSS",
	},
	"redrive":  {queue: "+SS+ +++ +++++", stream: "SSSS SSS SSSSS"},
	"move":     {queue: "+SS+ +++ +++++", stream: "RRRR RRR RRRRR"},
	"replay":   {queue: "+SS+ +++ +++++", stream: "++++ +++ ++SSS"},
	"undo":     {queue: "+SS+ +++ +++++", stream: "++++ +++ ++SSS", delayed: "++++ +++ +++++"},
	"edit":     {queue: "+RR+ QQQ +++++", stream: "RRRR RRR RRRRR"},
	"deletion": {queue: "dddd ddd ddddd"},

	"end of a batch":      {queue: "++++ +++ +++++"},
	"purge in a recovery": {queue: "kkkk kkk kkkkk"},
}

var (
	clientRow = admissionRow{
		queue: "+RRR QQQ +++++", stream: "++++ QQQ +++++", delayed: "++++ QQQ +++++",
		twoQueues: "+RRR QQQ +++++", queueAndStream: "+RRR QQQ +++++", twoStreams: "++++ QQQ ++++R",
	}
	rejectionRow = admissionRow{
		queue: "++++ +++ +++++", stream: "++++ +++ ++PPP", delayed: "++++ +++ +++++",
		twoQueues: "++++ ++P +P+P+", queueAndStream: "++++ ++P +PPPP", twoStreams: "++++ ++P ++PPP",
	}
	timerRow = admissionRow{
		queue: "++++ +++ +P+P+", stream: "++++ +++ ++PPP", delayed: "++++ +++ +P+P+",
		twoQueues: "++++ ++P +P+P+", queueAndStream: "++++ ++P +PPPP", twoStreams: "++++ ++P ++PPP",
	}
)

// These are the outcomes in admissionTable.
const (
	outcomeStored    = '+' // every destination has the message
	outcomePartial   = '~' // only some have it
	outcomeRefused   = 'R' // no destination has it, and the client gets an error
	outcomeQuota     = 'Q' // the same, with QuotaExceeded
	outcomePostponed = 'P' // it waits in its source, and arrives once the condition has ended
	outcomeStays     = 'S' // it is still in its source, unchanged
	outcomeDeleted   = 'd' // it is in DeletedQueue
	outcomeSetAside  = 'k' // it is kept in DeadQueue
	outcomeDropped   = 'x' // it is dropped without an error
)

// admissionRow has the outcomes of one way in. A field is empty if that way cannot address such
// destinations.
type admissionRow struct {
	queue, stream, delayed                string
	twoQueues, queueAndStream, twoStreams string
}

// placeKind is the type of one destination.
type placeKind string

const (
	placeQueue   placeKind = "queue"
	placeStream  placeKind = "stream"
	placeDelayed placeKind = "delayed exchange"
)

type admissionCondition struct {
	name      string
	arguments []any // of the first destination, if it is a queue
	backlog   int   // messages that the first destination already has
	impose    func(c *admissionCell)
}

var admissionConditions = []admissionCondition{
	{name: "no limit", backlog: 1},
	{name: "max-length", backlog: 1, arguments: []any{"x-max-length", int32(1), "x-overflow", "reject-publish"}},
	{name: "key-max-length", backlog: 1, arguments: []any{
		"x-key-from", "header:tenant", "x-key-max-length", int32(1), "x-overflow", "reject-publish",
	}},
	{name: "x-cache-size", backlog: 1, arguments: []any{argDeduplication, true, argCacheSize, int32(1)}},
	{name: "max-messages", backlog: 1, impose: (*admissionCell).fillMessageQuota},
	{name: "max-bytes", backlog: 1, impose: (*admissionCell).fillByteQuota},
	{name: "far above max-messages", impose: func(c *admissionCell) { c.setQuota(command.QuotaMessages, 0) }},
	{name: "memory alarm", backlog: 1, impose: raise(command.Resources{MemoryAlarm: true})},
	{name: "memory alarm with a backlog", backlog: alarmBacklogMax, impose: raise(command.Resources{MemoryAlarm: true})},
	{name: "disk alarm", backlog: 1, impose: raise(command.Resources{DiskAlarm: true})},
	{name: "disk alarm with a backlog", backlog: alarmBacklogMax, impose: raise(command.Resources{DiskAlarm: true})},
	{name: "stream ceiling", backlog: 1, impose: raise(command.Resources{StreamCeilingBytes: 1})},
}

func raise(r command.Resources) func(*admissionCell) {
	return func(c *admissionCell) { c.setResources(r) }
}

func TestAdmission(t *testing.T) {
	for _, way := range admissionWays {
		row := admissionTable[way.name]
		for _, column := range []struct {
			outcomes string
			places   []placeKind
		}{
			{row.queue, []placeKind{placeQueue}},
			{row.stream, []placeKind{placeStream}},
			{row.delayed, []placeKind{placeDelayed}},
			{row.twoQueues, []placeKind{placeQueue, placeQueue}},
			{row.queueAndStream, []placeKind{placeQueue, placeStream}},
			{row.twoStreams, []placeKind{placeStream, placeStream}},
		} {
			if column.outcomes != "" {
				checkAdmissionRow(t, way, column.places, strings.ReplaceAll(column.outcomes, " ", ""))
			}
		}
	}
}

func checkAdmissionRow(t *testing.T, way admissionWay, places []placeKind, outcomes string) {
	if len(outcomes) != len(admissionConditions) {
		t.Fatalf("%s to %v has %d outcomes, want %d", way.name, places, len(outcomes), len(admissionConditions))
	}
	for i, condition := range admissionConditions {
		c := newAdmissionCell(t, way, places, condition)
		if got := c.run(); got != outcomes[i] {
			t.Errorf("%s to %v under %s: the outcome is %c, want %c", way.name, places, condition.name, got, outcomes[i])
		} else if got == outcomePostponed && !c.arrivesAfterRelief() {
			t.Errorf("%s to %v under %s: the message did not arrive afterward", way.name, places, condition.name)
		}
	}
}

// newDriverWithDeduplicatingExchange declares the queue "q" and the exchange "x", which has room
// for one ID and no binding.
func newDriverWithDeduplicatingExchange(t *testing.T, level uint32) *driver {
	d := newLevel6Driver(t)
	d.applyItems(command.AppendFeatureLevel(nil, level))
	cache := table(argDeduplication, true, argCacheTTL, int32(1000), argCacheSize, int32(1))
	d.declare("q", nil)
	d.apply(&command.DeclareExchange{Ref: driverChannel, Name: "x", Type: "fanout", Arguments: cache.Append(nil)})
	return d
}

func TestUnroutableMessageCanBeSentAgainAfterBinding(t *testing.T) {
	for level, want := range map[uint32]int{feature.Level6: 0, feature.UnroutableLeavesNoID: 1} {
		for _, inTransaction := range []bool{false, true} {
			d := newDriverWithDeduplicatingExchange(t, level)
			p := throughExchange("x", publishWithID("", "1"))
			if inTransaction {
				d.apply(&command.Tx{Ref: driverChannel, Commands: txOf(p)})
			} else {
				d.apply(p)
			}
			d.apply(&command.Bind{Ref: driverChannel, Source: "x", Destination: "q"}, p, p)
			if got := int(d.queue("q").Ready); got != want {
				t.Errorf("level %d, in a transaction %v: the queue has %d messages, want %d", level, inTransaction, got, want)
			}
		}
	}
}

func TestUnroutableMessageNeedsNoRoomInTheCacheOfItsExchange(t *testing.T) {
	for level, hasRoom := range map[uint32]bool{feature.Level6: false, feature.UnroutableLeavesNoID: true} {
		d := newDriverWithDeduplicatingExchange(t, level)
		publish := func(id string, isMandatory bool) *command.Publish {
			p := askingForConfirm(throughExchange("x", publishWithID("", id)))
			p.Mandatory = isMandatory
			return p
		}
		d.apply(&command.Bind{Ref: driverChannel, Source: "x", Destination: "q"})
		d.wantAnswer(publish("1", false), OK, "")
		d.wantAnswer(publish("2", true), ResourceError, "x-cache-size of 1")
		d.apply(&command.Unbind{Ref: driverChannel, Source: "x", Destination: "q"})

		want, wantCommit := ResourceError, PreconditionFailed
		if hasRoom {
			want, wantCommit = OK, OK
		}
		d.wantAnswer(publish("2", false), want, "")
		d.wantAnswer(publish("2", true), want, "")
		if isReturned := d.count(Returned) == 1; isReturned != hasRoom {
			t.Errorf("level %d: effects = %+v, want either a return or a nack", level, d.effects)
		}
		d.apply(&command.Tx{Ref: driverChannel, Commands: txOf(throughExchange("x", publishWithID("", "2")))})
		if got := d.effects[0].Code; got != wantCommit {
			t.Errorf("level %d: a transaction has the code %d, want %d", level, got, wantCommit)
		}
	}
}

func TestExchangeDecidesAboutDuplicatesBeforeAnyLimit(t *testing.T) {
	d := newLevel5Driver(t)
	cache := table(argDeduplication, true, argCacheTTL, int32(1000), argCacheSize, int32(1))
	d.declare("q", nil)
	d.apply(&command.DeclareExchange{Ref: driverChannel, Name: "x", Type: "fanout", Arguments: cache.Append(nil)},
		&command.Bind{Ref: driverChannel, Source: "x", Destination: "q"})
	d.setQuota(command.QuotaMessages, 1)
	for _, step := range []struct {
		body, id string
		code     Code
		text     string
	}{{"first", "1", OK, ""}, {"duplicate", "1", OK, ""}, {"new", "2", ResourceError, "x-cache-size of 1"}} {
		p := publishWithID(step.body, step.id)
		p.Exchange = []byte("x")
		if got := d.publishCode(p); got != step.code {
			t.Errorf("the %s message has the code %d, want %d", step.body, got, step.code)
		}
		if got := d.effects[0].Text; !strings.Contains(got, step.text) {
			t.Errorf("the %s message has the text %q, want %q", step.body, got, step.text)
		}
	}
	d.wantBodies("q", "first")
}

func TestRefusedEditNamesWhatItsDestinationLacks(t *testing.T) {
	for place, want := range map[placeKind]string{placeQueue: "is full", placeStream: "not have enough disk space"} {
		c := newAdmissionCell(t, admissionWay{prepare: failedInDestination}, []placeKind{place}, admissionCondition{
			arguments: []any{argMaxLength, int32(0)}, impose: raise(command.Resources{DiskAlarm: true}),
		})
		m := c.messages("source")[0]
		c.expectCode(&command.ReplayEdited{
			Ref: driverChannel, Queue: "source", Index: m.ID.Index, Ordinal: m.ID.Ordinal, Name: "e", Properties: m.Properties,
		}, PreconditionFailed, want)
	}
}

// admissionSteps are the functions on the way to State.admit. Every function that calls one of
// them is either another step or a way in.
var admissionSteps = []string{
	"admit", "enqueue", "planPublish", "validatePublish", "publish", "enqueuePublish", "planCopy", "trace",
	"admitDeadLetter", "sendDeadLetter", "deadLetter", "deadLetterRefused", "releaseDelayed", "redrive",
	"admitMoved", "enqueueMoved",
}

// TestEveryWayInHasARow fails when code starts to store messages without a row in admissionTable.
func TestEveryWayInHasARow(t *testing.T) {
	// The first only repeats a postponed arrival, which every outcomePostponed tests. The second
	// belongs to the validation of transactions, and stores nothing.
	covered := []string{"passOnFirstPostponed", "resolveDelivery"}
	var causes []arrivalCause
	for _, way := range admissionWays {
		if admissionTable[way.name].queue == "" {
			t.Errorf("%s has no row in admissionTable", way.name)
		}
		covered = append(covered, way.functions...)
		causes = append(causes, way.causes...)
	}
	for cause := causePublish; cause < causeCount; cause++ {
		if !slices.Contains(causes, cause) {
			t.Errorf("no way in has the cause %d", cause)
		}
	}
	callers := callersOf(t, admissionSteps...)
	for _, caller := range callers {
		if !slices.Contains(covered, caller) && !slices.Contains(admissionSteps, caller) {
			t.Errorf("%s is a way in; add it to admissionWays and admissionTable", caller)
		}
	}
	for _, name := range covered {
		if !slices.Contains(callers, name) {
			t.Errorf("%s is listed as a way in, but is none", name)
		}
	}
}

func TestOnlyEnqueueStoresMessages(t *testing.T) {
	// requeueOrphan puts back what an offline recovery has found.
	want := []string{"enqueue", "pushToExchanges", "pushToQueue", "requeueOrphan"}
	if got := callersOf(t, "Push", "appendToStream", "writeBatch", "writeMarker"); !slices.Equal(got, want) {
		t.Errorf("these functions store messages: %v, want %v", got, want)
	}
}

// callersOf returns the sorted names of this package's functions that call a method with one of the
// given names.
func callersOf(t *testing.T, methods ...string) []string {
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	callers := map[string]bool{}
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && callsAny(f, methods) {
				callers[f.Name.Name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(callers))
}

func callsAny(f *ast.FuncDecl, methods []string) (calls bool) {
	for node := range ast.Preorder(f) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		if method, ok := call.Fun.(*ast.SelectorExpr); ok && slices.Contains(methods, method.Sel.Name) {
			receiver, _ := method.X.(*ast.Ident)
			calls = calls || receiver == nil || receiver.Name != "heap"
		}
	}
	return calls
}
