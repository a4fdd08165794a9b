package agefile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"filippo.io/age"

	"github.com/triagemq/triagemq/transport/text"
)

const identityFileBytesMax = 1 << 20

// Identities is a list of secret keys.
type Identities []age.Identity

// ReadIdentities reads a file of secret keys, as age-keygen writes it. The file may be a pipe.
func ReadIdentities(path string) (Identities, error) {
	if strings.Contains(strings.ToUpper(path), "AGE-SECRET-KEY-") {
		return nil, errors.New("expected the name of a file, and not the secret key itself")
	}
	content, err := readLimited(path)
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", path, err)
	}
	identities, err := parseIdentities(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return identities, nil
}

func readLimited(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, identityFileBytesMax))
}

// parseIdentities also accepts a file that was saved on Windows, or pasted with extra white space.
func parseIdentities(content []byte) (identities Identities, err error) {
	if bytes.HasPrefix(content, []byte(magic)) || bytes.HasPrefix(content, []byte("-----BEGIN AGE ENCRYPTED")) {
		return nil, errors.New(`the file is itself encrypted; if it holds keys, pass <(age --decrypt FILE)`)
	}
	content, err = text.UTF8(content)
	if err != nil {
		return nil, errors.New("expected a text file with an age secret key")
	}
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(content))
	for i, line := range strings.Split(lines, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		parsed, err := age.ParseIdentities(strings.NewReader(line))
		if err != nil && strings.HasPrefix(line, "age1") {
			return nil, fmt.Errorf("line %d is a public key, but decrypting needs the secret key", i+1)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d is not a valid age secret key (AGE-SECRET-KEY-1...)", i+1)
		}
		identities = append(identities, parsed...)
	}
	if len(identities) == 0 {
		return nil, errors.New("the file has no age secret key (AGE-SECRET-KEY-1...)")
	}
	return identities, nil
}
