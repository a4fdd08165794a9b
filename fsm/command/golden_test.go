package command

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the golden files of the formats instead of comparing with them")

const goldenDir = "testdata/golden/v1"

// TestGolden compares every encoding with its golden file, in both directions. The described value
// must encode to the file's bytes, and the bytes must decode to that value.
//
// Never change the files of a released version, because the next release could not read existing
// logs. Add a format version instead.
func TestGolden(t *testing.T) {
	files := goldenFiles()
	if *update {
		writeGolden(t, files)
	}
	found, err := filepath.Glob(filepath.Join(goldenDir, "*.txt"))
	if err != nil || len(found) != len(files) {
		t.Errorf("found %d golden files in %s, want %d (error %v)", len(found), goldenDir, len(files), err)
	}
	for name, want := range files {
		t.Run(name, func(t *testing.T) {
			got, err := os.ReadFile(filepath.Join(goldenDir, name))
			if err != nil {
				t.Fatal(err)
			}
			if string(got) != want {
				t.Errorf("the encoding changed. The file has\n%s\nbut now it would be\n%s", got, want)
			}
			for _, section := range strings.Split(string(got), "\n\n") {
				checkGoldenSection(t, name, strings.TrimSpace(section))
			}
		})
	}
}

// checkGoldenSection decodes the hex dump in one section of a golden file. The result must match
// the section's description and encode to the same bytes.
func checkGoldenSection(t *testing.T, name, section string) {
	t.Helper()
	encoded := parseDump(t, section)
	var described string
	var again []byte
	switch {
	case strings.HasPrefix(name, "command-"):
		described, again = reencodeCommand(t, encoded)
	case strings.HasPrefix(name, "item-"):
		described, again = reencodeItem(t, encoded)
	default:
		described, again = reencodeEntry(t, encoded)
	}
	if !bytes.Equal(again, encoded) {
		t.Errorf("the re-encoded bytes differ from the golden file:\n%s", hex.Dump(again))
	}
	_, body, _ := strings.Cut(section, "\n") // without the title
	if !strings.HasPrefix(body, described) {
		t.Errorf("the bytes decode to\n%s\nbut the file has\n%s", described, body)
	}
}

// reencodeCommand decodes a command, and returns its description and its new encoding. reencodeItem
// and reencodeEntry do the same for items and log entries.
func reencodeCommand(t *testing.T, encoded []byte) (string, []byte) {
	t.Helper()
	kind, ref, payload, _, err := DecodeHead(encoded)
	if err != nil {
		t.Fatal(err)
	}
	c := New(kind)
	if err := c.Decode(ref, payload); err != nil {
		t.Fatal(err)
	}
	return describeFields(c), c.Append(nil)
}

func reencodeItem(t *testing.T, encoded []byte) (string, []byte) {
	t.Helper()
	if err := CheckItem(encoded); err != nil {
		t.Fatal(err)
	}
	it, err := decodeItem(ItemKind(encoded[0]), encoded[itemHeadSizeBytes:])
	if err != nil {
		t.Fatal(err)
	}
	return describeItem(it), appendItem(nil, it)
}

func reencodeEntry(t *testing.T, encoded []byte) (string, []byte) {
	t.Helper()
	timeMillis, r, err := OpenEntry(encoded)
	if err != nil {
		t.Fatal(err)
	}
	items, err := readItems(r)
	if err != nil {
		t.Fatal(err)
	}
	var again [][]byte
	for _, it := range items {
		again = append(again, appendItem(nil, it))
	}
	return describeEntry(timeMillis, len(items)), AppendEntry(nil, timeMillis, again)
}

// goldenFiles returns the expected content of each golden file of the current version, by name.
func goldenFiles() map[string]string {
	files := make(map[string]string)
	for _, kind := range commandKinds() {
		empty := New(kind)
		if p, ok := empty.(*Publish); ok {
			// Even a message without properties needs the flags word.
			p.Properties = []byte{0, 0}
		}
		var text strings.Builder
		full := exampleCommand(kind)
		renderGolden(&text, "every field", describeFields(full), full.Append(nil))
		renderGolden(&text, "no field", describeFields(empty), empty.Append(nil))
		files[fmt.Sprintf("command-%02d-%v.txt", kind, kind)] = text.String()
	}
	encoded, decoded := exampleItems()
	for _, it := range append(decoded, laterItems()...) {
		var text strings.Builder
		renderGolden(&text, "every field", describeItem(it), appendItem(nil, it))
		name := fmt.Sprintf("item-%d-%v.txt", it.Kind, it.Kind)
		files[strings.ReplaceAll(name, " ", "-")] = text.String()
	}
	var text strings.Builder
	const timeMillis = 1_795_363_200_123
	renderGolden(&text, "all items", describeEntry(timeMillis, len(encoded)), AppendEntry(nil, timeMillis, encoded))
	renderGolden(&text, "no items", describeEntry(-1, 0), AppendEntry(nil, -1, nil))
	files["entry.txt"] = text.String()
	return files
}

// laterItems returns an example of each item that was added after feature level 1.
func laterItems() []Item {
	return []Item{
		{Kind: ItemClockLag, Lag: ClockLag{Term: 2, Millis: 30}},
		{Kind: ItemResources, Resources: Resources{DiskAlarm: true, StreamCeilingBytes: 5000}},
		{Kind: ItemLayout, Layout: &Layout{Version: 3, Standbys: []string{"n4"}, Draining: true, Record: []byte("r")}},
		{Kind: ItemSeed, Seed: &Seed{1, 2, 3, 31: 32}},
	}
}

// renderGolden appends one section of a golden file: a title, a description and a hex dump.
func renderGolden(text *strings.Builder, title, described string, encoded []byte) {
	if text.Len() > 0 {
		text.WriteString("\n")
	}
	fmt.Fprintf(text, "# %s\n%s%s", title, described, hex.Dump(encoded))
}

// describeFields formats a struct with one field per line.
func describeFields(c any) string {
	var text strings.Builder
	v := reflect.ValueOf(c).Elem()
	for i := range v.NumField() {
		value := fmt.Sprintf("%+v", v.Field(i))
		if f := v.Field(i); f.Kind() == reflect.String || f.Kind() == reflect.Slice && f.Type().Elem().Kind() != reflect.Struct {
			value = fmt.Sprintf("%q", f)
		}
		fmt.Fprintf(&text, "# %s: %s\n", v.Type().Field(i).Name, value)
	}
	return text.String()
}

func describeItem(it Item) string {
	text := fmt.Sprintf("# kind: %v\n", it.Kind)
	if it.Origin != (Origin{}) {
		text += fmt.Sprintf("# node: %s\n# boot: %d\n", it.Origin.Node, it.Origin.Boot)
	}
	switch it.Kind {
	case ItemBatch:
		text += fmt.Sprintf("# seq: %d\n# commands: %x\n", it.Seq, it.Commands)
	case ItemVerify:
		text += fmt.Sprintf("# mark: %d\n# voters: %d\n", it.MarkIndex, it.Voters)
		for _, report := range it.Reports {
			text += fmt.Sprintf("# report: %s %x\n", report.Node, report.Hash)
		}
	case ItemFeatureLevel:
		text += fmt.Sprintf("# level: %d\n", it.Level)
	case ItemClockLag:
		text += describeFields(&it.Lag)
	case ItemResources:
		text += describeFields(&it.Resources)
	case ItemLayout:
		text += describeFields(it.Layout)
	case ItemSeed:
		text += fmt.Sprintf("# seed: %x\n", *it.Seed)
	}
	return text
}

func describeEntry(timeMillis int64, items int) string {
	return fmt.Sprintf("# time: %d ms\n# items: %d\n", timeMillis, items)
}

// parseDump decodes the output of hex.Dump, and skips lines that start with #.
func parseDump(t *testing.T, section string) (b []byte) {
	t.Helper()
	for _, line := range strings.Split(section, "\n") {
		if strings.HasPrefix(line, "#") {
			continue
		}
		_, line, _ = strings.Cut(line, " ")
		line, _, _ = strings.Cut(line, "|")
		row, err := hex.DecodeString(strings.ReplaceAll(line, " ", ""))
		if err != nil {
			t.Fatalf("line %q: %v", line, err)
		}
		b = append(b, row...)
	}
	return b
}

func writeGolden(t *testing.T, files map[string]string) {
	t.Helper()
	if err := os.MkdirAll(goldenDir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(goldenDir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
