package command

import (
	"bytes"
	"runtime"
	"testing"
)

// allocatesAtMost fails the test if f allocates more than a fixed slack plus a small multiple of
// its input. A length that an attacker wrote must not determine how much memory is allocated. The
// slack covers the test binary's own allocations.
func allocatesAtMost(t *testing.T, inputBytes int, f func()) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	if got, limit := after.TotalAlloc-before.TotalAlloc, uint64(256<<10+8*inputBytes); got > limit {
		t.Fatalf("decoding %d bytes allocated %d bytes, want at most %d", inputBytes, got, limit)
	}
}

func FuzzOpenEntry(f *testing.F) {
	encoded, _ := exampleItems()
	f.Add(AppendEntry(nil, 1, encoded))
	f.Fuzz(func(t *testing.T, b []byte) {
		var timeMillis int64
		var items []Item
		var err error
		allocatesAtMost(t, len(b), func() {
			var r ItemReader
			if timeMillis, r, err = OpenEntry(b); err == nil {
				items, err = readItems(r)
			}
		})
		if err != nil {
			return
		}
		var again [][]byte
		for _, it := range items {
			again = append(again, appendItem(nil, it))
		}
		if got := AppendEntry(nil, timeMillis, again); !bytes.Equal(got, b) {
			t.Fatalf("an entry has a second encoding:\n%x\n%x", b, got)
		}
	})
}

func FuzzCheckItem(f *testing.F) {
	encoded, _ := exampleItems()
	for _, b := range encoded {
		f.Add(b)
	}
	var all []byte
	for _, kind := range commandKinds() {
		all = exampleCommand(kind).Append(all)
	}
	f.Add(AppendBatch(nil, Origin{"n1", 1}, 1, all))
	f.Fuzz(func(t *testing.T, b []byte) {
		var err error
		allocatesAtMost(t, len(b), func() { err = CheckItem(b) })
		o, seq, isBatch := BatchOrigin(b)
		if err != nil {
			return
		}
		it, err := decodeItem(ItemKind(b[0]), b[itemHeadSizeBytes:])
		if err != nil {
			t.Fatalf("CheckItem accepted an item that does not decode: %v", err)
		}
		if isBatch != (it.Kind == ItemBatch) || isBatch && (o != it.Origin || seq != it.Seq) {
			t.Fatalf("BatchOrigin() = %v, %d, %v, which does not match the item %+v", o, seq, isBatch, it)
		}
		for rest := it.Commands; len(rest) > 0; {
			kind, ref, payload, next, err := DecodeHead(rest)
			if err != nil {
				t.Fatalf("CheckItem accepted a command that does not decode: %v", err)
			}
			if err := New(kind).Decode(ref, payload); err != nil {
				t.Fatalf("CheckItem accepted a command that does not decode: %v", err)
			}
			rest = next
		}
	})
}

func FuzzCommand(f *testing.F) {
	f.Add(exampleBatches().Append(nil))
	for _, kind := range commandKinds() {
		f.Add(exampleCommand(kind).Append(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		kind, ref, payload, rest, err := DecodeHead(b)
		command, restToo, ok := Next(b)
		if err != nil {
			return
		}
		if !ok || !bytes.Equal(rest, restToo) || len(command)+len(rest) != len(b) {
			t.Fatalf("Next() returned %d+%d of %d bytes (ok = %v), want the same split as DecodeHead, which leaves %d", len(command), len(restToo), len(b), ok, len(rest))
		}
		c := New(kind)
		if c == nil { // an unassigned kind
			if checkCommand(kind, ref, payload) == nil {
				t.Fatalf("checkCommand accepts the unknown kind %d", kind)
			}
			return
		}
		allocatesAtMost(t, len(payload), func() { err = c.Decode(ref, payload) })
		if (checkCommand(kind, ref, payload) == nil) != (err == nil) {
			t.Fatalf("Decode() = %v, but checkCommand disagrees on whether the command is valid", err)
		}
		if err != nil {
			return
		}
		if again := c.Append(nil); !bytes.Equal(again, command) {
			t.Fatalf("a command has a second encoding:\n%x\n%x", command, again)
		}
	})
}
