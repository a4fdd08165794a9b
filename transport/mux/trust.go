package mux

import (
	"bytes"
	"crypto/subtle"
	"errors"
	"fmt"
	"sync"
	"time"
)

// SecretBytesMin is the minimum length of a cluster secret. Anyone who can reach a peer port can
// obtain a proof (the handshake's MAC, keyed with the secret) and guess secrets offline, so a
// secret must be random. The minimum length only rules out the weakest ones.
const SecretBytesMin = 16

// secretsMax limits the number of secrets that a proof is checked against. A rotation needs two.
const secretsMax = 8

// Credentials determine how a node authenticates itself and its peers.
type Credentials struct {
	// Secrets holds up to 8 cluster secrets of at least SecretBytesMin bytes. The node proves that
	// it has the first one and accepts proofs of any of them, so that a cluster can rotate its
	// secret one node at a time. If the list is empty, no proof is required.
	Secrets [][]byte
	// Certificates, if not nil, makes every connection start with mutual TLS 1.3. If Secrets is
	// also set, a peer must pass both checks.
	Certificates *Certificates
}

// Trust holds the current Credentials of a process, and notifies its ports and gossip when they are
// replaced. A nil *Trust requires no authentication. A Trust is safe for concurrent use.
type Trust struct {
	replaceMu sync.Mutex // serializes Replace, so that Follow callbacks run in order

	mu      sync.Mutex // guards the fields below
	current keyring
	// followers holds the callbacks from Follow, and is unrelated to Raft followers.
	followers map[*func()]struct{}
}

// keyring is an immutable set of Credentials with the keys derived from its secrets.
type keyring struct {
	Credentials
	keys [][]byte // the peer port's key for each secret
}

// NewTrust validates the credentials and returns a Trust that holds them.
func NewTrust(c Credentials) (*Trust, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	return &Trust{current: newKeyring(c), followers: map[*func()]struct{}{}}, nil
}

// Replace replaces the credentials for future handshakes and for gossip. Open connections that were
// authenticated with a removed secret are closed. It returns an error if the change would turn
// secrets or certificates on or off, which requires a restart.
func (t *Trust) Replace(c Credentials) error {
	if err := c.validate(); err != nil {
		return err
	}
	t.replaceMu.Lock()
	defer t.replaceMu.Unlock()
	before := t.keyring()
	if (len(c.Secrets) > 0) != (len(before.Secrets) > 0) || (c.Certificates != nil) != (before.Certificates != nil) {
		return errors.New("turning the cluster secret or peer certificates on or off requires a restart")
	}
	t.mu.Lock()
	t.current = newKeyring(c)
	var followers []func()
	for f := range t.followers {
		followers = append(followers, *f)
	}
	t.mu.Unlock()
	for _, f := range followers {
		f()
	}
	return nil
}

// Follow arranges for changed to be called after each Replace, on the goroutine that called
// Replace, until stop is called.
func (t *Trust) Follow(changed func()) (stop func()) {
	if t == nil {
		return func() {}
	}
	key := &changed
	t.mu.Lock()
	defer t.mu.Unlock()
	t.followers[key] = struct{}{}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.followers, key)
	}
}

// Secrets returns the current secrets. The first is the one that this node uses for its proofs.
func (t *Trust) Secrets() [][]byte { return t.keyring().Secrets }

// Certified reports whether every connection starts with mutual TLS.
func (t *Trust) Certified() bool { return t.keyring().Certificates != nil }

// HasExpired reports whether peers reject this node's certificate at the given time, because it or
// its CA has expired.
func (t *Trust) HasExpired(now time.Time) bool {
	c := t.keyring().Certificates
	return c != nil && !c.validUntil.IsZero() && now.After(c.validUntil)
}

// authenticates reports whether peers must present a secret or a certificate.
func (t *Trust) authenticates() bool { return len(t.Secrets()) > 0 || t.Certified() }

func (t *Trust) keyring() keyring {
	if t == nil {
		return keyring{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current
}

func newKeyring(c Credentials) keyring {
	m := keyring{Credentials: c}
	for _, secret := range c.Secrets {
		m.keys = append(m.keys, DeriveKey(secret, "peer port"))
	}
	return m
}

func (c *Credentials) validate() error {
	var errs []error
	if len(c.Secrets) > secretsMax {
		errs = append(errs, fmt.Errorf("found %d cluster secrets, but at most %d are allowed", len(c.Secrets), secretsMax))
	}
	for i, secret := range c.Secrets {
		if len(secret) < SecretBytesMin {
			errs = append(errs, fmt.Errorf("cluster secret %d of %d has %d bytes, but needs at least %d random bytes (generate one with: head -c 32 /dev/urandom | base64)",
				i+1, len(c.Secrets), len(secret), SecretBytesMin))
		}
		for j := range i {
			if bytes.Equal(secret, c.Secrets[j]) {
				errs = append(errs, fmt.Errorf("cluster secret %d is a duplicate of secret %d", i+1, j+1))
			}
		}
	}
	return errors.Join(errs...)
}

// provingKey returns the key for this node's proofs, or nil if there is no secret.
func (r *keyring) provingKey() []byte {
	if len(r.keys) == 0 {
		return nil
	}
	return r.keys[0]
}

// accepts reports whether proofs made with key are accepted.
func (r *keyring) accepts(key []byte) bool {
	for _, k := range r.keys {
		if subtle.ConstantTimeCompare(k, key) == 1 {
			return true
		}
	}
	return false
}
