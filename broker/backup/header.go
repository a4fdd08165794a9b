package backup

import (
	"errors"
	"fmt"
	"hash/crc32"
	"time"
)

const (
	magic           = "TMQB"
	version         = 1
	headerBytesMax  = 64 << 10
	sectionBytesMax = 1 << 20
	sumBytes        = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrDamaged is wrapped by all errors about a corrupt file.
var ErrDamaged = errors.New("the file is corrupt or is not a TriageMQ backup")

// ErrVersion means that a newer version of TriageMQ wrote the file.
var ErrVersion = errors.New("the backup has a format version that this version of TriageMQ does not support")

// Header describes a backup. Fields are only ever added.
type Header struct {
	Cluster      string `json:"cluster"` // ID of the source cluster
	Node         string `json:"node"`    // name of the node that wrote the backup
	Index        uint64 `json:"index"`   // last log entry included
	Term         uint64 `json:"term"`
	FeatureLevel uint32 `json:"feature_level"` // older versions cannot restore a newer level
	Product      string `json:"product"`       // version that wrote the backup
	// Created is the time on the node's clock. The state may be slightly newer.
	Created time.Time `json:"created"`

	// MayBeStale is set if the node could not catch up with a leader, so that the backup may lack
	// confirmed messages. The fields below are set only in that case.
	MayBeStale bool `json:"may_be_stale,omitempty"`
	// StateTime is the time on the cluster's clock up to which the backup is complete.
	StateTime time.Time `json:"state_time,omitzero"`
	// LastLogIndex is set if the node's log has changes after Index. The backup lacks them, because
	// the node could not tell whether they were committed.
	LastLogIndex uint64 `json:"last_log_index,omitempty"`
}

func corruptf(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrDamaged, fmt.Errorf(format, args...))
}
