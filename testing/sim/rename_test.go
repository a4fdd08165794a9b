package sim

import (
	"context"
	"strings"
	"testing"
	"time"
)

// TestRenameSites renames both sites through a follower. The nodes keep their old flags.
func TestRenameSites(t *testing.T) {
	t.Parallel()
	o := twoSites(1)
	o.Standbys = 1
	o.scenario = func(w *World) {
		w.awaitSettled()
		term := w.leadership.Term
		b, _ := w.leaderFirst()[1].components()
		for _, step := range []struct{ from, to, refusal string }{
			{"esat", secondSite, `no node is in the site "esat"`},
			{firstSite, "far east", "letters, digits"},
			{firstSite, "default", "reserved"},
			{firstSite, secondSite, "already exists"},
			{firstSite, firstSite, ""},
			{firstSite, "rome", ""},
			{secondSite, "lima", ""},
		} {
			w.clients.Go(func() {
				err := b.RenameSite(context.Background(), step.from, step.to)
				if (err == nil) != (step.refusal == "") || err != nil && !strings.Contains(err.Error(), step.refusal) {
					w.fail("rename", "RenameSite(%s, %s) = %v, want the refusal %q", step.from, step.to, err, step.refusal)
				}
			})
			w.advance(time.Second)
		}
		w.advance(3 * time.Second)
		for i, m := range w.machines {
			want := "rome"
			if i >= o.Nodes {
				want = "lima"
			}
			node, g := m.components()
			if layout := node.Layout(); layout.SiteOf(g.Self()) != want || layout.ActiveSite() != "rome" {
				w.fail("rename", "%s has the layout %+v, want itself in %s", m.name, layout, want)
			}
		}
		w.expectVoters(w.machines[:o.Nodes]...)
		w.expectLeaderOf(term)
	}
	mustPassScenario(t, o)
}
