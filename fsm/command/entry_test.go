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

// exampleItems returns one item of every kind of feature level 1, both encoded and decoded.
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

// itemsOfAllLevels returns exampleItems, whose bytes are fixed by the golden files, and the items
// of later levels.
func itemsOfAllLevels() [][]byte {
	encoded, _ := exampleItems()
	return append(encoded,
		AppendClockLag(nil, ClockLag{Term: 2, Millis: 30}), AppendResources(nil, Resources{DiskAlarm: true}),
		AppendLayout(nil, Layout{Version: 1, Standbys: []string{"n4"}, Draining: true}), AppendSeed(nil, Seed{1}),
		AppendClockStep(nil, ClockStep{Number: 1, Kind: StepBack, ToMillis: 2}),
	)
}

// readItems returns the remaining items, up to the first error.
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
			t.Fatalf("OpenEntry() = time %d, error %v; want %d, nil", gotTime, err, timeMillis)
		}
		got, err := readItems(r)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("decoding returned error %v and\n%+v\nwant nil and\n%+v", err, got, want)
		}
	}
}

func TestEveryItemKindIsInTheExamples(t *testing.T) {
	encoded := itemsOfAllLevels()
	for i, b := range encoded {
		kind := ItemKind(i + 1)
		if ItemKind(b[0]) != kind || strings.Contains(kind.String(), "kind") {
			t.Errorf("example %d has kind %v, want %v, which must have a name", i, ItemKind(b[0]), kind)
		}
		if err := CheckItem(b); err != nil {
			t.Error(err)
		}
	}
	if _, err := decodeItem(ItemKind(len(encoded)+1), nil); !errors.Is(err, errKind) {
		t.Errorf("decodeItem(unknown kind %d) = %v, want errKind", len(encoded)+1, err)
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
			t.Fatalf("splitItem() = rest %x, error %v; want no rest and no error", rest, err)
		}
		got, err := decodeItem(kind, payload)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("decoding returned error %v and\n%+v\nwant nil and\n%+v", err, got, want)
		}
		if again := appendItem(nil, got); !bytes.Equal(again, encoded) {
			t.Fatalf("re-encoded item =\n%x\nwant\n%x", again, encoded)
		}
		o, seq, ok := BatchOrigin(encoded)
		if ok != (kind == ItemBatch) || ok && (o != want.Origin || seq != want.Seq) {
			t.Fatalf("BatchOrigin() = %v, %d, %v, which does not match the item\n%+v", o, seq, ok, want)
		}
	})
}

// drawItem generates a random item and returns it both encoded and decoded.
func drawItem(t *rapid.T) ([]byte, Item) {
	it := Item{Kind: ItemKind(rapid.IntRange(int(ItemBatch), int(ItemClockStep)).Draw(t, "kind"))}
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
	case ItemResources:
		it.Resources.MemoryAlarm = rapid.Bool().Draw(t, "memory")
		it.Resources.DiskAlarm = rapid.Bool().Draw(t, "disk")
		it.Resources.StreamCeilingBytes = rapid.Uint64().Draw(t, "ceiling")
	case ItemLayout:
		it.Layout = &Layout{Version: rapid.Uint64Min(1).Draw(t, "version"), Draining: rapid.Bool().Draw(t, "draining")}
		for range rapid.IntRange(0, 3).Draw(t, "standbys") {
			it.Layout.Standbys = append(it.Layout.Standbys, drawOrigin(t).Node)
		}
		it.Layout.Record = append([]byte{}, rapid.SliceOfN(rapid.Byte(), 0, 8).Draw(t, "record")...)
	case ItemSeed:
		it.Seed = (*Seed)(rapid.SliceOfN(rapid.Byte(), 32, 32).Draw(t, "seed"))
	case ItemClockStep:
		it.Step = &ClockStep{
			Number: rapid.Uint64Min(1).Draw(t, "number"), ToMillis: rapid.Int64Min(1).Draw(t, "to"),
			Kind:        rapid.SampledFrom([]ClockStepKind{StepForward, StepAndPause, StepBack}).Draw(t, "step"),
			PauseMillis: rapid.Uint32().Draw(t, "pause"), LateIndex: rapid.Uint64().Draw(t, "late"),
		}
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

// appendItem encodes a decoded item again.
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
	case ItemResources:
		return AppendResources(dst, it.Resources)
	case ItemLayout:
		return AppendLayout(dst, *it.Layout)
	case ItemSeed:
		return AppendSeed(dst, *it.Seed)
	case ItemClockStep:
		return AppendClockStep(dst, *it.Step)
	case ItemTick:
		return AppendTick(dst)
	case ItemMark:
		return AppendMark(dst)
	case ItemVerify:
		return AppendVerify(dst, it.MarkIndex, it.Voters, it.Reports)
	}
	return AppendFeatureLevel(dst, it.Level)
}

func TestMalformedItems(t *testing.T) {
	for _, b := range itemsOfAllLevels() {
		kind := ItemKind(b[0])
		for n := range len(b) {
			if err := CheckItem(b[:n]); !errors.Is(err, errTruncated) {
				t.Fatalf("CheckItem(%v truncated to %d bytes) = %v, want errTruncated", kind, n, err)
			}
		}
		if err := CheckItem(append(bytes.Clone(b), 0)); !errors.Is(err, errTrailing) {
			t.Fatalf("CheckItem(%v with a trailing byte) = %v, want errTrailing", kind, err)
		}
		for n := range len(b) - itemHeadSizeBytes {
			// The item's length is consistent, but its payload is truncated.
			cut := endItem(bytes.Clone(b[:itemHeadSizeBytes+n]), 0)
			if err := CheckItem(cut); err == nil && kind != ItemBatch {
				t.Fatalf("CheckItem(%v with its payload truncated to %d bytes) = nil, want an error", kind, n)
			}
		}
		stretched := endItem(append(bytes.Clone(b), 0), 0)
		if err := CheckItem(stretched); err == nil {
			t.Fatalf("CheckItem(%v with an extra payload byte) = nil, want an error", kind)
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
		"no node":                      {AppendOriginOpen(nil, Origin{"", 1}), errValue},
		"boot 0":                       {AppendOriginDown(nil, Origin{"n1", 0}), errValue},
		"batch 0":                      {AppendBatch(nil, Origin{"n1", 1}, 0), errValue},
		"a node reports twice":         {verify(2, report("n1"), report("n1")), errValue},
		"reports out of order":         {verify(2, report("n2"), report("n1")), errValue},
		"fewer reports than the count": {verify(255, report("n1")), errTruncated},
		"more reports than the count":  {verify(0, report("n1")), errTrailing},
		"an unsupported level":         {AppendFeatureLevel(nil, feature.LevelMax+1), errValue},
		"kind 0":                       {endItem(beginItem(nil, 0), 0), errKind},
		"length of 4 GiB":              {[]byte{1, 0xff, 0xff, 0xff, 0xff}, errTruncated},
	} {
		if err := CheckItem(test.b); !errors.Is(err, test.want) {
			t.Errorf("%s: CheckItem() = %v, want %v", name, err, test.want)
		}
	}
}

// TestVerifyHasOneVotePerNode checks that AppendVerify sorts the reports and keeps the last one of
// each node.
func TestVerifyHasOneVotePerNode(t *testing.T) {
	first, last := [16]byte{1}, [16]byte{2}
	given := []DigestReport{{"n2", first}, {"n1", first}, {"n2", last}}
	encoded := AppendVerify(nil, 5, 3, given)
	if err := CheckItem(encoded); err != nil {
		t.Fatal(err)
	}
	it, err := decodeItem(ItemVerify, encoded[itemHeadSizeBytes:])
	if want := []DigestReport{{"n1", first}, {"n2", last}}; err != nil || !reflect.DeepEqual(it.Reports, want) {
		t.Fatalf("decoded reports = %v, %v, want %v", it.Reports, err, want)
	}
	if given[0].Node != "n2" {
		t.Fatal("AppendVerify sorted the caller's slice, want it unchanged")
	}
}

// TestCheckItemDecodesEveryCommand checks that an error in the last command of a batch is found,
// and that the error identifies the command.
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

func TestMalformedEntries(t *testing.T) {
	encoded, _ := exampleItems()
	entry := AppendEntry(nil, 1, encoded)
	for n := range entryHeadSizeBytes {
		if _, _, err := OpenEntry(entry[:n]); !errors.Is(err, errTruncated) {
			t.Fatalf("OpenEntry(first %d bytes) = %v, want errTruncated", n, err)
		}
	}
	for _, version := range []byte{0, 2, 255} {
		other := bytes.Clone(entry)
		other[0] = version
		if _, _, err := OpenEntry(other); err == nil {
			t.Fatalf("OpenEntry() accepted version %d, want an error", version)
		}
	}
	_, r, _ := OpenEntry(entry[:len(entry)-1])
	if items, err := readItems(r); !errors.Is(err, errTruncated) || len(items) != len(encoded)-1 {
		t.Fatalf("readItems() with the last item truncated = %d items, %v; want %d, errTruncated", len(items), err, len(encoded)-1)
	}
}

func TestBatchOriginOfTruncatedItem(t *testing.T) {
	b := AppendBatch(nil, Origin{"n1", 1}, 1)
	for n := range len(b) {
		if _, _, ok := BatchOrigin(b[:n]); ok {
			t.Fatalf("BatchOrigin(first %d bytes) succeeded, want failure", n)
		}
	}
}

// TestCheckEntry checks that an item that raises the level above feature.LevelMax is detected at
// any position, and that other entries pass.
func TestCheckEntry(t *testing.T) {
	tick, raise := AppendTick(nil), AppendFeatureLevel(nil, feature.LevelMax+1)
	for name, test := range map[string]struct {
		items [][]byte
		fits  bool
	}{
		"no item":                       {nil, true},
		"other items":                   {[][]byte{tick, AppendBatch(nil, Origin{"n1", 1}, 1, raise)}, true},
		"a supported level":             {[][]byte{AppendFeatureLevel(nil, feature.LevelMax)}, true},
		"an unsupported level":          {[][]byte{raise}, false},
		"unsupported after other items": {[][]byte{tick, AppendFeatureLevel(nil, 1), raise, tick}, false},
		"a malformed item":              {[][]byte{tick, {1, 2}}, true},
	} {
		err := CheckEntry(AppendEntry(nil, 0, test.items))
		var level *feature.LevelError
		if errors.As(err, &level) == test.fits || !test.fits && level.NeedsLevel() != feature.LevelMax+1 {
			t.Errorf("%s: CheckEntry() = %v, want accepted = %t (otherwise a LevelError for LevelMax+1)", name, err, test.fits)
		}
	}
}

func TestASeedNeedsLevel6(t *testing.T) {
	item := AppendSeed(nil, Seed{0: 1, 31: 2})
	if want := []byte{11, 0, 0, 0, 32, 1, 36: 2}; !bytes.Equal(item, want) {
		t.Errorf("AppendSeed() = %x, want %x", item, want)
	}
	if err := CheckItemAt(item, feature.Level5); !errors.Is(err, errLevelTooLow) {
		t.Errorf("CheckItemAt(level 5) = %v, want errLevelTooLow", err)
	}
}

func TestResourcesNeedLevel5(t *testing.T) {
	item := AppendResources(nil, Resources{DiskAlarm: true, StreamCeilingBytes: 0x0102})
	if want := []byte{9, 0, 0, 0, 9, 2, 0, 0, 0, 0, 0, 0, 1, 2}; !bytes.Equal(item, want) {
		t.Errorf("AppendResources() = %x, want %x", item, want)
	}
	if err := CheckItemAt(item, feature.Level4); !errors.Is(err, errLevelTooLow) {
		t.Errorf("CheckItemAt(level 4) = %v, want errLevelTooLow", err)
	}
	if err := CheckItemAt(item, feature.Level5); err != nil {
		t.Errorf("CheckItemAt(level 5) = %v, want nil", err)
	}
}

func TestClockLagNeedsLevel3(t *testing.T) {
	item := AppendClockLag(nil, ClockLag{Term: 0x0102, Millis: 0x0304})
	if want := []byte{8, 0, 0, 0, 12, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 3, 4}; !bytes.Equal(item, want) {
		t.Errorf("AppendClockLag() = %x, want %x", item, want)
	}
	if at2, at3 := CheckItemAt(item, 2), CheckItemAt(item, 3); !errors.Is(at2, errLevelTooLow) || at3 != nil {
		t.Errorf("CheckItemAt() = %v at level 2 and %v at level 3, want errLevelTooLow and nil", at2, at3)
	}
}
