package zonedata

import (
	"errors"
	"os"
	"sync"
	"time"
)

// ErrUnknown is returned for a name that no source has.
var ErrUnknown = errors.New("unknown time zone")

// Finder looks up time zones in the best source that is available.
type Finder struct {
	override string // the value of ZONEINFO
	hostDirs []string
	archive  archiveCache // for an override that is a zip file
}

// New returns a Finder. The override is a directory or a zip file, and may be empty. The first of
// hostDirs that has zone data counts as the host's.
func New(override string, hostDirs ...string) *Finder {
	return &Finder{override: override, hostDirs: hostDirs}
}

// System returns the Finder for this process's environment and host.
func System() *Finder { return system() }

var system = sync.OnceValue(func() *Finder {
	return New(os.Getenv("ZONEINFO"), "/usr/share/zoneinfo", "/etc/zoneinfo")
})

// Load returns the time zone that has the given IANA name.
func (f *Finder) Load(name string) (*time.Location, error) {
	if name == "UTC" {
		return time.UTC, nil
	}
	if !isZoneName(name) {
		return nil, ErrUnknown
	}
	sources, _ := f.sources() // Status reports the error.
	for _, s := range sources {
		zone, err := s.load(name)
		if err == nil {
			return zone, nil
		}
	}
	return nil, ErrUnknown
}

// sources returns the usable sources, with the preferred one first. There is always at least one.
// The error says why the override is not among them.
func (f *Finder) sources() ([]source, error) {
	sources := []source{builtIn().source}
	host, found := f.host()
	switch {
	case !found:
	case host.release >= sources[0].release: // Distributions may add fixes to the same release.
		sources = []source{host, sources[0]}
	default:
		sources = append(sources, host)
	}
	if f.override == "" {
		return sources, nil
	}
	override, err := f.openOverride()
	if err != nil {
		return sources, err
	}
	return append([]source{override}, sources...), nil
}

func (f *Finder) host() (source, bool) {
	for _, dir := range f.hostDirs {
		s, err := newSource(SourceHost, dir, os.DirFS(dir))
		if err == nil {
			return s, true
		}
	}
	return source{}, false
}

func (f *Finder) openOverride() (source, error) {
	info, err := os.Stat(f.override)
	if err != nil {
		return source{}, err
	}
	if info.IsDir() {
		return newSource(SourceOverride, f.override, os.DirFS(f.override))
	}
	return f.archive.open(f.override, info)
}
