package offline

import (
	"flag"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/fsm"
)

// A fencing token is an increasing number in the x-fencing-token header of a delivery. It lets an
// external store reject a write from a consumer whose message has since been redelivered.
//
// A new cluster has no record of how many fencing tokens were issued after its state was saved, by
// the old cluster or by an earlier restore of the same backup. Its tokens therefore start from the
// clock, in microseconds since 1970. Tokens grow more slowly than the clock, so no earlier cluster
// can have reached this value. The first log index follows from it (see fsm.RenewIdentifiers).

// fallbackTokenJump is the number of tokens to skip if the clock cannot be used. A cluster that
// delivers 10,000 messages per second needs four days to issue that many.
const fallbackTokenJump = uint64(time.Hour / time.Microsecond)

// tokenFloor chooses the first fencing token of a new cluster.
type tokenFloor struct {
	above    uint64 // --fencing-tokens-above
	warnings io.Writer
}

func tokenFloorFlag(fs *flag.FlagSet, warnings io.Writer) *tokenFloor {
	f := &tokenFloor{warnings: warnings}
	fs.Func("fencing-tokens-above", "issue only fencing tokens above this `number`; needed only if a clock is or was wrong", func(value string) (err error) {
		if f.above, err = strconv.ParseUint(value, 10, 64); err != nil || f.above > fsm.FirstFencingTokenMax {
			return fmt.Errorf("expected a whole number from 0 to %d", uint64(fsm.FirstFencingTokenMax))
		}
		return nil
	})
	return f
}

// apply makes the state skip every token that an earlier cluster may have issued.
func (f tokenFloor) apply(state *fsm.State, now time.Time) error {
	start := uint64(max(now.UnixMicro(), 0))
	if start > fsm.FirstFencingTokenMax {
		return fmt.Errorf("this machine's clock says %s, and fencing tokens start from it: set the clock and run the command again", now.Format(time.DateOnly))
	}
	// The cluster's own clock may be slightly ahead of any machine's.
	const toleranceMillis = 60_000
	if start <= state.FencingToken() || now.UnixMilli() < state.NowMillis()-toleranceMillis {
		start = max(state.FencingToken(), uint64(min(max(state.NowMillis(), 0), fsm.FirstFencingTokenMax/1000))*1000) + fallbackTokenJump
		output.Printf(f.warnings, "WARNING: this machine's clock (%s) is behind the old cluster's. Fencing tokens continue above %d. "+
			"If your stores have seen a higher one, repeat this with --fencing-tokens-above.\n", now.UTC().Format(time.RFC3339), max(start, f.above))
	}
	state.SkipFencingTokens(max(start, f.above))
	return nil
}
