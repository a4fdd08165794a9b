package main

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/triagemq/triagemq/broker/zonedata"
)

// directory returns a directory that has the zone Etc/UTC, and a tzdata.zi with the given lines.
func directory(t *testing.T, release, lines string) string {
	t.Helper()
	builtIn, err := zip.OpenReader("../zoneinfo.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer builtIn.Close()
	utc, err := fs.ReadFile(builtIn, "Etc/UTC")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	err = os.CopyFS(dir, fstest.MapFS{
		"Etc/UTC":   {Data: utc},
		"tzdata.zi": {Data: []byte("# version " + release + "\nZ Etc/UTC 0 - UTC\n" + lines)},
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func mustPack(t *testing.T, dir string) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "out.zip")
	err := run([]string{dir, path})
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestPack(t *testing.T) {
	const links = "L Etc/UTC Zulu\nL Etc/UTC UCT\n"
	data := mustPack(t, directory(t, "2999a", links))
	if !bytes.Equal(data, mustPack(t, directory(t, "2999a", links))) {
		t.Error("the same files gave different bytes")
	}
	files, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"+VERSION": "2999a\n", "links": "UCT Etc/UTC\nZulu Etc/UTC\n"} {
		got, _ := fs.ReadFile(files, name)
		if string(got) != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out.zip")
	for want, args := range map[string][]string{
		"older than the built-in":   {directory(t, "2025c", ""), out},
		"tzdata-legacy":             {directory(t, "2999a", "Z EST5EDT -5 u E%sT\n"), out},
		"which is not a zone":       {directory(t, "2999a", "L Mars/Base Base\n"), out},
		"does not name its release": {"-check", t.TempDir()},
		"make zones":                {"-check", directory(t, "2999a", "")},
	} {
		err := run(args)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("run(%q) error = %v, want %q in it", args, err, want)
		}
	}
}

func TestCheckAcceptsDataThatIsNotNewer(t *testing.T) {
	for _, release := range []string{"2025c", zonedata.BuiltInRelease()} {
		err := run([]string{"-check", directory(t, release, "")})
		if err != nil {
			t.Error(err)
		}
	}
}
