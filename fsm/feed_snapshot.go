package fsm

import (
	"math"

	"github.com/triagemq/triagemq/fsm/stream"
)

// Feeds follow the schedules in their list (see State.encodeDefaultsAndSchedules).

func (f *feed) encode(dst []byte) []byte {
	d := &f.definition
	dst = putText(putText(append(dst, objectFeed), f.vhost.name), f.name)
	dst = putUint(putText(dst, f.owner.name), f.owner.account)
	dst = append(dst, bits(f.paused, d.RouteByKey, d.SkipUnroutable))
	dst = putText(putText(putText(dst, d.Topic), d.Exchange), d.RoutingKey)
	dst = putUint(putInt(dst, d.FromMillis), f.version)
	dst = putUint(putUint(putUint(dst, f.counts.Jobs), f.counts.Skipped), f.counts.Missed)
	dst = putUint(dst, uint64(len(f.positions)))
	for _, p := range f.positions {
		dst = putInt(putUint(putUint(dst, p.stream), p.next.Offset), p.next.TimeMillis)
		dst = putText(putUint(dst, uint64(p.hold.Cause)), p.hold.Reason)
	}
	return dst
}

func (r *restorer) feed() {
	r.kind(objectFeed)
	f := &feed{vhost: r.vhostNamed(), name: r.text(), owner: actor{r.text(), r.uint(r.s.lastSerial)}}
	d, flag := &f.definition, r.flags()
	f.paused, d.RouteByKey, d.SkipUnroutable = flag(0), flag(1), flag(2)
	d.Topic, d.Exchange, d.RoutingKey = r.text(), r.text(), r.text()
	d.FromMillis, f.version = r.int(), r.serial()
	f.counts = FeedCounts{r.uint(math.MaxUint64), r.uint(math.MaxUint64), r.uint(math.MaxUint64)}
	r.each(func() {
		f.positions = append(f.positions, feedPosition{
			stream: r.uint(r.s.lastSerial),
			next:   stream.Position{Offset: r.uint(math.MaxInt64), TimeMillis: r.int()},
			hold:   FeedHold{FeedCause(r.uint(uint64(feedCauseCount - 1))), r.text()},
		})
	})
	switch {
	case r.err != nil:
	case r.s.feeds.named(f.vhost.name, f.name) != nil:
		r.fail(errSnapshotReference)
	case checkFeedDefinition(f.name, d) != nil:
		r.fail(errSnapshotValue)
	default:
		r.s.addFeed(f)
	}
}

// checkFeeds verifies the list of feeds, and returns the number of objects in it.
func (k *checker) checkFeeds() (objects int) {
	for _, f := range k.s.feeds {
		if k.s.vhosts[f.vhost.name] != f.vhost || k.s.feeds.named(f.vhost.name, f.name) != f {
			k.failf("feed %q is out of order, or belongs to a deleted virtual host", f.name)
		}
	}
	return len(k.s.feeds)
}
