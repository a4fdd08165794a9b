package offline

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/stream"
)

func TestStreamLossWithVacantOffsets(t *testing.T) {
	segment := func(first, next uint64, vacant uint32, abortedFrom uint64) stream.Segment {
		return stream.Segment{SegmentID: stream.SegmentID{First: first}, Next: next, Vacant: vacant, AbortedFrom: abortedFrom}
	}
	loss := streamLoss{VHost: "/", Stream: "s"}
	loss.add(segment(0, 1000, 990, 0), &stream.Salvaged{})
	if loss.IsUpperBound || loss.UnknownAborts != nil {
		t.Errorf("an intact segment gives the loss %+v", loss)
	}
	loss.add(segment(1000, 2000, 990, 900), &stream.Salvaged{Lost: []stream.Gap{{First: 1000, Last: 1999}}, UnknownAborts: 1})
	loss.add(segment(2000, 3000, 2, 800), &stream.Salvaged{Lost: []stream.Gap{{First: 2000, Last: 2004}}, UnknownAborts: 2})
	var text strings.Builder
	loss.print(&text)
	for _, want := range []string{"offsets 1000 to 2004 of", `"/": up to 15.`, `"/": 3. Their records, from offset 800 on,`} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, &text)
		}
	}
}
