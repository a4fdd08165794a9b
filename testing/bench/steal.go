package bench

import (
	"os"
	"strconv"
	"strings"
	"time"
)

// stolenTime returns how long the CPUs of this virtual machine have been ready to run while its
// host did not run them. It returns 0 if the system does not report that.
//
// A host that enforces a CPU quota stops the whole machine for the rest of each period, which
// raises the measured p99 of any broker.
func stolenTime() time.Duration {
	const stealField, tick = 8, 10 * time.Millisecond
	stat, _ := os.ReadFile("/proc/stat")
	total, _, _ := strings.Cut(string(stat), "\n")
	fields := strings.Fields(total)
	if len(fields) <= stealField {
		return 0
	}
	ticks, _ := strconv.ParseInt(fields[stealField], 10, 64)
	return time.Duration(ticks) * tick
}
