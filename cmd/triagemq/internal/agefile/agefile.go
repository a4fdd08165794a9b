// Package agefile encrypts and decrypts backups in the age format (age-encryption.org/v1), which
// the program age can also read and write. Its errors never contain a secret key. It has no state
// and starts no goroutines.
package agefile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"github.com/triagemq/triagemq/broker/backup"
)

// magic starts every file in the age format.
const magic = "age-encryption.org/"

// These errors mean that a backup cannot be read, although it may be intact.
var (
	ErrNoIdentity = errors.New("the backup is encrypted; give the file with its secret key as --identity FILE")
	ErrWrongKey   = errors.New("the backup was not encrypted to any key in --identity")
)

// ParseRecipients returns the encryption to the given public keys, or nil if there are none.
func ParseRecipients(keys []string) (backup.Encryption, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	var recipients []age.Recipient
	for _, key := range keys {
		//lint:ignore SA1019 Debian's age-keygen cannot generate post-quantum keys.
		parsed, err := age.ParseRecipients(strings.NewReader(key))
		if err != nil {
			return nil, fmt.Errorf("%s is not a valid age public key; check that it was copied whole", quoteKey(key))
		}
		recipients = append(recipients, parsed...)
	}
	encrypt := func(w io.Writer) (io.WriteCloser, error) { return age.Encrypt(w, recipients...) }
	// Some kinds of keys cannot be combined.
	if _, err := encrypt(io.Discard); err != nil {
		return nil, err
	}
	return encrypt, nil
}

// quoteKey quotes enough of a public key to identify it, and too little to reveal a secret one.
func quoteKey(key string) string {
	const shownBytes = 15
	if len(key) > shownBytes {
		key = key[:shownBytes] + "..."
	}
	return fmt.Sprintf("%q", key)
}

// Decrypt returns the backup in from, which it decrypts if it is encrypted. Errors about the
// encrypted data wrap backup.ErrDamaged.
func Decrypt(from io.Reader, identities Identities) (plain io.Reader, wasEncrypted bool, err error) {
	source := &watchedReader{from: from}
	in := bufio.NewReaderSize(source, 128<<10)
	head, _ := in.Peek(len(magic))
	switch {
	case source.err != nil:
		return nil, false, source.err
	case string(head) != magic:
		return in, false, nil
	case len(identities) == 0:
		return nil, true, ErrNoIdentity
	}
	decrypted, err := age.Decrypt(in, identities...)
	if _, isWrongKey := errors.AsType[*age.NoIdentityMatchError](err); isWrongKey {
		return nil, true, ErrWrongKey
	}
	if err != nil {
		return nil, true, source.explain()
	}
	return decryptingReader{decrypted, source}, true, nil
}

// watchedReader keeps the error of its source, to tell a failed transfer from corrupt data.
type watchedReader struct {
	from io.Reader
	err  error // other than io.EOF
}

func (w *watchedReader) Read(b []byte) (int, error) {
	n, err := w.from.Read(b)
	if err != nil && err != io.EOF {
		w.err = err
	}
	return n, err
}

// explain returns the cause of a failure to decrypt.
func (w *watchedReader) explain() error {
	if w.err != nil {
		return w.err
	}
	return fmt.Errorf("%w: its encrypted data is truncated or altered", backup.ErrDamaged)
}

type decryptingReader struct {
	plain  io.Reader
	source *watchedReader
}

func (d decryptingReader) Read(b []byte) (int, error) {
	n, err := d.plain.Read(b)
	if err != nil && err != io.EOF {
		err = d.source.explain()
	}
	return n, err
}
