package cli

import (
	"strings"
	"testing"
)

func TestBusyWarningNamesJobRecordsOnlyIfTheyAreAtRisk(t *testing.T) {
	for _, spares := range []bool{false, true} {
		if got := (recordChange{sparesRecords: spares}).busyWarning(); strings.Contains(got, "job records") == spares {
			t.Errorf("with sparesRecords %t, the warning is %q", spares, got)
		}
	}
}
