package fsm

// growth watches by how much a queue has grown while its consumers were very quick. What was there before, or came while they were slow or away, is a backlog that nobody
// who publishes now is to answer for. Like a meter it is this replica's alone, and it is looked at only when a publish is confirmed here.
type growth struct {
	sampledMillis   int64
	acks, vhostAcks uint64 // the meters', then
	quickMillis     int64  // when they were very quick last
	perSecond       int64  // how quick; 0: they are not
	base            int    // ready messages that are no growth
}

const (
	growthSampleMillis   = 100
	growthPatienceMillis = 1000 // they may be slower for so long: an election, a snapshot
	growthMillisMax      = 60_000

	// Where the consumers of all queues settle so many in a millisecond, they share a busy broker, and quick is as much as those of one can be.
	growthBusy = 16
)

// grownMillis is Lag.GrownMillis.
func (q *queue) grownMillis(nowMillis int64) int32 {
	g, ready := &q.growth, q.ready()
	if nowMillis-g.sampledMillis >= growthSampleMillis {
		g.sample(nowMillis, q.meter.counts[AckCount], q.vhost.meter.counts[AckCount])
	}
	if g.perSecond == 0 || ready < g.base {
		g.base = ready
		return 0
	}
	grown := max(0, ready-g.base-q.held()) // so many keep them busy
	return int32(min(1000*int64(grown)/g.perSecond, growthMillisMax))
}

func (g *growth) sample(nowMillis int64, acks, vhostAcks uint64) {
	millis, settled, all := nowMillis-g.sampledMillis, int64(acks-g.acks), int64(vhostAcks-g.vhostAcks)
	switch {
	case settled >= lagVeryQuick*millis, settled >= millis && all >= growthBusy*millis:
		g.perSecond, g.quickMillis = 1000*settled/millis, nowMillis
	case nowMillis-g.quickMillis > growthPatienceMillis:
		g.perSecond = 0
	}
	g.sampledMillis, g.acks, g.vhostAcks = nowMillis, acks, vhostAcks
}
