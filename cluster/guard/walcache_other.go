//go:build !linux

package guard

import "github.com/hashicorp/raft-wal/types"

func uncache(types.WritableFile, int64) {}
