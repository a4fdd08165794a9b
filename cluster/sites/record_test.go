package sites

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

// supersededBy returns the record of the cluster "old" after a promotion.
func supersededBy(successor string, atMillis int64, join ...string) Record {
	s := &replicated.Successor{Cluster: successor, Site: "w", Join: join}
	return Record{Cluster: "old", Fence: &replicated.Fence{AtMillis: atMillis, Successor: s}}
}

// TestRecordEncoding pins the format that released versions store and send.
func TestRecordEncoding(t *testing.T) {
	record := Record{
		Cluster: "c", Serial: 1, Fence: &replicated.Fence{AtMillis: 2}, RejoinAs: "e", Pledge: Pledge{Server: "w1", Index: 3},
	}
	got, err := json.Marshal(Notice{Own: record, Supersedes: []Record{record.Shared()}})
	const shared = `"cluster":"c","serial":1,"fence":{"at_ms":2}`
	const want = `{"own":{` + shared + `,"rejoin_as":"e","pledge":{"server":"w1","index":3}},"supersedes":[{` + shared + `}]}`
	if err != nil || string(got) != want {
		t.Errorf("the encoding is %s, %v; want %s", got, err, want)
	}
}

func TestOperatorChangesTheFence(t *testing.T) {
	const now = 9
	twoSites := &replicated.Layout{Active: "e", Members: []replicated.Placement{{Server: "w1", Site: "w"}}}
	oneSite := &replicated.Layout{}
	raised, lifted := Record{Serial: 1, Fence: &replicated.Fence{AtMillis: 1}}, Record{Serial: 2}
	superseded := supersededBy("new", 1)
	for name, test := range map[string]struct {
		record  Record
		fenced  bool
		layout  *replicated.Layout
		want    Record
		refusal string
	}{
		"raise":                   {lifted, true, twoSites, Record{Serial: 3, Fence: &replicated.Fence{AtMillis: now}}, ""},
		"raise again":             {raised, true, twoSites, raised, ""},
		"raise without a standby": {lifted, true, oneSite, lifted, "no standby site"},
		"raise after a promotion": {superseded, true, twoSites, superseded, ""},
		"lift":                    {raised, false, twoSites, lifted, ""},
		"lift again":              {lifted, false, twoSites, lifted, ""},
		"lift without a standby":  {raised, false, oneSite, lifted, ""},
		"lift after a promotion":  {superseded, false, twoSites, superseded, "the site w has been promoted"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := test.record.WithFence(test.fenced, test.layout, now)
			checkRefusal(t, err, test.refusal)
			if !reflect.DeepEqual(got, test.want) {
				t.Errorf("the record is %+v, want %+v", got, test.want)
			}
		})
	}
}

// TestNewerRecordWins also checks that a node keeps its own pledge and its decision to rejoin.
func TestNewerRecordWins(t *testing.T) {
	oldestFirst := func() []Record {
		return []Record{
			{},
			{Serial: 1, Fence: &replicated.Fence{}},
			{Serial: 2},
			{Serial: 2, Fence: &replicated.Fence{}},
			{Serial: 9},
			supersededBy("first", 1),
			supersededBy("second", 2),
		}
	}
	for i, theirs := range oldestFirst() {
		for k, own := range oldestFirst() {
			if got := theirs.replaces(own); got != (i > k) {
				t.Errorf("record %d replaces record %d: %t", i, k, got)
			}
			own.RejoinAs, own.Pledge = "e", Pledge{Server: "w1", Index: 7}
			want := own
			if i > k {
				want.Cluster, want.Serial, want.Fence = theirs.Cluster, theirs.Serial, theirs.Fence
			}
			if got := own.Merge(theirs, false); got != want {
				t.Errorf("record %d merged with record %d is %+v, want %+v", k, i, got, want)
			}
		}
	}
}

func TestOnlyTheSuccessorRefreshesItsAddresses(t *testing.T) {
	own := supersededBy("new", 5, "a:1")
	for name, test := range map[string]struct {
		theirs        Record
		fromSuccessor bool
		wantTheirs    bool
	}{
		"new addresses from the successor": {supersededBy("new", 5, "b:2"), true, true},
		"the same addresses":               {supersededBy("new", 5, "a:1"), true, false},
		"other addresses from an old node": {supersededBy("new", 5, "b:2"), false, false},
		"the addresses of an older rival":  {supersededBy("rival", 4, "b:2"), true, false},
	} {
		if got := own.Merge(test.theirs, test.fromSuccessor) == test.theirs; got != test.wantTheirs {
			t.Errorf("%s: the node has taken the record: %t", name, got)
		}
	}
}
