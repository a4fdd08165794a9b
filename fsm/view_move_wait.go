package fsm

// MoveWaitsForAlarm reports whether the leader should hold back a step of a long move between two
// queues, because an alarm is raised and the destination has enough messages for its consumers.
//
// A step never waits if that could lose messages. Deleted messages are kept for only ten minutes,
// and a move is what keeps a queue with x-expires from being deleted.
func (s *State) MoveWaitsForAlarm(vhost, from, to string) bool {
	v := s.vhosts[vhost]
	if v == nil || !s.resources.Alarm() || from == DeletedQueue {
		return false
	}
	source, target := v.queues[from], v.queues[to]
	if source == nil || target == nil || source.args.Expires >= 0 || target.args.Expires >= 0 {
		return false
	}
	return !target.destination().acceptsUnder(pressure{alarm: true, diskFull: s.resources.DiskAlarm})
}
