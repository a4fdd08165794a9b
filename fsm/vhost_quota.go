package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/store"
)

// A virtual host's usage is the sum over its queues, delayed exchanges and streams. The store keeps
// the first two current through store.Queue.CountIn, and State.recountStream adds the third. Usage
// is known at every feature level, and State.admit compares it with the quotas. Job records take
// only what the usage leaves of a quota (see job_records.go).

// Usage is a number of stored messages and their size. A message counts once for each queue, stream
// or delayed exchange that holds it, with its body, properties, exchange and routing key.
type Usage = store.Usage

// Quotas limits what a virtual host may store and publish. NoLimit means that a quota is not set.
// The nodes enforce PublishRate before a message reaches the log.
type Quotas struct {
	Bytes, Messages int64
	PublishRate     int64 // messages per second
	MetadataBytes   int64 // see vhost_metadata.go
}

func noQuotas() Quotas {
	return Quotas{command.NoLimit, command.NoLimit, command.NoLimit, command.NoLimit}
}

// limitsStorage reports whether there is a quota for bytes or for messages.
func (q *Quotas) limitsStorage() bool { return q.Bytes >= 0 || q.Messages >= 0 }

func (s *State) putQuota(c *command.PutQuota) *refusal {
	if c.VHost == "" {
		return s.defaultQuotas.set(c, s.env.Level)
	}
	v := s.vhosts[c.VHost]
	if v == nil {
		return kernel.NoVHost(c.VHost)
	}
	s.env.MarkDirty(v)
	r := v.quotas.set(c, s.env.Level)
	s.reportRate(v.name, v.quotas.PublishRate)
	s.configureJobRecords(v)
	return r
}

func (q *Quotas) set(c *command.PutQuota, level uint32) *refusal {
	value := max(c.Value, command.NoLimit)
	switch c.Name {
	case command.QuotaBytes:
		q.Bytes = value
	case command.QuotaMessages:
		q.Messages = value
	case command.QuotaPublishRate:
		q.PublishRate = value
	case command.QuotaMetadataBytes:
		if level < feature.Level6 {
			return refuse(NotYet, "%s", feature.NotYet("the quota "+c.Name, feature.Level6, level))
		}
		q.MetadataBytes = value
	default:
		return refuse(PreconditionFailed, "unknown quota '%s'; the quotas are %s, %s, %s and %s",
			c.Name, command.QuotaBytes, command.QuotaMessages, command.QuotaPublishRate, command.QuotaMetadataBytes)
	}
	return nil
}

// checkQuota refuses a change that would take the virtual host's usage above a quota. A change that
// does not add to the usage is allowed even above the quota.
func (v *vhost) checkQuota(change Usage) *refusal {
	switch {
	case exceedsQuota(v.quotas.Messages, v.usage.Messages, change.Messages):
		return kernel.RefuseAtQuota(command.QuotaMessages, v.quotas.Messages,
			"vhost '%s' stores %d messages and cannot take %d more", v.name, v.usage.Messages, change.Messages)
	case exceedsQuota(v.quotas.Bytes, v.usage.Bytes, change.Bytes):
		return kernel.RefuseAtQuota(command.QuotaBytes, v.quotas.Bytes,
			"vhost '%s' stores %d bytes and cannot take %d more", v.name, v.usage.Bytes, change.Bytes)
	}
	return nil
}

func exceedsQuota(quota, used, change int64) bool {
	return quota >= 0 && change > 0 && used+change > quota
}

// countFor makes a generation's messages count toward the usage of v, which may be nil.
func (gen *generation) countFor(v *vhost) {
	gen.vhost = v
	if v == nil {
		gen.messages.CountIn(nil)
	} else {
		gen.messages.CountIn(&v.usage)
	}
}

// orphan detaches a generation from its deleted queue or exchange. Its messages count until they
// are gone. Otherwise a tenant could store any amount by receiving messages and then deleting their
// queue. Snapshots below feature level 5 cannot record that.
func (s *State) orphan(gen *generation, reason removalReason) {
	gen.queue, gen.exchange, gen.deletedAs = nil, nil, reason
	if s.env.Level < feature.Level5 {
		gen.countFor(nil)
	}
	s.drain(gen)
}

// releaseOrphans stops counting the orphaned generations of a deleted virtual host.
func (s *State) releaseOrphans(v *vhost) {
	//fsm:unordered generations do not affect one another
	for _, gen := range s.generations {
		if gen.vhost == v {
			gen.countFor(nil)
		}
	}
}

// encode returns the value of a snapshot field, which is empty if no quota is set.
func (q *Quotas) encode() []byte {
	if *q == noQuotas() {
		return nil
	}
	value := record.PutInt(record.PutInt(record.PutInt(nil, q.Bytes), q.Messages), q.PublishRate)
	if q.MetadataBytes != command.NoLimit {
		value = record.PutInt(value, q.MetadataBytes)
	}
	return value
}

func (r *restorer) quotas() Quotas {
	q := Quotas{Bytes: r.Limit(), Messages: r.Limit(), PublishRate: r.Limit(), MetadataBytes: command.NoLimit}
	if len(r.Rest) > 0 && r.Level >= feature.Level6 {
		q.MetadataBytes = r.Limit()
	}
	if q == noQuotas() {
		r.Fail(record.ErrField)
	}
	return q
}

// orphanVHost names the virtual host for which an orphaned generation counts.
type orphanVHost struct {
	generation uint64
	vhost      string
}

func encodeOrphanVHosts(orphans []*generation) (value []byte) {
	for _, gen := range orphans {
		if gen.vhost != nil {
			value = record.PutText(record.PutUint(value, gen.serial), gen.vhost.name)
		}
	}
	return value
}

func (r *restorer) readOrphanVHosts() {
	for len(r.Rest) > 0 && r.Err == nil {
		r.orphanVHosts = append(r.orphanVHosts, orphanVHost{r.Serial(), r.Text()})
	}
}

func (r *restorer) linkOrphanVHosts() {
	for _, o := range r.orphanVHosts {
		gen, v := r.s.generations[o.generation], r.vhosts[o.vhost]
		if gen == nil || gen.vhost != nil || v == nil {
			r.Fail(record.ErrReference)
			return
		}
		gen.countFor(v)
	}
}

// checkUsage recomputes the usage of every virtual host. The store's own check recomputes that of
// each generation from its messages.
func (k *checker) checkUsage() {
	usage := make(map[*vhost]Usage)
	add := func(v *vhost, more Usage) {
		more.Add(usage[v])
		usage[v] = more
	}
	for _, gen := range kernel.BySerial(k.s.generations) {
		add(gen.vhost, gen.messages.Usage())
		switch {
		case gen.queue != nil && gen.vhost != gen.queue.vhost, gen.exchange != nil && gen.vhost != gen.exchange.vhost:
			k.Failf("generation %d does not count for its own virtual host", gen.serial)
		case gen.vhost != nil && gen.vhost.Removed():
			k.Failf("generation %d counts for a deleted virtual host", gen.serial)
		}
	}
	for _, p := range k.s.streams.all {
		if !p.queue.isJobStream() {
			add(p.queue.vhost, p.usage())
		}
	}
	for _, v := range kernel.BySerial(k.s.vhosts) {
		if v.usage != usage[v] {
			k.Failf("virtual host %d: recomputed usage is %+v, but the stored total is %+v", v.serial, usage[v], v.usage)
		}
	}
}
