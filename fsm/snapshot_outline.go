package fsm

import (
	"fmt"
	"io"
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/attribute"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/store"
)

// Outline is a copy of the state without messages, channels and consumers. It has everything that
// decides whether a change to the definitions is accepted, so a dry run can try changes on it.
// Sessions are part of it, because they own exclusive queues and count toward connection limits.
//
// An outline is never stored or sent to another node, so its encoding can change freely.
type Outline struct {
	applied, lastSerial, level5Index uint64
	nowMillis                        int64
	level                            uint32
	usersInitialized                 bool
	defaultQuotas                    Quotas
	objects                          []byte
	counts                           Counts
}

// OutlineScope says which queues a dry run refers to. An outline omits the queues that cannot
// affect its result, with their bindings, because they take most of the memory of a large state.
type OutlineScope struct {
	queues, vhosts map[string]bool
}

// NewOutlineScope returns a scope without any queue.
func NewOutlineScope() OutlineScope {
	return OutlineScope{queues: make(map[string]bool), vhosts: make(map[string]bool)}
}

// AddQueue adds the queues that have a name, in all virtual hosts.
func (sc OutlineScope) AddQueue(name string) { sc.queues[kernel.WithoutLineBreaks(name)] = true }

// AddVHost adds all queues of a virtual host.
func (sc OutlineScope) AddVHost(vhost string) { sc.vhosts[vhost] = true }

// narrow removes the queues that are neither in scope nor counted by a limit, and their bindings.
// The bindings of SNS topics and hash exchanges have limits too.
func (sc OutlineScope) narrow(all *allObjects) {
	counted := make(map[*queue]bool)
	for _, b := range all.bindings {
		if b.source.kind.Hashes() || b.source.isSNSTopic() {
			counted[b.dest.queue] = true
		}
	}
	omitted := func(q *queue) bool {
		inScope := sc.queues[q.name] || sc.vhosts[q.vhost.name]
		return !inScope && !q.vhost.limitsQueues() && !counted[q]
	}
	all.queues = slices.DeleteFunc(all.queues, omitted)
	all.bindings = slices.DeleteFunc(all.bindings, func(b *binding) bool {
		return b.dest.queue != nil && omitted(b.dest.queue)
	})
}

// limitsQueues reports whether a limit of the virtual host counts all of its queues.
func (v *vhost) limitsQueues() bool {
	return v.queuesMax != command.NoLimit || v.quotas.MetadataBytes != command.NoLimit
}

// Outline copies the state in time that does not depend on the number of messages.
func (s *State) Outline(scope OutlineScope) *Outline {
	version := record.VersionAt(s.env.Level)
	all := s.collectObjects()
	scope.narrow(&all)
	b := s.encodeKinds(nil, outlineKinds(), &all)
	b = encodeOutlines(b, version, all.sessions, (*session).encodeOutline)
	b = encodeOutlines(b, version, all.exchanges, (*exchange).encodeOutline)
	b = encodeOutlines(b, version, all.queues, (*queue).encodeOutline)
	b = kernel.EncodeAll(b, version, all.bindings)
	return &Outline{
		applied: s.applied, lastSerial: s.env.LastSerial, level5Index: s.level5Index, nowMillis: s.env.NowMillis,
		level: s.env.Level, usersInitialized: s.users.Initialized, defaultQuotas: s.defaultQuotas, objects: b,
		counts: Counts{
			Exchanges: len(all.exchanges), Queues: len(all.queues), Bindings: len(all.bindings), Sessions: len(all.sessions),
		},
	}
}

// outlineKinds returns the kinds that an outline has in their usual encoding.
func outlineKinds() []objectKind {
	return slices.DeleteFunc(slices.Clone(objectKinds), func(kind objectKind) bool { return !kind.inOutline })
}

func encodeOutlines[T any](dst []byte, version record.Version, objects []T, encode func(T, []byte) []byte) []byte {
	dst = record.PutUint(dst, uint64(len(objects)))
	for _, o := range objects {
		dst = version.End(encode(o, dst))
	}
	return dst
}

func (ses *session) encodeOutline(dst []byte) []byte {
	idle := *ses
	idle.isolation = isolation{}
	return idle.Encode(dst)
}

func (x *exchange) encodeOutline(dst []byte) []byte {
	idle := *x
	idle.DeadlineMillis = 0
	return idle.Encode(dst)
}

func (q *queue) encodeOutline(dst []byte) []byte {
	dst = record.PutText(record.PutText(record.PutUint(dst, q.serial), q.vhost.name), q.name)
	dst = append(dst, record.Bits(q.durable, q.autoDelete, q.attributes.Revision != 0))
	dst = record.PutText(record.PutUint(dst, q.owner.serialOrZero()), q.arguments)
	dst = q.attributes.Encode(record.PutText(dst, q.overrides))
	if q.stream != nil {
		dst = record.PutUint(dst, uint64(q.stream.PartitionCount()))
	}
	return dst
}

// Index returns the index of the last log entry that the outline reflects.
func (o *Outline) Index() uint64 { return o.applied }

// Counts returns the numbers of exchanges, queues, bindings and sessions in the outline.
func (o *Outline) Counts() Counts { return o.counts }

// SizeBytes returns the size of the outline's encoding.
func (o *Outline) SizeBytes() int { return len(o.objects) }

// WriteTo writes the outline as a snapshot in which all queues and streams are empty.
func (o *Outline) WriteTo(w io.Writer) (int64, error) {
	s, err := o.restore()
	if err != nil {
		return 0, fmt.Errorf("fsm: cannot restore the outline of the state: %w", err)
	}
	return s.Freeze().WriteTo(w)
}

func (o *Outline) restore() (*State, error) {
	s := newEmpty(Options{})
	s.applied, s.env.LastSerial, s.level5Index, s.env.NowMillis = o.applied, o.lastSerial, o.level5Index, o.nowMillis
	s.env.Level, s.users.Initialized, s.defaultQuotas = o.level, o.usersInitialized, o.defaultQuotas
	s.store = store.New(s.options.Chunks)
	s.store.SetTime(s.env.NowMillis)
	r := &restorer{
		Reader: record.Reader{Rest: o.objects, Version: record.VersionAt(o.level), Level: o.level, LastSerial: o.lastSerial},
		s:      s, vhosts: s.vhosts, sessions: make(map[uint64]*session),
	}
	r.restoreKinds(outlineKinds())
	r.Records(r.session)
	r.Records(r.exchange)
	for _, x := range s.collectObjects().exchanges {
		x.ids = s.openWindow(x.vhost, x.serial, x.deduplication())
	}
	partitions := make(map[*partition]int)
	r.Records(func() { r.queueOutline(partitions) })
	for _, q := range slices.Clone(s.streams.all) { // New serials keep this list sorted only now.
		s.growTopic(q, partitions[q])
	}
	r.Records(r.binding)
	return s, r.Err
}

// queueOutline reads what queue.encodeOutline wrote, and adds the queue as if it were new. It
// notes how many partitions a stream must get.
func (r *restorer) queueOutline(partitions map[*partition]int) {
	q := &queue{serial: r.Serial(), vhost: r.vhostNamed(), name: r.Text()}
	flag := r.Flags()
	q.durable, q.autoDelete = flag(0), flag(1)
	q.owner = r.sessions[r.Uint(r.s.env.LastSerial)]
	q.arguments, q.overrides = r.Table(), r.Table()
	q.attributes = attribute.Restore(&r.Reader, flag(2), false)
	args, fault := arguments.ParseQueue(kernel.TableOf(q.arguments), q.name, r.s.env.Level)
	if r.Err != nil || fault != "" {
		r.Fail(record.ErrValue)
		return
	}
	args.Deduplication = q.attributes.Deduplication(args.Deduplication)
	q.args = args
	r.s.insertQueue(q)
	if q.stream != nil {
		partitions[q.stream] = int(r.Uint(PartitionsMax))
	}
}
