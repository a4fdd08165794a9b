package fsm

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
)

// The commands that name messages carry the slots of the proposing node as hints. These cases of
// longestEntries apply them on a replica that was restored from a snapshot, where no hint is right.

// restoredBacklog is the number of messages among which such a replica has to search.
const restoredBacklog = 1_000_000

// backlog declares q0 and q1, and publishes restoredBacklog messages. It returns the locations of
// every stride-th message of source, counted from the last one that is listed.
func (l *entryTimer) backlog(source string, stride int, publish func(i int) command.Command) (places []command.Place) {
	l.queues(2, nil)
	// A restore does not leave the slot of this message free, so all other slots change.
	l.prepare(1, func(int) command.Command { return publishTo("q1", 0, "") })
	l.prepare(restoredBacklog, publish)
	l.prepare(1, func(int) command.Command { return &command.PurgeQueue{Ref: driverChannel, Name: "q1"} })
	left := restoredBacklog
	l.state.WalkMessages(ObjectName{VHost: "/", Name: source}, MessagePosition{}, left, func(m *MessageView) bool {
		left--
		if left%stride == 0 {
			places = append(places, command.Place{Index: m.ID.Index, Ordinal: m.ID.Ordinal, Near: uint32(m.Entry)})
		}
		return true
	})
	return places
}

// restore replaces the state with one that is restored from its snapshot.
func (l *entryTimer) restore() {
	restored, err := Restore(l.state.options, bytes.NewReader(snapshotBytes(l.t, l.state)))
	if err != nil {
		l.t.Fatal(err)
	}
	l.state.Discard()
	l.state = restored
	l.state.SetLocal(driverOrigin)
}

// expectMoved fails the benchmark unless q1 has received the given number of messages.
func (l *entryTimer) expectMoved(want int) {
	if got := l.queue("q1").Ready; got != want {
		l.t.Fatalf("%d messages were moved, want %d", got, want)
	}
}

// stepAmongDelayed times a step that moves 500 of a million delayed messages.
func stepAmongDelayed(restored bool) func(l *entryTimer) {
	return func(l *entryTimer) {
		const source, count = DelayedPrefix + "later", 500
		arguments := table(argDelayedType, "direct").Append(nil)
		l.prepare(1, func(int) command.Command {
			return &command.DeclareExchange{
				Ref: driverChannel, Name: "later", Type: DelayedExchangeType, Arguments: arguments,
			}
		})
		delayed := publishWithHeaders("q0", table(headerDelay, int32(3_600_000)))
		delayed.Exchange = []byte("later")
		step := command.StepMove{VHost: "/", Name: "m", Queue: source}
		for _, p := range l.backlog(source, 1, func(int) command.Command { return delayed })[:count] {
			step.Places = command.AppendPlace(step.Places, p)
		}
		l.prepare(1, func(int) command.Command {
			return &command.StartMove{Ref: driverChannel, Name: "m", Queue: source, Way: command.WayTo, To: "q1"}
		})
		if restored {
			l.restore()
		}
		l.apply(&step)
		l.expectMoved(count)
	}
}

// moveScatteredOnRestored times a move of messages that are spread evenly over a million ready
// ones, which have the given number of priorities.
func moveScatteredOnRestored(priorities int) func(l *entryTimer) {
	return func(l *entryTimer) {
		publish := func(i int) command.Command { return publishTo("q0", uint8(i%priorities), "") }
		places := maxPlaces(l.backlog("q0", restoredBacklog/command.PlacesMax, publish))
		l.restore()
		l.apply(&command.MoveMessages{
			Ref: driverChannel, Queue: "q0", Way: command.WayTo, To: "q1", Name: "m", Places: places,
		})
		l.expectMoved(command.PlacesMax)
	}
}

// editLastOnRestored times edits of the last of a million ready messages, from the back.
func editLastOnRestored(l *entryTimer) {
	const count = 100
	places := l.backlog("q0", 1, func(int) command.Command { return publishTo("q0", 0, "") })
	var edits []command.Command
	for i, p := range slices.Backward(places[len(places)-count:]) {
		edits = append(edits, &command.ReplayEdited{
			Ref: driverChannel, Queue: "q0", Index: p.Index, Ordinal: p.Ordinal, Near: p.Near,
			To: "q1", Name: fmt.Sprint("m", i), Properties: []byte{0, 0},
		})
	}
	l.restore()
	l.apply(edits...)
	l.expectMoved(count)
}
