package broker

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

func TestChangeOfAnOutdatedLayoutIsRefused(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		must(t, n.SetLayout(t.Context(), replicated.Layout{VotersMax: 3}))
		must(t, n.SetLayout(t.Context(), replicated.Layout{Version: 1, VotersMax: 7}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for name, outdated := range map[string]replicated.Layout{
			"a rival of the last change":              {Version: 1, VotersMax: 5},
			"an earlier change with the same content": {Version: 0, VotersMax: 7},
		} {
			if err := n.SetLayout(ctx, outdated); !errors.Is(err, replicated.ErrNotNow) {
				t.Errorf("%s: SetLayout() = %v, want ErrNotNow", name, err)
			}
		}
		time.Sleep(time.Second)
		if got := n.Layout(); got.Version != 2 || got.VotersMax != 7 {
			t.Errorf("the layout is %+v, want that of the second change", got)
		}
	})
}
