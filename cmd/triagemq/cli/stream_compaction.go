package cli

import (
	"cmp"
	"fmt"
	"io"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// printCompaction lists the progress of compaction in each partition, if the topic is compacted.
func printCompaction(w io.Writer, partitions []schema.Partition) {
	t := output.NewTable("PARTITION", "CLEANED BEFORE", "UNCLEANED", "FREED", "LAST PASS", "COMPACTION").Wrap("COMPACTION")
	hasRows := false
	for _, p := range partitions {
		if c := p.Compaction; c != nil {
			t.Row(p.Partition, c.Cleaned, phrase.Size(c.UncleanedBytes), phrase.Size(int64(c.FreedBytes)),
				cmp.Or(localTime(c.CleanedAt), "never"), compactionStatus(c))
			hasRows = true
		}
	}
	if hasRows {
		output.Println(w)
		t.Print(w)
	}
}

func compactionStatus(c *schema.Compaction) string {
	switch c.State {
	case schema.CompactionRunning:
		return fmt.Sprintf("running, %d%% done", c.PassPercent)
	case schema.CompactionHeld:
		return "held: " + output.OneLine(c.Reason, 200)
	}
	return c.State
}
