package http

import "strings"

// A node must start even if its definitions refer to a locked virtual host. Otherwise nobody could
// unlock it. docs/design/vhost-lock.md has the reasons for the rules in this file.

// lockedListedMax limits the skipped entries that a warning names.
const lockedListedMax = 20

func (in *importer) noteLocked(name string) {
	in.lockedEntries++
	if len(in.lockedNames) < lockedListedMax {
		in.lockedNames = append(in.lockedNames, shorten(name, 1<<10))
	}
}

// warnOfLocked logs the entries of a file that were skipped because of a lock, if there are any.
func (in *importer) warnOfLocked(file string) {
	if in.lockedEntries == 0 {
		return
	}
	in.server.log.Warn("definitions for a locked virtual host were skipped; a restart will not load them, so "+
		"if you need them, unlock it and import them with triagemq definitions import",
		"file", file, "skipped", in.lockedEntries, "first_skipped", strings.Join(in.lockedNames, "; "))
}

// loadUserFiles loads files while all virtual hosts are locked, so that an operator can add an
// administrator who unlocks one. No session can hold the lock for loading then, but users need
// neither that lock nor the Loader user. To keep the order of the files, loadUserFiles returns
// ErrAllLocked at the first one that has more than users.
func (h *definitionsLoader) loadUserFiles(r *request, files []Definitions, run importFunc) error {
	for _, d := range h.pendingFiles(files) {
		if !d.hasOnlyUsers() {
			return ErrAllLocked
		}
		if err := r.loadFile(&d, run); err != nil {
			return err
		}
	}
	return nil
}

func (d *Definitions) hasOnlyUsers() bool {
	doc, err := decodeDefinitions(d.Text)
	return err == nil && len(doc.sections) == 1 && doc.has("users")
}
