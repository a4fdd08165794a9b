package zonedata

// Source says where zone data comes from.
type Source string

// These are the sources. The management API and the metrics show their values.
const (
	SourceOverride Source = "ZONEINFO"
	SourceHost     Source = "host"
	SourceBuiltIn  Source = "built-in"
)

// ReleaseUnknown stands for the release of files that do not name theirs.
const ReleaseUnknown = "unknown"

// Status describes the zone data that a Finder uses.
type Status struct {
	Release string `json:"release"` // such as "2026f", or ReleaseUnknown
	Source  Source `json:"source"`
	Path    string `json:"path,omitempty"` // empty for the built-in copy
	// NewerRelease is the release of a source that is newer than ZONEINFO, which hides it.
	NewerRelease string `json:"newer_release,omitempty"`
	// Error says why ZONEINFO is set but not used.
	Error string `json:"error,omitempty"`
}

// Status describes the preferred source, as it is now.
func (f *Finder) Status() Status {
	sources, err := f.sources()
	first := sources[0]
	status := Status{Release: first.release, Source: first.kind, Path: first.path}
	if err != nil {
		status.Error = err.Error()
	}
	switch {
	case first.release == "":
		status.Release = ReleaseUnknown
	case len(sources) > 1 && sources[1].release > first.release:
		status.NewerRelease = sources[1].release
	}
	return status
}

// Missing returns the zones of the built-in copy that the preferred source lacks or cannot read.
// Load takes them from a later source. Missing may read several hundred files.
func (f *Finder) Missing() []string {
	sources, _ := f.sources() // Status reports the error.
	if sources[0].kind == SourceBuiltIn {
		return nil
	}
	var missing []string
	for _, name := range builtIn().zones {
		_, err := sources[0].load(name)
		if err != nil {
			missing = append(missing, name)
		}
	}
	return missing
}
