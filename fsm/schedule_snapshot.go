package fsm

import (
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/feature"
)

// encodeDefaultsAndSchedules encodes the defaults of the virtual hosts, the schedules, each with
// its progress, and the feeds. They share one list, so that schedules and feeds add nothing to a
// snapshot that has none.
func (s *State) encodeDefaultsAndSchedules(dst []byte, version recordVersion) []byte {
	defaults := s.sortedDefaults()
	dst = putUint(dst, uint64(len(defaults)+len(s.schedules.sorted)+len(s.feeds)))
	for _, d := range defaults {
		dst = version.endRecord(d.encode(dst))
	}
	// Growing the buffer step by step would copy the payloads several times while Apply waits.
	dst = slices.Grow(dst, s.schedules.sizeBytes+512*len(s.schedules.sorted))
	for _, sc := range s.schedules.sorted {
		dst = version.endRecord(sc.encode(dst))
		dst = version.endRecord(sc.progress.encode(dst))
	}
	for _, f := range s.feeds {
		dst = version.endRecord(f.encode(dst))
	}
	return dst
}

func (r *restorer) defaultsOrSchedule() {
	switch {
	case len(r.b) > 0 && r.b[0] == objectSchedule:
		r.schedule()
	case len(r.b) > 0 && r.b[0] == objectFeed && r.s.level >= feature.Level5:
		r.feed()
	default:
		r.vhostDefaults()
	}
}

func (sc *schedule) encode(dst []byte) []byte {
	d := &sc.definition
	dst = putText(putText(append(dst, objectSchedule), sc.vhost.name), sc.name)
	dst = putUint(putText(dst, sc.owner.name), sc.owner.account)
	dst = putText(putText(dst, d.Cron), d.Zone)
	dst = putInt(putInt(dst, sc.startMillis), d.LateLimitMillis)
	dst = putText(putText(dst, d.Exchange), d.RoutingKey)
	return putText(putText(dst, d.Properties), d.Body)
}

func (p *scheduleProgress) encode(dst []byte) []byte {
	dst = putUint(append(dst, objectScheduleProgress), p.version)
	dst = append(dst, bits(p.paused, p.last.Manual))
	dst = putInt(putInt(dst, p.afterMillis), p.nextMillis)
	dst = putInt(putInt(dst, p.last.DueMillis), p.last.AtMillis)
	dst = putText(putUint(dst, uint64(p.last.Outcome)), p.last.Reason)
	dst = putUint(putUint(putUint(dst, p.runs), p.failed), p.missed)
	return putField(dst, fieldScheduleEarlierRuns, p.encodeEarlierRuns())
}

// schedule reads a schedule and its progress.
func (r *restorer) schedule() {
	r.kind(objectSchedule)
	sc := &schedule{vhost: r.vhostNamed(), name: r.text(), owner: actor{r.text(), r.uint(r.s.lastSerial)}}
	d := &sc.definition
	d.Cron, d.Zone, sc.startMillis, d.LateLimitMillis = r.text(), r.text(), r.int(), r.int()
	d.Exchange, d.RoutingKey = r.text(), r.text()
	d.Properties, d.Body = slices.Clone(r.bytes()), append([]byte(nil), r.bytes()...)
	r.endRecord()
	r.scheduleProgress(&sc.progress)
	switch {
	case r.err != nil:
	case r.s.schedules.named(sc.vhost.name, sc.name) != nil:
		r.fail(errSnapshotReference)
	case checkScheduleDefinition(d) != nil:
		r.fail(errSnapshotValue)
	default:
		r.s.addSchedule(sc)
	}
}

func (r *restorer) scheduleProgress(p *scheduleProgress) {
	r.kind(objectScheduleProgress)
	p.version = r.serial()
	flag := r.flags()
	p.paused, p.last.Manual = flag(0), flag(1)
	p.afterMillis, p.nextMillis = r.int(), r.int()
	p.last.DueMillis, p.last.AtMillis = r.int(), r.int()
	p.last.Outcome, p.last.Reason = RunOutcome(r.uint(uint64(runOutcomeCount-1))), r.text()
	p.runs, p.failed, p.missed = r.uint(math.MaxUint64), r.uint(math.MaxUint64), r.uint(math.MaxUint64)
	r.field(fieldScheduleEarlierRuns, func() { p.earlier = r.earlierRuns() })
}

// checkSchedules verifies the list of schedules, and returns the number of objects in it.
func (k *checker) checkSchedules() (objects int) {
	l, sizeBytes := &k.s.schedules, 0
	for _, sc := range l.sorted {
		sizeBytes += scheduleBytes(&sc.definition)
		if k.s.vhosts[sc.vhost.name] != sc.vhost || l.named(sc.vhost.name, sc.name) != sc {
			k.failf("schedule %q is out of order, or belongs to a deleted virtual host", sc.name)
		}
		if p := &sc.progress; p.nextMillis != 0 && (p.paused || p.nextMillis <= p.afterMillis) {
			k.failf("schedule %q has a next run although it is paused, or one that it has already passed", sc.name)
		}
	}
	if sizeBytes != l.sizeBytes {
		k.failf("the schedules count %d bytes, and have %d", l.sizeBytes, sizeBytes)
	}
	return 2 * len(l.sorted)
}
