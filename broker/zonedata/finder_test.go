package zonedata

import (
	"archive/zip"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

// future is a release that is newer than any built-in copy.
const future = "2999a"

// tree returns zone data of the given release, in which Vancouver has the rules of another zone.
// That shows which source an answer comes from.
func tree(t *testing.T, release, vancouver string) fstest.MapFS {
	t.Helper()
	files := fstest.MapFS{}
	for name, rules := range map[string]string{"Etc/UTC": "Etc/UTC", "America/Vancouver": vancouver} {
		data, err := fs.ReadFile(builtIn().files, rules)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = &fstest.MapFile{Data: data}
	}
	if release != "" {
		files["tzdata.zi"] = &fstest.MapFile{Data: []byte("# version " + release + "\n# ddeps backzone\n")}
	}
	return files
}

func asDirectory(t *testing.T, files fs.FS) string {
	t.Helper()
	dir := t.TempDir()
	err := os.CopyFS(dir, files)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func asZip(t *testing.T, files fs.FS) string {
	t.Helper()
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	err := errors.Join(archive.AddFS(files), archive.Close())
	if err != nil {
		t.Fatal(err)
	}
	return asFile(t, out.Bytes())
}

func asFile(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "zoneinfo.zip")
	err := os.WriteFile(path, data, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// expectHour checks the hour in UTC at which it is 09:00 on 15 January 2027 in a zone.
func expectHour(t *testing.T, f *Finder, name string, want int) {
	t.Helper()
	zone, err := f.Load(name)
	if err != nil {
		t.Fatalf("Load(%q): %v", name, err)
	}
	got := time.Date(2027, time.January, 15, 9, 0, 0, 0, zone).UTC().Hour()
	if got != want {
		t.Errorf("09:00 in %s is %d:00 UTC, want %d:00", name, got, want)
	}
}

func expectStatus(t *testing.T, f *Finder, want Status) {
	t.Helper()
	got := f.Status()
	if got != want {
		t.Errorf("Status() = %+v, want %+v", got, want)
	}
}

func TestBuiltInRulesApplyUnlessTheHostIsCurrent(t *testing.T) {
	for name, host := range map[string]string{
		"no files":        filepath.Join(t.TempDir(), "missing"),
		"only an index":   asDirectory(t, fstest.MapFS{"+VERSION": {Data: []byte(future)}}),
		"old release":     asDirectory(t, tree(t, "2025c", "America/Los_Angeles")),
		"unknown release": asDirectory(t, tree(t, "", "America/Los_Angeles")),
	} {
		t.Run(name, func(t *testing.T) {
			f := New("", host)
			expectHour(t, f, "America/Vancouver", 16)
			expectHour(t, f, "Canada/Pacific", 16)
			expectHour(t, f, "America/Edmonton", 15)
			expectHour(t, f, "America/Winnipeg", 14)
			expectHour(t, f, "America/Havana", 13)
			expectHour(t, f, "Africa/Casablanca", 9)
			expectStatus(t, f, Status{Release: BuiltInRelease(), Source: SourceBuiltIn})
		})
	}
}

func TestCurrentHostComesFirst(t *testing.T) {
	for _, release := range []string{BuiltInRelease(), future} {
		host := asDirectory(t, tree(t, release, "Asia/Tokyo"))
		f := New("", filepath.Join(host, "missing"), host)
		expectHour(t, f, "America/Vancouver", 0)
		expectStatus(t, f, Status{Release: release, Source: SourceHost, Path: host})
	}
}

func TestOverrideComesFirst(t *testing.T) {
	host := asDirectory(t, tree(t, future, "Etc/UTC"))
	for _, store := range []func(*testing.T, fs.FS) string{asDirectory, asZip} {
		for release, want := range map[string]Status{
			future:  {Release: future},
			"2025c": {Release: "2025c", NewerRelease: future},
			"":      {Release: ReleaseUnknown},
		} {
			path := store(t, tree(t, release, "Asia/Tokyo"))
			f := New(path, host)
			expectHour(t, f, "America/Vancouver", 0)
			want.Source, want.Path = SourceOverride, path
			expectStatus(t, f, want)
		}
	}
}

func TestUnusableOverrideIsReported(t *testing.T) {
	huge := asFile(t, nil)
	if err := os.Truncate(huge, archiveBytesMax+1); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		filepath.Join(t.TempDir(), "missing"): "no such file",
		t.TempDir():                           "is not zone data",
		asZip(t, fstest.MapFS{"other": {}}):   "is not zone data",
		asFile(t, []byte("text")):             "not a valid zip file",
		huge:                                  "at most 16 MiB",
		os.DevNull:                            "neither a directory nor a zip file",
	} {
		f := New(path)
		expectHour(t, f, "America/Vancouver", 16)
		status := f.Status()
		if status.Source != SourceBuiltIn {
			t.Errorf("%s: the source is %s, want the built-in copy", path, status.Source)
		}
		if !strings.Contains(status.Error, want) {
			t.Errorf("the error is %q, want %q in it", status.Error, want)
		}
		if !strings.Contains(status.Error, path) {
			t.Errorf("the error %q does not name %s", status.Error, path)
		}
	}
}

func TestUpdatedHostTakesEffectAtOnce(t *testing.T) {
	host := asDirectory(t, tree(t, "2025c", "America/Los_Angeles"))
	f := New("", host)
	expectHour(t, f, "America/Vancouver", 16)
	err := errors.Join(os.RemoveAll(host), os.CopyFS(host, tree(t, future, "Asia/Tokyo")))
	if err != nil {
		t.Fatal(err)
	}
	expectHour(t, f, "America/Vancouver", 0)
	expectStatus(t, f, Status{Release: future, Source: SourceHost, Path: host})
}

func TestReplacedZipTakesEffectAtOnce(t *testing.T) {
	path := asZip(t, tree(t, "2025c", "America/Los_Angeles"))
	f := New(path)
	expectHour(t, f, "America/Vancouver", 17)
	err := os.Rename(asZip(t, tree(t, future, "Asia/Tokyo")), path)
	if err != nil {
		t.Fatal(err)
	}
	expectHour(t, f, "America/Vancouver", 0)
	expectStatus(t, f, Status{Release: future, Source: SourceOverride, Path: path})
}

// Any one sign of a change is enough, because tools that copy files can preserve the others.
func TestChangedZipIsReadAgain(t *testing.T) {
	stamp := time.Date(2020, time.January, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name, release string
		isNewFile     bool
		modified      time.Time
	}{
		{"another file", "2025d", true, stamp},
		{"another size", "2025dd", false, stamp},
		{"another time", "2025d", false, stamp.Add(time.Hour)},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := asFile(t, nil)
			write := func(path, release string, modified time.Time) error {
				return errors.Join(os.WriteFile(path, storedZip(t, release), 0o644), os.Chtimes(path, modified, modified))
			}
			if err := write(path, "2025c", stamp); err != nil {
				t.Fatal(err)
			}
			f := New(path)
			expectRelease := func(want string) {
				t.Helper()
				if got := f.Status().Release; got != want {
					t.Errorf("the release is %s, want %s", got, want)
				}
			}
			expectRelease("2025c")
			written := path
			if c.isNewFile {
				written += ".new"
			}
			if err := errors.Join(write(written, c.release, c.modified), os.Rename(written, path)); err != nil {
				t.Fatal(err)
			}
			expectRelease(c.release)
		})
	}
}

// storedZip returns zone data that is not compressed, so that only the length of the release
// affects its size.
func storedZip(t *testing.T, release string) []byte {
	t.Helper()
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for name, file := range tree(t, release, "Asia/Tokyo") {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store})
		if err == nil {
			_, err = w.Write(file.Data)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestMissingLinkFollowsItsZoneInTheSameSource(t *testing.T) {
	f := New("", asDirectory(t, tree(t, future, "Asia/Tokyo")))
	expectHour(t, f, "Canada/Pacific", 0)
}

func TestMissingZoneComesFromTheNextSource(t *testing.T) {
	files := tree(t, future, "Asia/Tokyo")
	files["America/Havana"] = &fstest.MapFile{Data: []byte("corrupt")}
	f := New("", asDirectory(t, files))
	missing := f.Missing()
	for name, hour := range map[string]int{"EST5EDT": 14, "America/Havana": 13} {
		expectHour(t, f, name, hour)
		if !slices.Contains(missing, name) {
			t.Errorf("Missing() does not list %s", name)
		}
	}
	if slices.Contains(missing, "America/Vancouver") {
		t.Error("Missing() lists a zone that the host has")
	}
}

func TestNameThatOnlyAnOldHostHasKeepsWorking(t *testing.T) {
	files := tree(t, "2020a", "America/Los_Angeles")
	files["US/Pacific-New"] = files["America/Vancouver"]
	expectHour(t, New("", asDirectory(t, files)), "US/Pacific-New", 17)
}

func TestInvalidNamesAreRejected(t *testing.T) {
	files := tree(t, future, "Asia/Tokyo")
	files["localtime"] = files["Etc/UTC"]
	f := New("", asDirectory(t, files))
	for _, name := range []string{"", "Local", "localtime", "links", "America", "Etc/", "Etc/../Etc/UTC", "Mars/Base"} {
		_, err := f.Load(name)
		if !errors.Is(err, ErrUnknown) {
			t.Errorf("Load(%q) error = %v, want ErrUnknown", name, err)
		}
	}
}

func TestReleaseOf(t *testing.T) {
	for _, c := range []struct{ file, text, want string }{
		{"tzdata.zi", "# version 2026f\n", "2026f"},
		{"tzdata.zi", "# version 2024a-rearguard\n", "2024a"},
		{"tzdata.zi", "# version unknown\n", ""},
		{"tzdata.zi", "", ""},
		{"+VERSION", "2025b\n", "2025b"},
		{"+VERSION", "2025b", "2025b"},
	} {
		got := ReleaseOf(fstest.MapFS{c.file: {Data: []byte(c.text)}})
		if got != c.want {
			t.Errorf("ReleaseOf(%s with %q) = %q, want %q", c.file, c.text, got, c.want)
		}
	}
}
