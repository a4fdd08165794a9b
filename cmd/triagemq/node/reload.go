package node

import (
	"bytes"
	"context"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"
)

// reloadInterval is the interval at which secret and certificate files are checked for changes.
const reloadInterval = 2 * time.Second

// fileReloader polls a set of files and calls reload when their contents change.
type fileReloader struct {
	description string   // names the files in the log
	files       []string // empty paths are skipped
	reload      func() error
	seen        []byte // the contents at the last check
}

// newFileReloader returns a reloader that reports every change from now on, even if watch starts
// much later.
func newFileReloader(description string, files []string, reload func() error) *fileReloader {
	r := &fileReloader{description: description, files: files, reload: reload}
	r.seen = r.contents()
	return r
}

// watch polls until ctx ends. If a reload fails, the previous contents stay in use. The files may
// be only partly replaced, and a mistake must not cut the node off from its cluster or its clients.
func (r *fileReloader) watch(ctx context.Context, log hclog.Logger) {
	tick := time.NewTicker(reloadInterval)
	defer tick.Stop()
	for first := true; ; first = false {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := r.contents()
		changed := !bytes.Equal(now, r.seen)
		// The first tick always reloads, in case a file changed after the node loaded it but before
		// newFileReloader read it.
		if !changed && !first {
			continue
		}
		r.seen = now
		if err := r.reload(); err != nil {
			log.Warn(r.description+" changed but cannot be used; the previous ones stay in use", "error", err)
		} else if changed {
			log.Info("reloaded " + r.description)
		}
	}
}

// contents returns the concatenated contents of the files, for detecting changes. An unreadable
// file contributes its error text.
func (r *fileReloader) contents() (all []byte) {
	for _, file := range r.files {
		if file == "" {
			continue
		}
		b, err := os.ReadFile(file)
		if err != nil {
			b = []byte(err.Error())
		}
		all = append(append(all, b...), 0)
	}
	return all
}
