//go:build !linux

package guard

import (
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/types"
)

// withDirectWrites changes nothing here.
func withDirectWrites(inner types.VFS, _ hclog.Logger) types.VFS { return inner }

func newBlocks() *blocks { return &blocks{make([]byte, blocksBytes)} }
