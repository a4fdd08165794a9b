package command

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/piecewise"
)

// ItemKind is the type of an item, which is one element of a log entry. The numbers are part of the
// log format and must never change.
type ItemKind uint8

// Kinds of items. Each is described at the function that encodes it, such as AppendBatch.
const (
	ItemBatch ItemKind = iota + 1
	ItemOriginOpen
	ItemOriginDown
	ItemTick
	ItemMark
	ItemVerify
	ItemFeatureLevel
	ItemClockLag
	ItemResources
	ItemLayout
	ItemSeed
	ItemClockStep
)

var itemNames = [...]string{
	ItemBatch:        "batch",
	ItemOriginOpen:   "origin open",
	ItemOriginDown:   "origin down",
	ItemTick:         "tick",
	ItemMark:         "mark",
	ItemVerify:       "verify",
	ItemFeatureLevel: "feature level",
	ItemClockLag:     "clock lag",
	ItemResources:    "resources",
	ItemLayout:       "layout",
	ItemSeed:         "seed",
	ItemClockStep:    "clock step",
}

func (k ItemKind) String() string {
	if int(k) < len(itemNames) && itemNames[k] != "" {
		return itemNames[k]
	}
	return fmt.Sprintf("item kind %d", uint8(k))
}

// level returns the feature level that introduced the kind, or 0 if the kind is unknown.
func (k ItemKind) level() uint32 {
	switch {
	case k >= ItemBatch && k <= ItemFeatureLevel:
		return 1
	case k == ItemClockLag:
		return feature.Level3
	case k == ItemResources, k == ItemLayout:
		return feature.Level5
	case k == ItemSeed:
		return feature.Level6
	case k == ItemClockStep:
		return feature.ClockSteps
	}
	return 0
}

// Item is a decoded item. Fields that its kind does not have are zero.
type Item struct {
	Kind      ItemKind
	SizeBytes int            // encoded size, including the header
	Origin    Origin         // for ItemBatch, ItemOriginOpen and ItemOriginDown
	Seq       uint64         // for ItemBatch
	Commands  []byte         // for ItemBatch; still encoded, and aliases the entry
	MarkIndex uint64         // for ItemVerify
	Voters    int            // for ItemVerify
	Reports   []DigestReport // for ItemVerify; sorted by node, one per node
	Level     uint32         // for ItemFeatureLevel
	Lag       ClockLag       // for ItemClockLag
	Resources Resources      // for ItemResources
	Layout    *Layout        // for ItemLayout
	Seed      *Seed          // for ItemSeed
	Step      *ClockStep     // for ItemClockStep
}

// ClockLag is how far the virtual clock of a term's leader is behind the voters' wall clocks. The
// virtual clock is the time that the leader puts into log entries.
type ClockLag struct {
	Term   uint64
	Millis uint32
}

// DigestReport is the digest (the hash of the whole state) that one replica computed at an
// ItemMark.
type DigestReport struct {
	Node string
	Hash [16]byte
}

const (
	itemHeadSizeBytes        = 1 + lengthBytes
	digestReportSizeBytesMin = 1 + 16
)

// AppendBatch appends an ItemBatch, which holds commands from one origin. An origin is a node in
// one boot, which is an incarnation of that node. Each element of commands is a concatenation of
// encoded commands. seq counts from 1 within a boot.
func AppendBatch(dst []byte, o Origin, seq uint64, commands ...[]byte) []byte {
	start := len(dst)
	dst = beginItem(dst, ItemBatch)
	dst = appendOrigin(dst, o)
	dst = binary.BigEndian.AppendUint64(dst, seq)
	for _, c := range commands {
		dst = piecewise.Append(dst, c)
	}
	return endItem(dst, start)
}

// AppendOriginOpen appends an ItemOriginOpen, which registers a boot of a node. It acts as batch 0
// of that boot.
func AppendOriginOpen(dst []byte, o Origin) []byte {
	return endItem(appendOrigin(beginItem(dst, ItemOriginOpen), o), len(dst))
}

// AppendOriginDown appends an ItemOriginDown, which closes an origin on its behalf. It has an
// effect only if the boot is the node's latest and is still open.
func AppendOriginDown(dst []byte, o Origin) []byte {
	return endItem(appendOrigin(beginItem(dst, ItemOriginDown), o), len(dst))
}

// AppendTick appends an ItemTick, which fires the deadlines up to the entry's time and continues
// bulk work, such as a large purge, that earlier entries did not finish.
func AppendTick(dst []byte) []byte { return endItem(beginItem(dst, ItemTick), len(dst)) }

// AppendMark appends an ItemMark, which makes every replica record its digest after the entry.
func AppendMark(dst []byte) []byte { return endItem(beginItem(dst, ItemMark), len(dst)) }

// AppendVerify appends an ItemVerify, which carries the digest reports for the ItemMark at log
// index markIndex and the number of voters (at most 65535). If a node has several reports, only its
// last one is kept.
//
// Every replica compares its own digest with the reports. A replica whose digest differs from the
// majority's reports the divergence to its node. If no digest has a majority, every replica reports
// the disagreement.
func AppendVerify(dst []byte, markIndex uint64, voters int, reports []DigestReport) []byte {
	reports = oneReportPerNode(reports)
	if voters < 0 || voters > math.MaxUint16 || len(reports) > math.MaxUint16 {
		panic(fmt.Sprintf("command: a verify of %d reports and %d voters was encoded", len(reports), voters))
	}
	start := len(dst)
	dst = beginItem(dst, ItemVerify)
	dst = binary.BigEndian.AppendUint64(dst, markIndex)
	dst = binary.BigEndian.AppendUint16(dst, uint16(voters))
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(reports)))
	for _, report := range reports {
		dst = appendShort(dst, report.Node)
		dst = append(dst, report.Hash[:]...)
	}
	return endItem(dst, start)
}

// oneReportPerNode returns the last report of each node, sorted by node, in a new slice.
func oneReportPerNode(reports []DigestReport) []DigestReport {
	sorted := slices.Clone(reports)
	slices.SortStableFunc(sorted, func(a, b DigestReport) int { return strings.Compare(a.Node, b.Node) })
	kept := sorted[:0]
	for i, report := range sorted {
		if i+1 == len(sorted) || sorted[i+1].Node != report.Node {
			kept = append(kept, report)
		}
	}
	return kept
}

// AppendFeatureLevel appends an ItemFeatureLevel, which raises the replicated feature level. A
// level that is not higher has no effect.
func AppendFeatureLevel(dst []byte, level uint32) []byte {
	return endItem(binary.BigEndian.AppendUint32(beginItem(dst, ItemFeatureLevel), level), len(dst))
}

// AppendClockLag appends an ItemClockLag, which stores lag in the state. A new leader uses it if it
// has no other information about its predecessor's clock.
func AppendClockLag(dst []byte, lag ClockLag) []byte {
	item := binary.BigEndian.AppendUint64(beginItem(dst, ItemClockLag), lag.Term)
	return endItem(binary.BigEndian.AppendUint32(item, lag.Millis), len(dst))
}

func beginItem(dst []byte, kind ItemKind) []byte { return append(dst, uint8(kind), 0, 0, 0, 0) }

func endItem(dst []byte, start int) []byte {
	payloadBytes := len(dst) - start - itemHeadSizeBytes
	if uint64(payloadBytes) > math.MaxUint32 {
		panic(fmt.Sprintf("command: an item of %d bytes was encoded", payloadBytes))
	}
	binary.BigEndian.PutUint32(dst[start+1:], uint32(payloadBytes))
	return dst
}

func appendOrigin(dst []byte, o Origin) []byte {
	return binary.BigEndian.AppendUint64(appendShort(dst, o.Node), o.Boot)
}

// splitItem splits the first item off b, without decoding it.
func splitItem(b []byte) (kind ItemKind, payload, rest []byte, err error) {
	if len(b) < itemHeadSizeBytes {
		return 0, nil, b, fmt.Errorf("command: item head: %w", errTruncated)
	}
	kind = ItemKind(b[0])
	length := binary.BigEndian.Uint32(b[1:])
	if uint64(length) > uint64(len(b)-itemHeadSizeBytes) {
		return kind, nil, b, fmt.Errorf("command: %v: %w", kind, errTruncated)
	}
	end := itemHeadSizeBytes + int(length)
	return kind, b[itemHeadSizeBytes:end:end], b[end:], nil
}

func decodeItem(kind ItemKind, payload []byte) (Item, error) {
	r := fieldReader{b: payload}
	it := Item{Kind: kind, SizeBytes: itemHeadSizeBytes + len(payload)}
	switch kind {
	case ItemBatch:
		it.Origin = r.readOrigin()
		it.Seq = r.readPositive()
		it.Commands = r.readRest()
	case ItemOriginOpen, ItemOriginDown:
		it.Origin = r.readOrigin()
	case ItemTick, ItemMark:
	case ItemVerify:
		it.MarkIndex = r.readUint64()
		it.Voters = int(r.readUint16())
		it.Reports = r.readReports()
	case ItemFeatureLevel:
		it.Level = r.readUint32()
	case ItemClockLag:
		it.Lag = ClockLag{Term: r.readUint64(), Millis: r.readUint32()}
	case ItemResources:
		it.Resources = r.readResources()
	case ItemLayout:
		it.Layout = r.readLayout()
	case ItemSeed:
		it.Seed = r.readSeed()
	case ItemClockStep:
		it.Step = r.readClockStep()
	default:
		r.err = errKind
	}
	if err := r.finish(); err != nil {
		return Item{}, fmt.Errorf("command: %v: %w", kind, err)
	}
	return it, nil
}

// readOrigin reads a node ID and a boot number. Neither may be zero, because an unset origin must
// not be added to the state.
func (r *fieldReader) readOrigin() Origin {
	o := Origin{Node: string(r.readShort()), Boot: r.readPositive()}
	if o.Node == "" && r.err == nil {
		r.err = errValue
	}
	return o
}

// readPositive reads a number that counts from 1.
func (r *fieldReader) readPositive() uint64 {
	n := r.readUint64()
	if n == 0 && r.err == nil {
		r.err = errValue
	}
	return n
}

// readReports reads digest reports. The nodes must be strictly ascending, so that none can vote
// twice.
func (r *fieldReader) readReports() []DigestReport {
	count := int(r.readUint16())
	if count == 0 || r.err != nil {
		return nil
	}
	if count*digestReportSizeBytesMin > len(r.b) {
		r.err = errTruncated
		return nil
	}
	reports := make([]DigestReport, count)
	for i := range reports {
		reports[i].Node = string(r.readShort())
		copy(reports[i].Hash[:], r.take(len(reports[i].Hash)))
		if i > 0 && reports[i].Node <= reports[i-1].Node && r.err == nil {
			r.err = errValue
		}
	}
	return reports
}
