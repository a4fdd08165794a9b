package oauth

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// savedPath returns the file in which an issuer's keys are saved, or "" if dir is empty. The name
// depends on where the keys come from, so that a changed setting does not find the old keys.
func savedPath(dir string, c *Config) string {
	if dir == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(c.Issuer + "\x00" + c.KeysURL))
	return filepath.Join(dir, fmt.Sprintf("issuer-%x.json", sum[:8]))
}

// load returns what was saved. The result has no keys if there is no file or if there is an error.
func load(path string) (*published, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &published{}, nil
	}
	if err != nil {
		return &published{}, err
	}
	var p published
	if err := json.Unmarshal(b, &p); err != nil {
		return &published{}, fmt.Errorf("%s: %w", path, err)
	}
	return &p, nil
}

// save replaces the file atomically, if its content would change.
func (p *published) save(path string) error {
	b, err := json.Marshal(p)
	if err != nil || path == "" {
		return err
	}
	if old, _ := os.ReadFile(path); bytes.Equal(old, b) {
		return nil
	}
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}
