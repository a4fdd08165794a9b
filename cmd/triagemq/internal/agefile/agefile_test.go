package agefile

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"filippo.io/age"

	"github.com/triagemq/triagemq/broker/backup"
)

func newKey(t *testing.T) *age.X25519Identity {
	t.Helper()
	//lint:ignore SA1019 Most users have such keys. Package testing/backups uses post-quantum ones.
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func encrypted(t *testing.T, plain []byte, keys ...string) []byte {
	t.Helper()
	encrypt, err := ParseRecipients(keys)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	w, err := encrypt(&file)
	if err != nil {
		t.Fatal(err)
	}
	_, err = w.Write(plain)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func decrypt(from io.Reader, keys ...age.Identity) ([]byte, error) {
	r, _, err := Decrypt(from, keys)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func TestDecrypt(t *testing.T) {
	first, second := newKey(t), newKey(t)
	plain := bytes.Repeat([]byte("TMQB"), 50_000)
	file := encrypted(t, plain, first.Recipient().String(), second.Recipient().String())
	for _, key := range []age.Identity{first, second} {
		if got, err := decrypt(bytes.NewReader(file), key); !bytes.Equal(got, plain) {
			t.Errorf("decrypting gave %d bytes and the error %v, want the original", len(got), err)
		}
	}
	if _, err := decrypt(bytes.NewReader(file)); !errors.Is(err, ErrNoIdentity) {
		t.Errorf("without a key, the error is %v", err)
	}
	if _, err := decrypt(bytes.NewReader(file), newKey(t)); !errors.Is(err, ErrWrongKey) {
		t.Errorf("with another key, the error is %v", err)
	}
	broken := errors.New("the connection broke")
	for _, length := range []int{30, 300, len(file) / 2, len(file) - 1} {
		if _, err := decrypt(bytes.NewReader(file[:length]), first); !errors.Is(err, backup.ErrDamaged) {
			t.Errorf("with only %d bytes, the error is %v; want ErrDamaged", length, err)
		}
		interrupted := io.MultiReader(bytes.NewReader(file[:length]), iotest.ErrReader(broken))
		if _, err := decrypt(interrupted, first); err != broken {
			t.Errorf("after a failed read at byte %d, the error is %v; want that of the read", length, err)
		}
	}
}

func TestIdentityFiles(t *testing.T) {
	key := newKey(t)
	secret, public := key.String(), key.Recipient().String()
	for _, content := range []string{
		secret, "# comment\n" + secret + "\n", "\ufeff# comment\r\n" + secret + "\r\n", "\n  " + secret + " \t\n",
	} {
		if keys, err := parseIdentities([]byte(content)); len(keys) != 1 {
			t.Errorf("%q has %d keys (error: %v), want 1", content, len(keys), err)
		}
	}
	for content, want := range map[string]string{
		"":                                "no age secret key",
		"# comment\n" + public:            "line 2 is a public key",
		secret[:len(secret)-1]:            "line 1 is not a valid",
		string(encrypted(t, nil, public)): "itself encrypted",
	} {
		_, err := parseIdentities([]byte(content))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error for %q is %v, want %q", content, err, want)
		}
	}
}

func TestErrorsDoNotRevealASecretKey(t *testing.T) {
	secret := newKey(t).String()
	_, asPath := ReadIdentities(secret)
	_, asRecipient := ParseRecipients([]string{secret})
	_, truncated := parseIdentities([]byte(secret[:len(secret)-1]))
	for _, err := range []error{asPath, asRecipient, truncated} {
		if err == nil || strings.Contains(err.Error(), secret[16:24]) {
			t.Errorf("error = %v, want one without the key", err)
		}
	}
}
