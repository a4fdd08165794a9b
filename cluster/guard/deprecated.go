package guard

import (
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/triagemq/triagemq/cluster/logstore"
)

// WriteBoundDefault has moved to package logstore.
//
// Deprecated: Use logstore.WriteBoundDefault.
const WriteBoundDefault = logstore.WriteBoundDefault

// ErrClosed has moved to package logstore.
//
// Deprecated: Use logstore.ErrClosed.
var ErrClosed = logstore.ErrClosed

// ErrCorrupt has moved to package logstore.
//
// Deprecated: Use logstore.ErrCorrupt.
var ErrCorrupt = logstore.ErrCorrupt

// ErrDamaged has moved to package logstore.
//
// Deprecated: Use logstore.ErrDataLoss.
var ErrDamaged = logstore.ErrDataLoss

// ErrHung has moved to package logstore.
//
// Deprecated: Use logstore.ErrHung.
var ErrHung = logstore.ErrHung

// LogStore has moved to package logstore.
//
// Deprecated: Use logstore.Store.
type LogStore = logstore.Store

// LogStoreConfig has moved to package logstore.
//
// Deprecated: Use logstore.Config.
type LogStoreConfig = logstore.Config

// StableStore has moved to package logstore.
//
// Deprecated: Use logstore.StableStore.
type StableStore = logstore.StableStore

// WAL has moved to package logstore.
//
// Deprecated: Use logstore.WAL.
type WAL = logstore.WAL

// OpenLogStore has moved to package logstore.
//
// Deprecated: Use logstore.Open.
func OpenLogStore(cfg logstore.Config) (*logstore.Store, error) { return logstore.Open(cfg) }

// NewStableStore has moved to package logstore.
//
// Deprecated: Use logstore.NewStableStore.
func NewStableStore(inner raft.StableStore, writeBound time.Duration, fatal func(error)) *logstore.StableStore {
	return logstore.NewStableStore(inner, writeBound, fatal)
}

// Open has moved to package logstore.
//
// Deprecated: Use logstore.SafeOpen.
func Open[T any](open func() (T, error)) (T, error) { return logstore.SafeOpen(open) }

// OpenWAL has moved to package logstore.
//
// Deprecated: Use logstore.OpenWAL.
func OpenWAL(dir string, segmentBytes int, log hclog.Logger) (*logstore.WAL, error) {
	return logstore.OpenWAL(dir, segmentBytes, log)
}

// ReadDurableIndex has moved to package logstore.
//
// Deprecated: Use logstore.ReadDurableIndex.
func ReadDurableIndex(dir string) (uint64, error) { return logstore.ReadDurableIndex(dir) }

// ReadWALSegment has moved to package logstore.
//
// Deprecated: Use logstore.ReadWALSegment.
func ReadWALSegment(dir string, info types.SegmentInfo, from, to uint64, visit func(*raft.Log) error) (last uint64, err error) {
	return logstore.ReadWALSegment(dir, info, from, to, visit)
}

// VerifyEntry has moved to package logstore.
//
// Deprecated: Use logstore.VerifyEntry.
func VerifyEntry(l *raft.Log) error { return logstore.VerifyEntry(l) }

// WALEntry has moved to package logstore.
//
// Deprecated: Use logstore.DecodeWALEntry.
func WALEntry(payload []byte) (raft.Log, error) { return logstore.DecodeWALEntry(payload) }

// ErrNotLarge is the former name of ErrUnsupported.
//
// Deprecated: Use ErrUnsupported.
var ErrNotLarge = ErrUnsupported
