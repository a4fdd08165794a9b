package login

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
)

// tokenBytesMax is the size of the largest login frame that a node accepts.
const tokenBytesMax = 128 << 10

// bearerToken matches the syntax of RFC 6750, section 2.1.
var bearerToken = regexp.MustCompile(`^[A-Za-z0-9._~+/-]+=*$`)

// File is the file of --token-file.
type File struct {
	Path string

	// piped is the token of a pipe, such as /dev/stdin, which can be read only once.
	piped string
}

// OpenFile checks that a file holds a token.
func OpenFile(path string) (*File, error) {
	if !claimedExpiry(path).IsZero() {
		return nil, errors.New("--token-file: expected the name of a file, but got a token")
	}
	f := &File{Path: path}
	token, regular, err := f.read()
	if err != nil {
		return nil, err
	}
	if !regular {
		f.piped = token
	}
	return f, nil
}

// IsPipe reports whether the file cannot be read again.
func (f *File) IsPipe() bool { return f.piped != "" }

// Token reads the file again. It is a Source.
func (f *File) Token(context.Context) (Token, error) {
	if f.IsPipe() {
		return Token{Text: f.piped}, nil
	}
	token, _, err := f.read()
	return Token{Text: token}, err
}

func (f *File) read() (token string, regular bool, err error) {
	file, err := os.Open(f.Path)
	if err != nil {
		return "", false, fmt.Errorf("--token-file: cannot read the file: %w", err)
	}
	defer file.Close()
	info, statErr := file.Stat()
	content, readErr := io.ReadAll(io.LimitReader(file, tokenBytesMax+1))
	if err := errors.Join(statErr, readErr); err != nil {
		return "", false, fmt.Errorf("--token-file: cannot read the file: %w", err)
	}
	token = strings.TrimSpace(strings.TrimPrefix(string(content), "\ufeff"))
	switch {
	case token == "":
		return "", false, fmt.Errorf("--token-file %s: the file is empty", f.Path)
	case len(content) > tokenBytesMax || !bearerToken.MatchString(token):
		return "", false, fmt.Errorf("--token-file %s: the file must contain one token and nothing else", f.Path)
	}
	return token, info.Mode().IsRegular(), nil
}
