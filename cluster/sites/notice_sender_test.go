package sites

import "testing"

func TestNoticeIsFromAMemberOrItsReplacement(t *testing.T) {
	for name, c := range map[string]struct {
		notice Notice
		want   bool
	}{
		"the member":                      {Notice{Own: Record{Cluster: "ours"}, Name: "n1"}, true},
		"another member at its address":   {Notice{Own: Record{Cluster: "ours"}, Name: "n2"}, true},
		"its replacement":                 {Notice{Name: "n1"}, true},
		"an empty node with another name": {Notice{Name: "n2"}, false},
		"a node of another cluster":       {Notice{Own: Record{Cluster: "theirs"}, Name: "n1"}, false},
	} {
		if got := c.notice.IsFrom("ours", "n1"); got != c.want {
			t.Errorf("%s: IsFrom() = %v, want %v", name, got, c.want)
		}
	}
}
