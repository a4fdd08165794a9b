package fsm

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// An origin's record, one per node:
//
//	           OriginOpen(boot > highest)
//	(none) ────────────────────────────────► open ◄──┐
//	                                         │  │    │ OriginOpen(boot > highest): the older boot's sessions are closed first
//	                  OriginDown(this boot)  │  └────┘
//	                                         ▼
//	                                       closed ──► open, by OriginOpen(boot > highest) alone
//
// The closed record stays for ever: a delayed OriginOpen or batch of an old boot must find it.
type origin struct {
	cold
	node     string
	boot     uint64
	open     bool
	last     uint64 // number of the last batch applied
	begun    int    // commands of the next one that are applied
	sessions map[uint32]*session
	recent   *channel // of its last command, as they come in runs; nil once any has ended (not observable)
	churn    Churn    // since this replica has its state
	counts   Counters // the same of what its clients did
	sizes    Sizes    // of the messages that they published

	unroutableDelayed uint64 // see countUnroutableDelayed (not observable)

	work   int // that the entry worked in has done for it
	worked uint64
}

// OriginInfo is the record of one node's highest boot.
type OriginInfo struct {
	command.Origin
	Open bool
	Last uint64 // number of the last batch applied
}

// OriginChurn is what clients of one node began and ended since this replica has its state.
type OriginChurn struct {
	Node string
	Churn
}

// Churn counts beginnings and ends.
type Churn struct {
	ConnectionsCreated, ConnectionsClosed        uint64
	ChannelsCreated, ChannelsClosed              uint64
	QueuesDeclared, QueuesCreated, QueuesDeleted uint64
}

// Churn lists the churn of all nodes, ordered by node. Queues that end without a client's doing count for no node.
func (s *State) Churn() []OriginChurn {
	churn := make([]OriginChurn, 0, len(s.origins))
	for _, node := range slices.Sorted(maps.Keys(s.origins)) {
		churn = append(churn, OriginChurn{node, s.origins[node].churn})
	}
	return churn
}

// ClientCounters counts what a node's clients did since this replica has its state, and the sizes of what they published. It has no PublishInCount and PublishOutCount.
func (s *State) ClientCounters(node string) (Counters, Sizes) {
	if o := s.origins[node]; o != nil {
		return o.counts, o.sizes
	}
	return Counters{}, Sizes{}
}

// Origins lists all, ordered by node.
func (s *State) Origins() []OriginInfo {
	infos := make([]OriginInfo, 0, len(s.origins))
	for _, node := range slices.Sorted(maps.Keys(s.origins)) {
		infos = append(infos, s.origins[node].info())
	}
	return infos
}

// Origin returns one node's record.
func (s *State) Origin(node string) (OriginInfo, bool) {
	o := s.origins[node]
	if o == nil {
		return OriginInfo{}, false
	}
	return o.info(), true
}

func (o *origin) info() OriginInfo {
	return OriginInfo{Origin: o.name(), Open: o.open, Last: o.last}
}

func (o *origin) name() command.Origin { return command.Origin{Node: o.node, Boot: o.boot} }

func (s *State) openOrigin(name command.Origin) {
	o := s.origins[name.Node]
	if o == nil {
		o = &origin{node: name.Node}
		s.origins[name.Node] = o
	}
	if name.Boot <= o.boot {
		return
	}
	if o.open {
		s.closeOrigin(o)
	}
	o.boot, o.open, o.last, o.begun = name.Boot, true, 0, 0
	o.sessions = make(map[uint32]*session)
	s.touch(o)
	s.findMine()
	if s.mine == o {
		s.emitNode(Effect{Kind: OriginOpened})
	}
}

func (s *State) downOrigin(name command.Origin) {
	if o := s.origins[name.Node]; o != nil && o.open && o.boot == name.Boot {
		s.closeOrigin(o)
	}
}

// closeOrigin ends the sessions of a boot whose node was lost: that is nobody's failure, so nothing is counted.
func (s *State) closeOrigin(o *origin) {
	wasMine := s.mine == o
	// The local node is told once, not per session: what its sessions held is going on elsewhere already.
	s.mine = nil
	ending := make([]*session, 0, len(o.sessions))
	for _, conn := range slices.Sorted(maps.Keys(o.sessions)) {
		ending = append(ending, o.sessions[conn])
	}
	s.endSessions(ending, lostByNode)
	o.open = false
	s.touch(o)
	s.findMine()
	if wasMine {
		s.emitNode(Effect{Kind: OriginClosed})
	}
}

// applyBatch applies an origin batch if and only if it is the next one.
func (s *State) applyBatch(it *command.Item) {
	o := s.origins[it.Origin.Node]
	if o == nil || !o.open || o.boot != it.Origin.Boot || it.Seq <= o.last {
		return
	}
	if it.Seq != o.last+1 {
		if s.mine == o {
			s.emitNode(Effect{Kind: BatchGap, Seq: o.last + 1})
		}
		return
	}
	s.touch(o)
	e := Effect{Kind: BatchApplied, Seq: it.Seq}
	if sizeBytes, done := s.applyCommands(o, it); done {
		o.last, o.begun = it.Seq, 0
	} else {
		e.Kind, e.Count = BatchBegun, uint32(sizeBytes)
	}
	if s.mine == o {
		s.emitNode(e)
	}
}

// applyCommands applies those of a batch that earlier entries have not applied, until the entry has done enough for the origin. sizeBytes is that of those that it applied.
func (s *State) applyCommands(o *origin, it *command.Item) (sizeBytes int, done bool) {
	if o.worked != s.index {
		o.work, o.worked = 0, s.index
	}
	s.work = o.work
	rest := it.Commands
	for number := 0; len(rest) > 0; number++ {
		s.doing = doing{batch: it, number: number}
		kind, ref, payload, next, err := command.DecodeHead(rest)
		mustDecode(s.index, err)
		size := len(rest) - len(next)
		if rest = next; number < o.begun {
			continue
		}
		sizeBytes += size
		s.doing.kind = kind
		s.applyCommand(o, kind, ref, payload)
		s.dispatchWoken()
		s.fireDue()
		if s.work >= s.limits.work && s.level >= feature.Level3 {
			o.begun = number + 1
			break
		}
	}
	o.work, s.doing = s.work, doing{}
	return sizeBytes, len(rest) == 0
}
