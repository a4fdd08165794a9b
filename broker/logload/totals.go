package logload

// Totals describes the entries that a node has committed as the leader. It is sent between nodes as
// JSON.
type Totals struct {
	Seconds       float64 `json:"s"` // the time that the totals cover
	BusySeconds   float64 `json:"busy"`
	CommitSeconds float64 `json:"commit"`
	ApplySeconds  float64 `json:"apply"`
	Entries       uint64  `json:"entries"`
	Bytes         uint64  `json:"bytes"`
}

// Add adds the totals of another period.
func (t *Totals) Add(other Totals) {
	t.Seconds += other.Seconds
	t.BusySeconds += other.BusySeconds
	t.CommitSeconds += other.CommitSeconds
	t.ApplySeconds += other.ApplySeconds
	t.Entries += other.Entries
	t.Bytes += other.Bytes
}

// BusyShare returns the share of the time for which the log was busy, from 0 to 1. An entry counts
// when it ends, so the busy time can exceed a short period.
func (t Totals) BusyShare() float64 {
	if t.Seconds == 0 {
		return 0
	}
	return min(t.BusySeconds/t.Seconds, 1)
}

// Mean divides one of the totals by the number of entries. It returns 0 if there are none.
func (t Totals) Mean(total float64) float64 { return total / float64(max(t.Entries, 1)) }
