package pipeline

import "github.com/triagemq/triagemq/fsm/command"

// A consumer at its prefetch limit receives nothing until its acks are applied. Acks, nacks and
// credit therefore skip the round robin among the connections' lanes (command queues), and do not
// wait for room in the window of unapplied batches. They go into the ack lane, which all
// connections share. Its commands are always batched first, in a batch of their own.
// Renewals take the same lane, because a late renewal costs a worker its job. So do the commands
// that make, end and extend leases, which are the deliveries, acks and renewals of SQS clients.
// Reports take it too, because the ack that follows a report could otherwise not.

// ackLaneBytesMax limits the unapplied commands that have gone through the ack lane. It is enough
// for about 10,000 acks. Further acks wait in their connection's lane like any other command.
const ackLaneBytesMax = command.BatchBytesTarget

// canUseAckLane reports whether commands can use the ack lane. They cannot if earlier commands of
// their connection are still pending, because a connection's commands keep their order.
func (p *Pipeline) canUseAckLane(l *Lane, commands []byte) bool {
	return l.pendingBytes() == 0 && p.ackBytes+len(commands) <= ackLaneBytesMax && onlyAcks(commands)
}

// onlyAcks reports whether commands consists entirely of acks, nacks, credit, renewals, reports
// and lease commands.
func onlyAcks(commands []byte) bool {
	for ok := true; len(commands) > 0; {
		if !ok {
			return false
		}
		switch command.KindOf(commands) {
		case command.KindAck, command.KindNack, command.KindNackBecause, command.KindGrant, command.KindRenew,
			command.KindReceive, command.KindSettle, command.KindExtend, command.KindReport, command.KindReportRequest,
			command.KindExtendedReport, command.KindExtendedReportRequest, command.KindRenewJobs,
			command.KindLongReport, command.KindLongReportRequest:
			_, commands, ok = command.Next(commands)
		default:
			return false
		}
	}
	return true
}

// cutAcks makes a batch of everything in the ack lane.
func (p *Pipeline) cutAcks() {
	size := p.ackLane.pendingBytes()
	p.parts = append(p.parts, p.ackLane.buf)
	p.ackLane.head = size
	p.countTowardBarrier(&p.ackLane, size)
	p.newBatch(size).ackBytes = size
	p.releaseLane(&p.ackLane)
}
