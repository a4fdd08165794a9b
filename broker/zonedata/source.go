package zonedata

import (
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strings"
	"time"
)

// source is a tree of compiled zone files.
type source struct {
	kind    Source
	path    string // empty for the built-in copy
	release string // empty if it is unknown
	files   fs.FS
}

// newSource returns the source for a tree, or an error if the tree is not zone data.
func newSource(kind Source, path string, files fs.FS) (source, error) {
	const probe = "Etc/UTC" // Every distribution has it, however it trims the database.
	_, err := fs.Stat(files, probe)
	if err != nil {
		return source{}, fmt.Errorf("%s is not zone data: %w", path, err)
	}
	return source{kind: kind, path: path, release: ReleaseOf(files), files: files}, nil
}

// load returns a zone of this source. Some distributions leave out old names such as "US/Pacific".
// Such a name gets this source's rules for the zone that it is a link to.
func (s source) load(name string) (*time.Location, error) {
	data, err := fs.ReadFile(s.files, name)
	target, isLink := builtIn().links[name]
	if err != nil && isLink {
		data, err = fs.ReadFile(s.files, target)
	}
	if err != nil {
		return nil, err
	}
	return time.LoadLocationFromTZData(name, data)
}

// releasePattern matches the start of a file that names a release. It leaves out suffixes such as
// "-rearguard".
var releasePattern = regexp.MustCompile(`^(?:# version )?([0-9]{4}[a-z]+)\b`)

// ReleaseOf returns the release of a tree of zone files, such as "2026f", or "" if the tree does
// not name it. A later release compares as the greater string.
func ReleaseOf(files fs.FS) string {
	for _, name := range []string{"tzdata.zi", "+VERSION"} {
		match := releasePattern.FindSubmatch(readStart(files, name))
		if match != nil {
			return string(match[1])
		}
	}
	return ""
}

// readStart returns the first bytes of a file, or nothing if it cannot be read.
func readStart(files fs.FS, name string) []byte {
	file, err := files.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close()
	start, _ := io.ReadAll(io.LimitReader(file, 64))
	return start
}

// isZoneName rejects names whose meaning depends on the host, such as "Local" and "localtime".
// Every part of a real name begins with a capital letter.
func isZoneName(name string) bool {
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part[0] < 'A' || part[0] > 'Z' {
			return false
		}
	}
	return name != "Local"
}
