package zonedata

import (
	"archive/zip"
	_ "embed"
	"io/fs"
	"strings"
	"sync"
)

// builtInZip holds a file for each zone, the release in "+VERSION", and the file "links". Each line
// of that file has another name for a zone, a space, and the zone's own name.
//
//go:embed zoneinfo.zip
var builtInZip string

// builtInCopy is the zone data that is part of the program.
type builtInCopy struct {
	source
	zones []string
	links map[string]string // the zone that each other name stands for
}

// builtIn panics only if the embedded file is corrupt, which the tests rule out.
var builtIn = sync.OnceValue(func() *builtInCopy {
	files, err := zip.NewReader(strings.NewReader(builtInZip), int64(len(builtInZip)))
	if err != nil {
		panic(err)
	}
	links, err := fs.ReadFile(files, "links")
	if err != nil {
		panic(err)
	}
	c := &builtInCopy{
		source: source{kind: SourceBuiltIn, release: ReleaseOf(files), files: files},
		links:  map[string]string{},
	}
	for line := range strings.Lines(string(links)) {
		name, target, _ := strings.Cut(strings.TrimSpace(line), " ")
		c.links[name] = target
	}
	for _, file := range files.File {
		if isZoneName(file.Name) {
			c.zones = append(c.zones, file.Name)
		}
	}
	return c
})

// BuiltInRelease returns the release of the built-in copy.
func BuiltInRelease() string { return builtIn().release }
