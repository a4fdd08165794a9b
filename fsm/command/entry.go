package command

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/piecewise"
)

// A log entry consists of a version byte, the leader's timestamp and a list of items. An item is
// either a batch of commands, or a control record that opens or closes an origin (one incarnation
// of a node, see Origin), advances the clock or compares replicas.

// entryVersion is the newest version of the entry encoding. Older versions must stay readable
// permanently.
const entryVersion = 1

const entryHeadSizeBytes = 1 + 8

var errLevelTooLow = errors.New("requires a feature level that the cluster has not reached")

// AppendEntry appends a log entry that consists of the encoded items. timeMillis is the leader's
// timestamp in Unix milliseconds. The state machine's clock (the virtual clock) advances to that
// time, and never goes backward.
func AppendEntry(dst []byte, timeMillis int64, items [][]byte) []byte {
	dst = append(dst, entryVersion)
	dst = binary.BigEndian.AppendUint64(dst, uint64(timeMillis))
	for _, encoded := range items {
		dst = piecewise.Append(dst, encoded)
	}
	return dst
}

// OpenEntry decodes an entry's header and returns a reader for its items.
func OpenEntry(b []byte) (timeMillis int64, items ItemReader, err error) {
	if len(b) < entryHeadSizeBytes {
		return 0, ItemReader{}, fmt.Errorf("command: entry: %w", errTruncated)
	}
	if b[0] != entryVersion {
		return 0, ItemReader{}, fmt.Errorf("command: entry: unknown version %d", b[0])
	}
	return int64(binary.BigEndian.Uint64(b[1:])), ItemReader{b[entryHeadSizeBytes:]}, nil
}

// ItemReader iterates over the items of an entry.
type ItemReader struct{ rest []byte }

// Next decodes the next item. ok is false at the end of the entry, and on an error.
func (r *ItemReader) Next() (it Item, ok bool, err error) {
	if len(r.rest) == 0 {
		return Item{}, false, nil
	}
	kind, payload, rest, err := splitItem(r.rest)
	if err != nil {
		return Item{}, false, err
	}
	if it, err = decodeItem(kind, payload); err != nil {
		return Item{}, false, err
	}
	r.rest = rest
	return it, true, nil
}

// CheckEntry returns a *feature.LevelError if an entry raises the feature level beyond what this
// program supports. Applying such an entry would make this replica diverge from its peers, so
// callers must check every entry before they apply it. A malformed entry passes this check, and
// applying it panics.
func CheckEntry(entry []byte) error {
	_, items, err := OpenEntry(entry)
	for err == nil && len(items.rest) > 0 {
		var kind ItemKind
		var payload []byte
		if kind, payload, items.rest, err = splitItem(items.rest); err != nil || kind != ItemFeatureLevel {
			continue
		}
		if it, err := decodeItem(kind, payload); err == nil && it.Level > feature.LevelMax {
			return &feature.LevelError{Level: it.Level}
		}
	}
	return nil
}

// CheckItem decodes an item completely and returns the first error. The leader checks every item
// from a follower before it proposes the item, because everything in the log must decode, and an
// unsupported feature level would stop every replica that runs this version.
func CheckItem(encoded []byte) error { return CheckItemAt(encoded, feature.LevelMax) }

// CheckItemAt is like CheckItem, but also rejects items and commands that need a higher feature
// level than the given one. A server may still be downgraded to a version that could not decode
// them.
func CheckItemAt(encoded []byte, level uint32) error {
	kind, payload, rest, err := splitItem(encoded)
	if err != nil {
		return err
	}
	if len(rest) != 0 {
		return fmt.Errorf("command: %v: %w", kind, errTrailing)
	}
	it, err := decodeItem(kind, payload)
	if err != nil {
		return err
	}
	if it.Level > feature.LevelMax {
		return fmt.Errorf("command: %v %d: %w", kind, it.Level, errValue)
	}
	if kind.level() > level {
		return fmt.Errorf("command: %v: %w", kind, errLevelTooLow)
	}
	for n, b := 0, it.Commands; len(b) > 0; n++ {
		if b, err = checkFirstCommand(b, level); err != nil {
			return fmt.Errorf("command %d of batch %d of %s, boot %d: %w", n, it.Seq, it.Origin.Node, it.Origin.Boot, err)
		}
	}
	return nil
}

// checkFirstCommand checks the first command in commands and returns the others.
func checkFirstCommand(commands []byte, level uint32) (rest []byte, err error) {
	kind, ref, payload, rest, err := DecodeHead(commands)
	if err != nil {
		return nil, err
	}
	if err := checkCommand(kind, ref, payload); err != nil {
		return nil, err
	}
	if newest := NewestKind(kind, payload); newest.Level() > level {
		return nil, fmt.Errorf("command: %v: %w", newest, errLevelTooLow)
	}
	return rest, nil
}

// BatchOrigin returns the origin and sequence number of an encoded batch item. ok is false for
// other items.
func BatchOrigin(encoded []byte) (o Origin, seq uint64, ok bool) {
	it, ok := DecodeBatch(encoded)
	return it.Origin, it.Seq, ok
}

// DecodeBatch decodes a batch item, but not its commands. ok is false for other items.
func DecodeBatch(encoded []byte) (it Item, ok bool) {
	kind, payload, _, err := splitItem(encoded)
	if err != nil || kind != ItemBatch {
		return Item{}, false
	}
	it, err = decodeItem(kind, payload)
	return it, err == nil
}
