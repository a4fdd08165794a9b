package command

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/fsm/feature"
)

// exampleItems has one item of every kind beside what it decodes to.
func exampleItems() (encoded [][]byte, decoded []Item) {
	origin := Origin{Node: "n1-7f3a", Boot: 0x0102030405060708}
	commands := append((&Ack{Ref: Ref{1, 2, 3}, Tag: 4}).Append(nil), (&OpenChannel{Ref: Ref{1, 2, 4}}).Append(nil)...)
	reports := []DigestReport{{"n1", [16]byte{1, 2, 3}}, {"n2", [16]byte{15: 9}}}
	encoded = [][]byte{
		AppendBatch(nil, origin, 0x1112131415161718, commands),
		AppendOriginOpen(nil, origin),
		AppendOriginDown(nil, origin),
		AppendTick(nil),
		AppendMark(nil),
		AppendVerify(nil, 0x2122232425262728, 3, reports),
		AppendFeatureLevel(nil, 1),
	}
	decoded = []Item{
		{Kind: ItemBatch, Origin: origin, Seq: 0x1112131415161718, Commands: commands},
		{Kind: ItemOriginOpen, Origin: origin},
		{Kind: ItemOriginDown, Origin: origin},
		{Kind: ItemTick},
		{Kind: ItemMark},
		{Kind: ItemVerify, MarkIndex: 0x2122232425262728, Voters: 3, Reports: reports},
		{Kind: ItemFeatureLevel, Level: 1},
	}
	for i := range decoded {
		decoded[i].SizeBytes = len(encoded[i])
	}
	return encoded, decoded
}

// itemsOfAllLevels are exampleItems, whose bytes are released, and those that came later.
func itemsOfAllLevels() [][]byte {
	encoded, _ := exampleItems()
	return append(encoded, AppendClockLag(nil, ClockLag{Term: 2, Millis: 30}))
}

func readItems(r ItemReader) (items []Item, err error) {
	for {
		it, ok, err := r.Next()
		if err != nil || !ok {
			return items, err
		}
		items = append(items, it)
	}
}

func TestEntryRoundTrip(t *testing.T) {
	encoded, want := exampleItems()
	for _, timeMillis := range []int64{0, 1, -1, math.MaxInt64, math.MinInt64} {
		gotTime, r, err := OpenEntry(AppendEntry(nil, timeMillis, encoded))
		if err != nil || gotTime != timeMillis {
			t.Fatalf("time %d, error %v", gotTime, err)
		}
		got, err := readItems(r)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%v: got\n%+v\nwant\n%+v", err, got, want)
		}
	}
}

func TestEveryItemKindIsInTheExamples(t *testing.T) {
	encoded := itemsOfAllLevels()
	for i, b := range encoded {
		kind := ItemKind(i + 1)
		if ItemKind(b[0]) != kind || strings.Contains(kind.String(), "kind") {
			t.Errorf("example %d is %v", i, ItemKind(b[0]))
		}
		if err := CheckItem(b); err != nil {
			t.Error(err)
		}
	}
	if _, err := decodeItem(ItemKind(len(encoded)+1), nil); !errors.Is(err, errKind) {
		t.Errorf("kind %d: %v", len(encoded)+1, err)
	}
}

func TestItemRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		encoded, want := drawItem(t)
		if err := CheckItem(encoded); err != nil {
			t.Fatal(err)
		}
		kind, payload, rest, err := splitItem(encoded)
		if err != nil || len(rest) != 0 {
			t.Fatalf("rest %x, error %v", rest, err)
		}
		got, err := decodeItem(kind, payload)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%v: got\n%+v\nwant\n%+v", err, got, want)
		}
		if again := appendItem(nil, got); !bytes.Equal(again, encoded) {
			t.Fatalf("encoded again it differs:\n%x\n%x", encoded, again)
		}
		o, seq, ok := BatchOrigin(encoded)
		if ok != (kind == ItemBatch) || ok && (o != want.Origin || seq != want.Seq) {
			t.Fatalf("BatchOrigin says %v %d %v of\n%+v", o, seq, ok, want)
		}
	})
}

func drawItem(t *rapid.T) ([]byte, Item) {
	it := Item{Kind: ItemKind(rapid.IntRange(int(ItemBatch), int(ItemClockLag)).Draw(t, "kind"))}
	switch it.Kind {
	case ItemBatch:
		it.Origin = drawOrigin(t)
		it.Seq = rapid.Uint64Min(1).Draw(t, "seq")
		it.Commands = []byte{}
		for range rapid.IntRange(0, 4).Draw(t, "commands") {
			it.Commands = drawCommand(t, rapid.SampledFrom(commandKinds()).Draw(t, "command")).Append(it.Commands)
		}
	case ItemOriginOpen, ItemOriginDown:
		it.Origin = drawOrigin(t)
	case ItemVerify:
		it.MarkIndex = rapid.Uint64().Draw(t, "mark")
		it.Voters = int(rapid.Uint16().Draw(t, "voters"))
		for _, node := range []string{"", "a", "b", "bb"} {
			if rapid.Bool().Draw(t, "reports") {
				it.Reports = append(it.Reports, DigestReport{node, [16]byte(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "hash"))})
			}
		}
	case ItemClockLag:
		it.Lag = ClockLag{Term: rapid.Uint64().Draw(t, "term"), Millis: rapid.Uint32().Draw(t, "lag")}
	case ItemFeatureLevel:
		it.Level = rapid.Uint32Max(feature.LevelMax).Draw(t, "level")
	}
	encoded := appendItem(nil, it)
	it.SizeBytes = len(encoded)
	return encoded, it
}

func drawOrigin(t *rapid.T) Origin {
	return Origin{rapid.StringN(1, 20, 255).Draw(t, "node"), rapid.Uint64Min(1).Draw(t, "boot")}
}

func appendItem(dst []byte, it Item) []byte {
	switch it.Kind {
	case ItemBatch:
		return AppendBatch(dst, it.Origin, it.Seq, it.Commands)
	case ItemOriginOpen:
		return AppendOriginOpen(dst, it.Origin)
	case ItemOriginDown:
		return AppendOriginDown(dst, it.Origin)
	case ItemClockLag:
		return AppendClockLag(dst, it.Lag)
	case ItemTick:
		return AppendTick(dst)
	case ItemMark:
		return AppendMark(dst)
	case ItemVerify:
		return AppendVerify(dst, it.MarkIndex, it.Voters, it.Reports)
	}
	return AppendFeatureLevel(dst, it.Level)
}

func TestItemFaults(t *testing.T) {
	for _, b := range itemsOfAllLevels() {
		kind := ItemKind(b[0])
		for n := range len(b) {
			if err := CheckItem(b[:n]); !errors.Is(err, errTruncated) {
				t.Fatalf("%v cut to %d bytes: %v", kind, n, err)
			}
		}
		if err := CheckItem(append(bytes.Clone(b), 0)); !errors.Is(err, errTrailing) {
			t.Fatalf("%v with a byte after it: %v", kind, err)
		}
		for n := range len(b) - itemHeadSizeBytes {
			cut := endItem(bytes.Clone(b[:itemHeadSizeBytes+n]), 0) // a whole item whose payload ends early
			if err := CheckItem(cut); err == nil && kind != ItemBatch {
				t.Fatalf("%v with %d bytes of payload passes", kind, n)
			}
		}
		stretched := endItem(append(bytes.Clone(b), 0), 0)
		if err := CheckItem(stretched); err == nil {
			t.Fatalf("%v with a byte more of payload passes", kind)
		}
	}
}

func TestItemValuesAreChecked(t *testing.T) {
	report := func(node string) []byte { return append(appendShort(nil, node), make([]byte, 16)...) }
	verify := func(count uint8, reports ...[]byte) []byte {
		b := append(beginItem(nil, ItemVerify), make([]byte, 8+2)...)
		return endItem(append(append(b, 0, count), bytes.Join(reports, nil)...), 0)
	}
	for name, test := range map[string]struct {
		b    []byte
		want error
	}{
		"no node":              {AppendOriginOpen(nil, Origin{"", 1}), errValue},
		"boot 0":               {AppendOriginDown(nil, Origin{"n1", 0}), errValue},
		"batch 0":              {AppendBatch(nil, Origin{"n1", 1}, 0), errValue},
		"a node reports twice": {verify(2, report("n1"), report("n1")), errValue},
		"reports descend":      {verify(2, report("n2"), report("n1")), errValue},
		"fewer than announced": {verify(255, report("n1")), errTruncated},
		"more than announced":  {verify(0, report("n1")), errTrailing},
		"a level of tomorrow":  {AppendFeatureLevel(nil, feature.LevelMax+1), errValue},
		"kind 0":               {endItem(beginItem(nil, 0), 0), errKind},
		"huge":                 {[]byte{1, 0xff, 0xff, 0xff, 0xff}, errTruncated},
	} {
		if err := CheckItem(test.b); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

// TestVerifyHasOneVotePerNode: whatever order the reports came in, and however often a node reported.
func TestVerifyHasOneVotePerNode(t *testing.T) {
	first, last := [16]byte{1}, [16]byte{2}
	given := []DigestReport{{"n2", first}, {"n1", first}, {"n2", last}}
	encoded := AppendVerify(nil, 5, 3, given)
	if err := CheckItem(encoded); err != nil {
		t.Fatal(err)
	}
	it, err := decodeItem(ItemVerify, encoded[itemHeadSizeBytes:])
	if want := []DigestReport{{"n1", first}, {"n2", last}}; err != nil || !reflect.DeepEqual(it.Reports, want) {
		t.Fatalf("%v: %v", err, it.Reports)
	}
	if given[0].Node != "n2" {
		t.Fatal("the caller's slice was sorted")
	}
}

// TestCheckItemDecodesEveryCommand: a fault in the last command of a batch is found, and the error says where.
func TestCheckItemDecodesEveryCommand(t *testing.T) {
	good := (&Ack{Ref: Ref{1, 1, 1}, Tag: 1}).Append(nil)
	bad := bytes.Clone(good)
	bad[headSizeBytes] = 0x80
	err := CheckItem(AppendBatch(nil, Origin{"n1", 2}, 3, good, good, bad))
	if !errors.Is(err, errFlags) || !strings.Contains(err.Error(), "command 2 of batch 3 of n1, boot 2") {
		t.Fatal(err)
	}
	if err := CheckItem(AppendBatch(nil, Origin{"n1", 2}, 3, good, good[:5])); !errors.Is(err, errTruncated) {
		t.Fatal(err)
	}
}

func TestEntryFaults(t *testing.T) {
	encoded, _ := exampleItems()
	entry := AppendEntry(nil, 1, encoded)
	for n := range entryHeadSizeBytes {
		if _, _, err := OpenEntry(entry[:n]); !errors.Is(err, errTruncated) {
			t.Fatalf("%d bytes: %v", n, err)
		}
	}
	for _, version := range []byte{0, 2, 255} {
		other := bytes.Clone(entry)
		other[0] = version
		if _, _, err := OpenEntry(other); err == nil {
			t.Fatalf("version %d is read", version)
		}
	}
	_, r, _ := OpenEntry(entry[:len(entry)-1])
	if items, err := readItems(r); !errors.Is(err, errTruncated) || len(items) != len(encoded)-1 {
		t.Fatalf("the last item cut: %d items, %v", len(items), err)
	}
}

func TestBatchOriginOfDamage(t *testing.T) {
	b := AppendBatch(nil, Origin{"n1", 1}, 1)
	for n := range len(b) {
		if _, _, ok := BatchOrigin(b[:n]); ok {
			t.Fatalf("%d bytes pass", n)
		}
	}
}

// TestCheckEntry: an entry that raises the level beyond what this program knows is told from all others, wherever the item stands in it.
func TestCheckEntry(t *testing.T) {
	tick, raise := AppendTick(nil), AppendFeatureLevel(nil, feature.LevelMax+1)
	for name, test := range map[string]struct {
		items [][]byte
		fits  bool
	}{
		"no item":             {nil, true},
		"other items":         {[][]byte{tick, AppendBatch(nil, Origin{"n1", 1}, 1, raise)}, true},
		"a level it knows":    {[][]byte{AppendFeatureLevel(nil, feature.LevelMax)}, true},
		"one that it doesn't": {[][]byte{raise}, false},
		"behind others":       {[][]byte{tick, AppendFeatureLevel(nil, 1), raise, tick}, false},
		"after damage":        {[][]byte{tick, {1, 2}}, true},
	} {
		err := CheckEntry(AppendEntry(nil, 0, test.items))
		var level *feature.LevelError
		if errors.As(err, &level) == test.fits || !test.fits && level.NeedsLevel() != feature.LevelMax+1 {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestClockLagIsOfLevel3(t *testing.T) {
	item := AppendClockLag(nil, ClockLag{Term: 0x0102, Millis: 0x0304})
	if want := []byte{8, 0, 0, 0, 12, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 3, 4}; !bytes.Equal(item, want) {
		t.Errorf("encoded as %x, want %x", item, want)
	}
	if at2, at3 := CheckItemAt(item, 2), CheckItemAt(item, 3); !errors.Is(at2, errEarly) || at3 != nil {
		t.Errorf("at level 2: %v; at level 3: %v", at2, at3)
	}
}
