package offline

import (
	"flag"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// A new cluster cannot know how many fencing tokens were handed out after its state was saved, by
// the old cluster or by an earlier restore of the same backup. It starts from the clock instead, in
// microseconds since 1970. Tokens grow more slowly than that, so no earlier cluster has got there.

const (
	// startTokenMax is the highest start, which the clock reaches in the year 2112. It leaves 2^52
	// tokens below 2^53, the limit of exact integers in JavaScript.
	startTokenMax = 1 << 52

	// blindJump is the number of tokens that are skipped if the clock is of no use. A cluster that
	// delivers 10,000 messages per second needs four days for them.
	blindJump = uint64(time.Hour / time.Microsecond)
)

// fence chooses the first fencing token of a new cluster.
type fence struct {
	above    uint64 // from the operator
	warnings io.Writer
}

func fenceFlag(fs *flag.FlagSet, warnings io.Writer) *fence {
	f := &fence{warnings: warnings}
	fs.Func("fencing-tokens-above", "hand out only fencing tokens above this `number`; needed only if a clock is or was wrong", func(value string) (err error) {
		if f.above, err = strconv.ParseUint(value, 10, 64); err != nil || f.above > startTokenMax {
			return fmt.Errorf("want a whole number from 0 to %d", uint64(startTokenMax))
		}
		return nil
	})
	return f
}

// raise makes the state skip every token that an earlier cluster may have handed out.
func (f fence) raise(state *fsm.State, now time.Time) error {
	start := uint64(max(now.UnixMicro(), 0))
	if start > startTokenMax {
		return fmt.Errorf("this machine's clock says %s, and fencing tokens start from it: set the clock and run the command again", now.Format(time.DateOnly))
	}
	// The cluster's own clock may be slightly ahead of any machine's.
	const toleranceMillis = 60_000
	if start <= state.FencingToken() || now.UnixMilli() < state.NowMillis()-toleranceMillis {
		start = max(state.FencingToken(), uint64(min(max(state.NowMillis(), 0), startTokenMax/1000))*1000) + blindJump
		fmt.Fprintf(f.warnings, "WARNING: this machine's clock (%s) is behind the old cluster's. Fencing tokens continue above %d. "+
			"If your stores have seen a higher one, repeat this with --fencing-tokens-above.\n", now.UTC().Format(time.RFC3339), max(start, f.above))
	}
	state.SkipFencingTokens(max(start, f.above))
	return nil
}
