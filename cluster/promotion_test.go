package cluster

import (
	"os"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cluster/sites"
)

// TestPromote runs the command against w1, after the loss of the active site and of w3.
func TestPromote(t *testing.T) {
	pledgeAt := func(index uint64) sites.Record {
		return sites.Record{Cluster: "old", Pledge: sites.Pledge{Server: "w2-id", Index: index}}
	}
	for name, test := range map[string]struct {
		prepare           func(w1, w2 *pipeNode)
		promoted, refusal string
	}{
		"equal logs":           {func(w1, w2 *pipeNode) {}, "w1", ""},
		"a log of a new term":  {func(w1, w2 *pipeNode) { w1.append(2, "").append(2, ""); w2.append(3, "") }, "w2", ""},
		"an earlier pledge":    {func(w1, w2 *pipeNode) { w2.record = pledgeAt(2) }, "w2", ""},
		"an expired pledge":    {func(w1, w2 *pipeNode) { w2.record = pledgeAt(1) }, "w1", ""},
		"a node without data":  {func(w1, w2 *pipeNode) { w1.entries = nil }, "", "has no data to promote"},
		"an old feature level": {func(w1, w2 *pipeNode) { w1.level = replicated.LayoutLevel - 1 }, "", "needs feature level 5"},
		"a pledge that cannot be stored": {
			func(w1, w2 *pipeNode) { mustSucceed(w2.t, os.MkdirAll(w2.file(fenceFile+".tmp"), 0o700)) },
			"", "only 1 of the 3 nodes of the site w agreed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPipeCluster(t, "E1 w1 w2 w3", func(t *testing.T, c *pipeCluster) {
				w1, w2 := c.prepare("w1"), c.prepare("w2")
				test.prepare(w1, w2)
				w2.open()
				_, err := w1.open().group.Promote(t.Context(), false)
				checkRefusal(t, err, test.refusal)
				c.checkRestarts(test.promoted)
				for _, x := range c.nodes {
					if stored := refound.HasPromotion(x.cfg.DataDir); stored != (x.name == test.promoted) {
						t.Errorf("%s has stored a promotion: %t", x.name, stored)
					}
					record, err := readFence(x.cfg.DataDir, "old")
					mustSucceed(t, err)
					if test.promoted != "" && record.Pledge.Server != test.promoted+"-id" {
						t.Errorf("%s has stored the pledge %+v", x.name, record.Pledge)
					}
				}
			})
		})
	}
}
