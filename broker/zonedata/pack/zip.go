package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"
)

// pack returns the zip file for a tree of zone files. It stores each zone once, and lists the
// zone's other names in the file "links".
func pack(files fs.FS, release string) ([]byte, error) {
	index, err := fs.ReadFile(files, "tzdata.zi")
	if err != nil {
		return nil, err
	}
	zones, links := parseIndex(string(index))
	entries := map[string][]byte{"+VERSION": []byte(release + "\n")}
	for _, name := range zones {
		data, err := fs.ReadFile(files, name)
		if err != nil {
			return nil, fmt.Errorf("%w; on Debian and Ubuntu, also install tzdata-legacy", err)
		}
		_, err = time.LoadLocationFromTZData(name, data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		entries[name] = data
	}
	var list []byte
	for _, name := range slices.Sorted(maps.Keys(links)) {
		if !slices.Contains(zones, links[name]) {
			return nil, fmt.Errorf("%s is a link to %s, which is not a zone", name, links[name])
		}
		list = fmt.Appendln(list, name, links[name])
	}
	entries["links"] = list
	return compress(entries)
}

// parseIndex returns the names that the lines "Z NAME ..." and "L TARGET NAME" of tzdata.zi define.
func parseIndex(index string) (zones []string, links map[string]string) {
	links = map[string]string{}
	for line := range strings.Lines(index) {
		fields := strings.Fields(line)
		switch {
		case len(fields) < 3:
		case fields[0] == "Z":
			zones = append(zones, fields[1])
		case fields[0] == "L":
			links[fields[2]] = fields[1]
		}
	}
	return zones, links
}

// compress returns a zip file that has the entries in sorted order and without timestamps.
func compress(entries map[string][]byte) ([]byte, error) {
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		entry, err := archive.Create(name)
		if err != nil {
			return nil, err
		}
		_, err = entry.Write(entries[name])
		if err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return out.Bytes(), err
}
