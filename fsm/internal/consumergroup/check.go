package consumergroup

import (
	"maps"

	"github.com/triagemq/triagemq/fsm/group"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// Check verifies the groups and their offsets.
func (t *Table) Check(k *kernel.Checker) {
	sizes, total := make(map[string]int), 0
	for _, g := range t.groups {
		t.checkGroup(k, g)
		sizeBytes := g.memberBytes + g.staged.sizeBytes
		for i, o := range g.Offsets {
			g.checkOffset(k, i)
			sizeBytes += o.sizeBytes()
		}
		if sizeBytes != 0 {
			sizes[g.VHost] += sizeBytes
		}
		total += sizeBytes
	}
	if total != t.sizeBytes || !maps.Equal(sizes, t.vhostBytes) {
		k.Failf("the groups count %d bytes as %v, and have %d as %v", t.sizeBytes, t.vhostBytes, total, sizes)
	}
}

func (t *Table) checkGroup(k *kernel.Checker, g *Group) {
	if err := g.Check(); err != nil {
		k.Failf("group %q: %v", g.Name, err)
	}
	if t.host.GroupVHost(g.VHost) != g.vhost || t.groups.Named(g.VHost, g.Name) != g {
		k.Failf("group %q is out of order, or belongs to a deleted virtual host", g.Name)
	}
	if g.memberBytes != g.SizeBytes() {
		k.Failf("group %q counts %d bytes, and has %d", g.Name, g.memberBytes, g.SizeBytes())
	}
	millis, ok := g.Deadline()
	if (ok || g.State == group.Empty) && g.DeadlineMillis == 0 || ok && g.DeadlineMillis > millis {
		k.Failf("group %q has no deadline, or one that is too late", g.Name)
	}
}

func (g *Group) checkOffset(k *kernel.Checker, i int) {
	o := g.Offsets[i]
	if at, _ := g.searchOffset(o.GroupPartition); at != i || o.Group != g {
		k.Failf("an offset of group %q is out of order", g.Name)
	}
	if findPartition(g.vhost, o.GroupPartition) != o.partition {
		k.Failf("group %q has an offset on a deleted partition", g.Name)
	}
	if stored := o.stored(); stored.Committed != o || stored.HasConsumers {
		k.Failf("group %q does not own the stored offset of partition %d", g.Name, o.partition.SerialNumber())
	}
}
