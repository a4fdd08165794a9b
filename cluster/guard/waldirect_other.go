//go:build !linux

package guard

import "github.com/hashicorp/raft-wal/types"

// withDirectWrites changes nothing here.
func withDirectWrites(inner types.VFS) types.VFS { return inner }
