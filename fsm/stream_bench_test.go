package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/command"
)

// streams declares the streams q0 to q(n-1).
func (l *entryTimer) streams(n int) {
	l.prepare(n, func(i int) command.Command {
		return &command.DeclareQueue{Ref: driverChannel, Name: fmt.Sprint("q", i), Durable: true, Arguments: streamTable().Append(nil)}
	})
}

func (l *entryTimer) appendToManyStreams() {
	l.streams(1000)
	l.fanout(1000)
	l.fill(toFanout)
}

func resetOfName(i int) command.Command {
	return &command.ResetOffset{Ref: driverChannel, Queue: "q0", Name: fmt.Sprint(i % StreamNamesMax), Create: true}
}

func (l *entryTimer) resetOffsets() {
	l.streams(1)
	l.fill(resetOfName)
}

func (l *entryTimer) commitOffsets() {
	l.streams(1)
	l.prepare(StreamNamesMax, resetOfName)
	offsets := l.state.vhosts["/"].queues["q0"].stream.offsets
	l.fill(func(i int) command.Command {
		o := offsets[i%len(offsets)]
		return &command.CommitOffset{Ref: driverChannel, Queue: "q0", Name: o.name, Epoch: o.epoch}
	})
}

func (l *entryTimer) settleManyUpTo() {
	l.queues(1, nil)
	l.consumers(1)
	l.publishMany("q0", 100_000)
	l.apply(&command.SettleUpTo{Ref: driverChannel, Tag: 200_000})
}
