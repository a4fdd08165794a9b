//go:build !linux

package segment

import "os"

const uncached = 0

func startWriteback(*os.File, int64, int64) {}
