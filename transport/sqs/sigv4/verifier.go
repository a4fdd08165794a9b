package sigv4

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"sync"
)

// cachedKeysMax bounds the cache of signing keys, which is cleared when it is full.
const cachedKeysMax = 4096

// Verifier checks signatures. It caches signing keys, because deriving one costs more than the rest
// of the check. The zero value is ready to use, and is safe for concurrent use.
type Verifier struct {
	mu   sync.RWMutex
	keys map[keySource]digest
}

// keySource is what a signing key is derived from. It has the secret and not the key ID, so a cache
// entry cannot keep a revoked key working.
type keySource struct {
	secret string
	scope  scope
}

// Verify checks that a signature was made with the secret, over the request that it was parsed from
// and the given body. The error is an *Error.
func (v *Verifier) Verify(s *Signature, secret string, body []byte) error {
	bodyHash := sha256.Sum256(body)
	r := s.parts.request
	if claimed := r.Header.Get("X-Amz-Content-Sha256"); claimed != "" && claimed != hex.EncodeToString(bodyHash[:]) {
		return mismatch("The X-Amz-Content-Sha256 header must be the SHA-256 hash of the body. Unsigned and streaming payloads are not supported.")
	}
	source := keySource{secret: secret, scope: s.parts.scope}
	key, cached := v.cached(source)
	if !cached {
		key = source.scope.signingKey(secret)
	}
	if !s.matches(key, bodyHash) {
		return mismatch("The request signature does not match. Check the secret access key. If there is a proxy, it must not change the path, "+
			"the body or the signed headers. The server received the host %.100q and the path %.100q.", r.Host, r.URL.EscapedPath())
	}
	if !cached { // Only a client that knows a secret can add to the cache.
		v.add(source, key)
	}
	return nil
}

// matches reports whether the signature covers the path as it was sent, or its normalized form.
func (s *Signature) matches(key, bodyHash digest) bool {
	parts := s.parts
	want := parts.sign(key, bodyHash)
	if hmac.Equal(want[:], s.value[:]) {
		return true
	}
	parts.path = normalizePath(parts.path)
	if parts.path == s.parts.path {
		return false
	}
	want = parts.sign(key, bodyHash)
	return hmac.Equal(want[:], s.value[:])
}

func (v *Verifier) cached(source keySource) (key digest, ok bool) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	key, ok = v.keys[source]
	return key, ok
}

func (v *Verifier) add(source keySource, key digest) {
	// The scope's strings are parts of the request, which must not be kept in memory.
	s := source.scope
	source.scope = scope{strings.Clone(s.day), strings.Clone(s.region), strings.Clone(s.service)}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.keys == nil || len(v.keys) >= cachedKeysMax {
		v.keys = make(map[keySource]digest)
	}
	v.keys[source] = key
}
