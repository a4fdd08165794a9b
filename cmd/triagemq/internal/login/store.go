package login

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
)

// Login is what "triagemq login" stores for one cluster.
type Login struct {
	// Given lists the addresses that the user named, and Reported those of the cluster's members.
	Given    []string `json:"given_addresses"`
	Reported []string `json:"reported_addresses,omitempty"`

	Provider Provider `json:"provider"`

	Token        Token     `json:"token"`
	Obtained     time.Time `json:"obtained"`
	RefreshToken string    `json:"refresh_token,omitempty"`
	// UsesIDToken is set if the cluster accepts the provider's ID tokens but not its access tokens.
	UsesIDToken bool `json:"uses_id_token,omitempty"`
}

const (
	loginsMax   = 100  // The oldest login is dropped beyond this.
	reportedMax = 1000 // Further addresses of a cluster are ignored.
)

// SetGiven sets the addresses that the user named.
func (l *Login) SetGiven(addresses []string) {
	l.Given = nil
	for _, address := range addresses {
		l.Given = append(l.Given, canonical(address))
	}
}

// addReported adds the addresses that the node at reporter gave for the cluster's members. The
// loopback addresses of another machine would lead to some other program on this one.
func (l *Login) addReported(reporter string, addresses []string) {
	for _, address := range addresses {
		elsewhere := IsLocal(address) && !IsLocal(reporter)
		if !elsewhere && !l.covers(address) && len(l.Reported) < reportedMax {
			l.Reported = append(l.Reported, canonical(address))
		}
	}
}

func (l *Login) wasGiven(address string) bool {
	address = canonical(address)
	return address != "" && slices.Contains(l.Given, address)
}

func (l *Login) covers(address string) bool {
	address = canonical(address)
	return address != "" && (slices.Contains(l.Given, address) || slices.Contains(l.Reported, address))
}

// Store is the directory that holds the user's logins. If it is empty, there is no such directory.
type Store string

// UserStore returns the store in the user's configuration directory. Unlike os.UserConfigDir, it
// reads only the given environment.
func UserStore(getenv func(string) string) Store {
	config, home := getenv("XDG_CONFIG_HOME"), getenv("HOME")
	switch {
	case filepath.IsAbs(config):
	case home == "":
		return ""
	case runtime.GOOS == "darwin":
		config = filepath.Join(home, "Library", "Application Support")
	default:
		config = filepath.Join(home, ".config")
	}
	return Store(filepath.Join(config, "triagemq"))
}

// Path returns the name of the file with the logins.
func (s Store) Path() string { return filepath.Join(string(s), "logins.json") }

// Find returns the session for any of the addresses, or nil if the user has not signed in there.
func (s Store) Find(addresses []string) (*Session, error) {
	logins, err := s.read()
	// A script that runs with another user's HOME has no login, and must keep working.
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	i := indexOf(logins, addresses)
	if i < 0 {
		return nil, err
	}
	return &Session{store: s, login: logins[i]}, nil
}

// indexOf prefers an address that the user gave, so that no cluster can claim that of another.
func indexOf(logins []Login, addresses []string) int {
	i := slices.IndexFunc(logins, func(l Login) bool { return slices.ContainsFunc(addresses, l.wasGiven) })
	if i >= 0 {
		return i
	}
	return slices.IndexFunc(logins, func(l Login) bool { return slices.ContainsFunc(addresses, l.covers) })
}

// Save stores the login of a session. It replaces earlier logins at the same addresses.
func (s Store) Save(ctx context.Context, session *Session) error {
	login := session.Login()
	return s.update(ctx, func(logins []Login) ([]Login, error) {
		logins = slices.DeleteFunc(logins, func(l Login) bool { return slices.ContainsFunc(login.Given, l.wasGiven) })
		logins = slices.Insert(logins, 0, login)
		return logins[:min(len(logins), loginsMax)], nil
	})
}

// Remove deletes and returns the logins that apply to any of the addresses, or all logins if
// addresses is nil. Only in that case does it delete a corrupt file.
func (s Store) Remove(ctx context.Context, addresses []string) (removed []Login, err error) {
	if _, err := os.Stat(s.Path()); s == "" || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if _, err := s.read(); err != nil && addresses != nil {
		return nil, err
	}
	err = s.update(ctx, func(logins []Login) (kept []Login, _ error) {
		for _, l := range logins {
			if addresses == nil || slices.ContainsFunc(addresses, l.covers) {
				removed = append(removed, l)
			} else {
				kept = append(kept, l)
			}
		}
		return kept, nil
	})
	return removed, err
}

var errCorrupt = errors.New(`the file is corrupt. Run "triagemq logout --all" to remove it`)

// IsCorrupt reports whether the file exists but cannot be decoded.
func (s Store) IsCorrupt() bool {
	_, err := s.read()
	return errors.Is(err, errCorrupt)
}

func (s Store) read() (logins []Login, err error) {
	if s == "" {
		return nil, nil
	}
	content, err := os.ReadFile(s.Path())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the stored logins: %w", err)
	}
	if json.Unmarshal(content, &logins) != nil {
		return nil, fmt.Errorf("%s: %w", s.Path(), errCorrupt)
	}
	return logins, nil
}

// update replaces the logins with the result of change, while no other process can. A corrupt file
// counts as empty.
func (s Store) update(ctx context.Context, change func([]Login) ([]Login, error)) error {
	lock, err := s.lock(ctx)
	if err != nil {
		return fmt.Errorf("cannot lock the stored logins: %w", err)
	}
	defer lock.Close()
	logins, err := s.read()
	if err != nil && !errors.Is(err, errCorrupt) {
		return err
	}
	logins, err = change(logins)
	if err != nil {
		return err
	}
	if err := s.write(logins); err != nil {
		return fmt.Errorf("cannot store the logins: %w", err)
	}
	return nil
}

// write replaces the file atomically, because readers do not take the lock.
func (s Store) write(logins []Login) error {
	temporary := s.Path() + ".new"
	_ = os.Remove(temporary) // It exists only if a process was killed here.
	if len(logins) == 0 {
		return os.Remove(s.Path())
	}
	content, err := json.MarshalIndent(logins, "", "  ")
	if err != nil {
		return err
	}
	file, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(temporary, s.Path())
}

const lockRetryInterval = 20 * time.Millisecond

// lock returns an open file whose lock lasts until it is closed.
func (s Store) lock(ctx context.Context) (*os.File, error) {
	if err := os.MkdirAll(string(s), 0o700); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(string(s), "logins.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	// The holder waits for at most one request to a provider, unless it has been suspended.
	ctx, cancel := context.WithTimeout(ctx, 3*providerTimeout)
	defer cancel()
	for {
		err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return file, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) || ctx.Err() != nil {
			file.Close()
			return nil, cmp.Or(ctx.Err(), err)
		}
		sleep.For(ctx, lockRetryInterval)
	}
}
