package fsm

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/testing/seeds"
)

// snapshotExample returns the encoded objects and the whole snapshot of a state built from random
// entries.
func snapshotExample(t *testing.T, seed uint64, entries uint64) (objects, whole []byte) {
	r := newTestReplica(command.Origin{Node: "n1", Boot: 1})
	g := newEntryGenerator(t, rand.NewPCG(seed, 0))
	for index := uint64(1); index <= entries; index++ {
		g.state = r.state
		entry, _ := g.entry()
		r.state.Apply(index, entry)
	}
	sn := r.state.Freeze()
	defer r.state.Thaw(sn)
	return sn.objects, writeSnapshot(t, sn)
}

func TestRestoreReportsCorruption(t *testing.T) {
	_, whole := snapshotExample(t, 1, 12)
	for i := range whole {
		damaged := bytes.Clone(whole)
		damaged[i] ^= 1 << (i % 8)
		if _, err := Restore(Options{}, bytes.NewReader(damaged)); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("Restore(bit flipped in byte %d of %d) = %v, want ErrSnapshot", i, len(whole), err)
		}
	}
	for size := range whole {
		if _, err := Restore(Options{}, bytes.NewReader(whole[:size])); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("Restore(%d of %d bytes) = %v, want ErrSnapshot", size, len(whole), err)
		}
	}
}

// A snapshot with valid checksums but invalid objects can only come from a buggy program. Restore
// must return an error instead of panicking, and any state that it accepts must keep working.
func TestRestoreOfInvalidObjectsOverSeeds(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 7), 7))
	for seed := range seeds.Range(t, seeds.Count(t, 2, 6)) {
		objects, whole := snapshotExample(t, seed, 20)
		// Only the objects are altered. The store's half of the snapshot stays intact.
		s, err := Restore(Options{}, bytes.NewReader(whole))
		if err != nil {
			t.Fatal(err)
		}
		for range 400 {
			sn := s.Freeze()
			sn.objects = bytes.Clone(objects)
			for n := random.IntN(3); n >= 0; n-- {
				sn.objects[random.IntN(len(objects))] = byte(random.UintN(256))
			}
			if random.IntN(8) == 0 {
				sn.objects = sn.objects[:random.IntN(len(objects))]
			}
			restoreCorrupt(t, writeSnapshot(t, sn))
			s.Thaw(sn)
		}
	}
}

// Each row breaks one relation between the objects of a valid state.
func TestRestoreOfContradictoryObjects(t *testing.T) {
	for name, c := range map[string]struct {
		corrupt func(s *State, v *vhost)
		want    error
	}{
		"nothing": {func(*State, *vhost) {}, nil},
		"delivery counter behind an unacked message": {func(s *State, _ *vhost) {
			s.lastDelivery = s.store.LastDeliveryID() - 1
		}, record.ErrValue},
		"message from a future entry": {func(s *State, v *vhost) {
			s.applied = v.queues["q"].newest().messages.LastID().Index - 1
		}, record.ErrReference},
		"two streams of job records": {func(s *State, v *vhost) {
			v.jobs.stream = nil
			s.appendJobEvent(v, &job.Event{}, dayMillis)
		}, record.ErrReference},
		"job records without an age limit": {func(_ *State, v *vhost) {
			v.jobs = jobRecords{stream: v.jobs.stream}
		}, record.ErrReference},
		"job records with a list of messages": {func(s *State, v *vhost) {
			s.addGeneration(v.jobs.stream.queue, s.env.NextSerial())
		}, record.ErrReference},
		"period above the age limit": {func(_ *State, v *vhost) { v.jobs.periods[0].forMillis++ }, record.ErrValue},
		"period without a deadline":  {func(_ *State, v *vhost) { v.jobs.stream.queue.DeadlineMillis = 0 }, record.ErrValue},
		"period at level 5":          {func(s *State, _ *vhost) { s.env.Level = feature.Level5 }, record.ErrValue},
		"report without a queue":     {func(_ *State, v *vhost) { v.reports.byID.reports[0].queue = v.serial }, record.ErrReference},
		"two reports for one job":    {func(_ *State, v *vhost) { v.reports.byID.reports[0].jobID = "y" }, record.ErrReference},
		"reports out of order":       {func(_ *State, v *vhost) { slices.Reverse(v.reports.byID.reports) }, record.ErrValue},
		"invalid queue argument": {func(_ *State, v *vhost) {
			v.queues["q"].arguments = table(argMaxLength, "many").Append(nil)
		}, record.ErrReference},
		"queue of an unknown session": {func(_ *State, v *vhost) {
			v.queues["q"].owner = &session{serial: v.serial}
		}, record.ErrReference},
		"no active consumer": {func(_ *State, v *vhost) { v.queues["first"].active = nil }, record.ErrReference},
		"active consumer of another queue": {func(_ *State, v *vhost) {
			v.queues["first"].active = v.queues["second"].active
		}, record.ErrReference},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDriver(t)
			d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
			d.declare("q", nil)
			for _, queue := range []string{"first", "second"} {
				d.declare(queue, table("x-single-active-consumer", true))
				d.apply(&command.Consume{Ref: driverChannel, Queue: queue, Tag: queue})
			}
			d.apply(keepFor(dayMillis), jobFor("q", "a"), getFrom("q"), failureOf("x", "boom"), failureOf("y", "boom"))
			d.apply(jobFor("q", "b"), getFrom("q"))
			c.corrupt(d.state, d.state.vhosts["/"])
			if _, err := Restore(Options{}, bytes.NewReader(snapshotBytes(t, d.state))); !errors.Is(err, c.want) {
				t.Errorf("Restore() error = %v, want %v", err, c.want)
			}
		})
	}
}

// A further partition has the name of its stream, and no list of messages.
func TestRestoreOfAPartitionBelowLevel5(t *testing.T) {
	d := newLevel4Driver(t)
	d.declare("s", streamTable())
	d.declare("partition", streamTable())
	partition := d.state.vhosts["/"].queues["partition"]
	partition.name, partition.generations = "s", nil
	if _, err := Restore(Options{}, bytes.NewReader(snapshotBytes(t, d.state))); !errors.Is(err, record.ErrReference) {
		t.Errorf("Restore() error = %v, want %v", err, record.ErrReference)
	}
}

func TestRestoreOfTruncatedObjects(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	sn := d.state.Freeze()
	defer d.state.Thaw(sn)
	whole := sn.objects
	sn.tail = nil
	for size := range whole {
		sn.objects = whole[:size]
		if _, err := Restore(Options{}, bytes.NewReader(writeSnapshot(t, sn))); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("Restore(%d of %d bytes of objects) = %v, want ErrSnapshot", size, len(whole), err)
		}
	}
}

// chunkCounter counts the chunks (blocks of memory for message contents) that are in use.
type chunkCounter struct{ lent int }

func (c *chunkCounter) Alloc(sizeBytes int) []byte {
	c.lent++
	return make([]byte, sizeBytes)
}

func (c *chunkCounter) Free([]byte) { c.lent-- }

// Restore reads the messages before it decodes the objects. If the objects are invalid, it must
// free the messages.
func TestFailedRestoreKeepsNoChunks(t *testing.T) {
	chunks := &chunkCounter{}
	var s *State
	var objects []byte
	for seed := uint64(1); chunks.lent == 0; seed++ { // until the final state has messages
		var whole []byte
		var err error
		objects, whole = snapshotExample(t, seed, 40)
		if s, err = Restore(Options{Chunks: chunks}, bytes.NewReader(whole)); err != nil || seed == 100 {
			t.Fatalf("could not restore a state that contains messages: error %v, %d chunks in use", err, chunks.lent)
		}
	}
	sn := s.Freeze()
	sn.objects = objects[:len(objects)-1]
	damaged := writeSnapshot(t, sn)
	s.Discard()
	if chunks.lent == 0 {
		t.Fatal("Discard freed chunks that an open snapshot still needs")
	}
	s.Thaw(sn)
	if _, err := Restore(Options{Chunks: chunks}, bytes.NewReader(damaged)); !errors.Is(err, ErrSnapshot) {
		t.Fatalf("Restore(truncated objects) = %v, want ErrSnapshot", err)
	}
	if chunks.lent != 0 {
		t.Errorf("%d chunks are in use after a failed restore and a discarded state, want 0", chunks.lent)
	}
}

// A stale tag is a delivery tag whose message is no longer unacked, for example after a consumer
// timeout. Stale tags that do not ascend, that are also unacked or that were never assigned make a
// snapshot corrupt.
func TestRestoreOfInvalidStaleTags(t *testing.T) {
	d := newDriver(t)
	commands := []command.Command{
		&command.DeclareQueue{Ref: driverChannel, Name: "q"},
		&command.Consume{Ref: driverChannel, Queue: "q", Tag: "c", GrantMessages: 3, GrantBytes: 100,
			Arguments: content.Table{{Name: argConsumerTimeout, Value: int32(1000)}}.Append(nil)},
	}
	for range 4 {
		commands = append(commands, &command.Publish{Ref: driverChannel, RoutingKey: []byte("q"), Properties: []byte{0, 0}})
	}
	d.apply(commands...)
	d.nowMillis += 2000
	d.tick()
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
	sn := d.state.Freeze()
	defer d.state.Thaw(sn)
	stale := []byte{3, 1, 2, 3} // the count and the tags; tag 4 is unacked
	if n := bytes.Count(sn.objects, stale); n != 1 {
		t.Fatalf("the stale tags appear %d times in the snapshot, want 1", n)
	}
	whole := sn.objects
	for _, invalid := range [][]byte{{3, 2, 1, 3}, {3, 1, 1, 3}, {3, 1, 2, 4}, {3, 1, 2, 5}} {
		sn.objects = bytes.Replace(whole, stale, invalid, 1)
		if _, err := Restore(Options{}, bytes.NewReader(writeSnapshot(t, sn))); !errors.Is(err, ErrSnapshot) {
			t.Errorf("Restore(stale tags %v) = %v, want ErrSnapshot", invalid[1:], err)
		}
	}
}

// TestSectionsAreFull checks that all sections but the last are full, wherever the objects end and
// the tail begins.
func TestSectionsAreFull(t *testing.T) {
	whole := make([]byte, 2*sectionBytesMax+10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(whole) // never fails
	for _, objects := range []int{0, 5, sectionBytesMax, sectionBytesMax + 5, len(whole)} {
		var b bytes.Buffer
		written, err := (&Snapshot{objects: whole[:objects], tail: whole[objects:]}).writeObjects(&b)
		if want := len(snapshotMagic) + 1 + len(whole) + 4*(sectionHeadBytes+sectionTailBytes); err != nil || written != int64(want) || b.Len() != want {
			t.Fatalf("%d bytes of objects: writeObjects wrote %d bytes and reported %d, want %d (error %v)", objects, b.Len(), written, want, err)
		}
		b.Next(len(snapshotMagic) + 1)
		if got, err := readSections(&b); err != nil || !bytes.Equal(got, whole) {
			t.Errorf("%d bytes of objects: readSections did not return the bytes that were written (error %v)", objects, err)
		}
	}
}

func TestSnapshotBufferIsReused(t *testing.T) {
	s := New(Options{})
	objects := func() []byte {
		sn := s.Freeze()
		defer s.Thaw(sn)
		return sn.objects
	}
	first := bytes.Clone(objects())
	if second, third := objects(), objects(); &second[0] != &third[0] || !bytes.Equal(third, first) {
		t.Errorf("encoded objects = %x at %p, want %x in the reused buffer at %p", third, third, first, second)
	}
	s.objectsBuffer = make([]byte, 1<<20) // as if many connections had closed since
	if objects(); cap(objects()) >= 1<<20 {
		t.Error("the oversized buffer was kept")
	}
}

func TestClockLagIsInSnapshots(t *testing.T) {
	lag := command.ClockLag{Term: 7, Millis: 2900}
	s := New(Options{Check: true})
	s.Apply(1, command.AppendEntry(nil, 1000, [][]byte{command.AppendFeatureLevel(nil, 2), command.AppendFeatureLevel(nil, feature.Level3), command.AppendClockLag(nil, lag)}))
	var file bytes.Buffer
	if _, err := s.Freeze().WriteTo(&file); err != nil {
		t.Fatal(err)
	}
	restored, err := Restore(Options{Check: true}, &file)
	if err != nil {
		t.Fatal(err)
	}
	if got := restored.ClockLag(); got != lag {
		t.Errorf("ClockLag() after Restore = %+v, want %+v", got, lag)
	}
	restored.Refound(2)
	if got, want := restored.ClockLag(), (command.ClockLag{Millis: 2900}); got != want {
		t.Errorf("ClockLag() after Refound = %+v, want %+v", got, want)
	}
}

// The next job would get a period that the stream of records cannot hold.
func TestCheckFindsAPeriodAboveTheAgeLimit(t *testing.T) {
	d := newLevel5Driver(t)
	d.apply(keepFor(dayMillis))
	d.state.vhosts["/"].jobs.ageMillis--
	err := d.state.Check()
	if err == nil || !strings.Contains(err.Error(), "longer than the age limit") {
		t.Errorf("Check() = %v, want an error about the age limit", err)
	}
}
