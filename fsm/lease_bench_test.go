package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

var driverSession = command.Ref{Conn: driverChannel.Conn}

// leaseAll leases LeasesMax messages of q0 for a second, and returns their handles.
func (l *entryTimer) leaseAll() (handles []command.Handle) {
	l.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
	l.queues(1, nil)
	l.publishMany("q0", LeasesMax)
	l.state.options.Sink = l.driver
	for range LeasesMax / command.LeaseBatchMax {
		l.driver.apply(&command.Receive{Ref: driverSession, Queue: "q0", Messages: command.LeaseBatchMax, VisibilityMillis: 1000})
		for _, e := range l.effects[:l.count(Leased)] {
			handles = append(handles, e.Lease.Handle)
		}
	}
	l.state.options.Sink = discardSink{}
	return handles
}

func (l *entryTimer) receiveAndExpire() {
	l.leaseAll()
	l.nowMillis += 1000
	l.item(command.AppendTick(nil))
	l.tickAll()
	l.fill(func(int) command.Command {
		return &command.Receive{Ref: driverSession, Queue: "q0", Messages: command.LeaseBatchMax, VisibilityMillis: 1000}
	})
}

func (l *entryTimer) settleLeases() {
	handles := l.leaseAll()
	l.fill(func(i int) command.Command {
		return &command.Settle{Ref: driverSession, Queue: "q0", Handles: handles[i*100:][:command.LeaseBatchMax]}
	})
}

func (l *entryTimer) extendLeases() {
	handles := l.leaseAll()
	l.advance(1000)
	l.fill(func(i int) command.Command {
		c := &command.Extend{Ref: driverSession, Queue: "q0"}
		for _, h := range handles[i*100:][:command.LeaseBatchMax] {
			c.Extensions = append(c.Extensions, command.Extension{Handle: h, VisibilityMillis: 1000})
		}
		return c
	})
}
