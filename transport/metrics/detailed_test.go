package metrics

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// groupsNode is a node that has only consumer groups.
type groupsNode struct {
	Node
	own    broker.NodeDetails
	groups []fsm.GroupView
}

func (n groupsNode) OwnDetails() broker.NodeDetails { return n.own }
func (n groupsNode) Groups(string) []fsm.GroupView  { return n.groups }

// seriesOf returns the lines of a response that begin with prefix.
func seriesOf(w *httptest.ResponseRecorder, prefix string) []string {
	return slices.DeleteFunc(strings.Split(w.Body.String(), "\n"), func(line string) bool {
		return !strings.HasPrefix(line, prefix)
	})
}

func TestDetailedSeriesOfGroups(t *testing.T) {
	group := func(vhost, name string) (g fsm.GroupView) {
		g.VHost, g.Name = vhost, name
		return g
	}
	two := []fsm.GroupView{group("a", "g"), group("b", "g")}
	const inA, inB = `{group="g",vhost="a"} 0`, `{group="g",vhost="b"} 0`
	leader := broker.NodeDetails{Running: true, Leader: true}
	for _, c := range []struct {
		name, query string
		node        groupsNode
		want        []string
	}{
		{"all virtual hosts", "", groupsNode{own: leader, groups: two}, []string{inA, inB}},
		{"one virtual host", "&vhost=b", groupsNode{own: leader, groups: two}, []string{inB}},
		{"a follower", "", groupsNode{own: broker.NodeDetails{Running: true}, groups: two}, nil},
		{"a leader that is not running", "", groupsNode{own: broker.NodeDetails{Leader: true}, groups: two}, nil},
		{
			"names with equal labels", "",
			groupsNode{own: leader, groups: []fsm.GroupView{group("a", "\xff"), group("a", `"\xff"`)}},
			[]string{`{group="\"\\xff\"",vhost="a"} 0`},
		},
	} {
		const metric = "triagemq_kafka_group_lag"
		e := &Exporter{node: c.node, identity: func() Identity { return Identity{} }}
		w := httptest.NewRecorder()
		e.Detailed(w, httptest.NewRequest("GET", "/?family=kafka_groups"+c.query, nil))
		var got []string
		for _, line := range seriesOf(w, metric) {
			got = append(got, strings.TrimPrefix(line, metric))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the series are %q, want %q", c.name, got, c.want)
		}
		if extra := seriesOf(w, "triagemq_queues"); len(extra) > 0 {
			t.Errorf("%s: a scrape of groups has the series %q", c.name, extra)
		}
	}
}
