package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestPrecedence(t *testing.T) {
	file := filepath.Join(t.TempDir(), "t.toml")
	write(t, file, "node-id = \"file\"\ndata-dir = \"fromfile\"\nheartbeat-timeout = \"600ms\"\nelection-timeout = \"700ms\"\njoin = [\"a:1\", \"b:2\"]\nbootstrap-expect = 3\n")
	env := []string{"TRIAGEMQ_NODE_ID=env", "TRIAGEMQ_DATA_DIR=fromenv", "TRIAGEMQ_PORT=tcp://10.0.0.1:5672", "HOME=/"}
	c, err := Parse([]string{"--config", file, "--node-id", "flag"}, env)
	if err != nil {
		t.Fatal(err)
	}
	if c.NodeID != "flag" || c.DataDir != "fromenv" || c.HeartbeatTimeout != 600*time.Millisecond {
		t.Errorf("want flag over environment over file, got %q %q %v", c.NodeID, c.DataDir, c.HeartbeatTimeout)
	}
	if strings.Join(c.Join, " ") != "a:1 b:2" || c.BootstrapExpect != 3 {
		t.Errorf("Join = %v and BootstrapExpect = %d, want [a:1 b:2] and 3", c.Join, c.BootstrapExpect)
	}
}

// TestConfigFileEncodings checks that a byte order mark and UTF-16 are accepted, as Windows editors
// write them, and that a legacy code page is reported.
func TestConfigFileEncodings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "t.toml")
	for name, sample := range map[string]string{"marked": "\uFEFFnode-id = \"x\"\r\n", "UTF-16": "\xFF\xFEn\x00o\x00d\x00e\x00-\x00i\x00d\x00=\x00'\x00x\x00'\x00"} {
		write(t, file, sample)
		if c, err := Parse([]string{"--config", file}, nil); err != nil || c.NodeID != "x" {
			t.Errorf("%s: Parse returned node ID %q and error %v, want x and no error", name, c.NodeID, err)
		}
	}
	write(t, file, "node-id = \"x\"\ndefault-user = \"J\xF6rg\"\n")
	if _, err := Parse([]string{"--config", file}, nil); err == nil || !strings.Contains(err.Error(), "line 2, column 18: the byte 0xF6 is not UTF-8") {
		t.Errorf("Parse of a file in a legacy code page returned %v, want an error with the position of the invalid byte", err)
	}
}

func TestUnknownKeysAndFlagsAreErrors(t *testing.T) {
	file := filepath.Join(t.TempDir(), "t.toml")
	write(t, file, "node-idd = \"x\"\nfoo = 1\n")
	_, err := Parse([]string{"--config", file}, nil)
	for _, want := range []string{`unknown key "node-idd"`, `unknown key "foo"`} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse returned %v, want an error containing %s", err, want)
		}
	}
	if _, err := Parse([]string{"extra"}, nil); err == nil {
		t.Error("a stray argument was accepted")
	}
}

func TestValidateReportsEverything(t *testing.T) {
	c := Default()
	c.NodeID, c.AMQPAddr, c.BootstrapExpect, c.LogLevel, c.LeaseTimeout, c.TLSLoginFrom = "a b", "nonsense", 3, "loud", time.Hour, "heart"
	err := c.Validate()
	for _, want := range []string{"--node-id", "--amqp-addr", "needs --join", "--log-level", "--lease-timeout", "--tls-login-from"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Validate() = %v, want an error containing %s", err, want)
		}
	}
	d := Default()
	if err := d.Validate(); err != nil {
		t.Errorf("Validate() of the default configuration = %v, want nil", err)
	}
}

func TestGuestIsLockedOut(t *testing.T) {
	for _, c := range []struct {
		addr, user string
		want       bool
	}{
		{"127.0.0.1:5672", "guest", false}, {"[::1]:5672", "guest", false}, {"localhost:5672", "guest", false},
		{"0.0.0.0:5672", "guest", true}, {":5672", "guest", true}, {"broker.example:5672", "guest", true}, {"0.0.0.0:5672", "ann", false},
	} {
		cfg := Default()
		cfg.AMQPAddr, cfg.DefaultUser = c.addr, c.user
		if got := cfg.guestIsLockedOut(); got != c.want {
			t.Errorf("guestIsLockedOut() with address %s and default user %s = %v, want %v", c.addr, c.user, got, c.want)
		}
	}
}

func TestSecrets(t *testing.T) {
	c, err := Parse(nil, []string{"TRIAGEMQ_CLUSTER_SECRET=s3cret of the cluster", "TRIAGEMQ_DEFAULT_PASS=hush"})
	if err != nil || len(c.ClusterSecrets) != 1 || string(c.ClusterSecrets[0]) != "s3cret of the cluster" {
		t.Fatalf("Parse returned the secrets %q and error %v, want the one secret from the environment", c.ClusterSecrets, err)
	}
	for _, v := range c.Settings() {
		if s, _ := v.(string); strings.Contains(s, "s3cret") || strings.Contains(s, "hush") {
			t.Error("Settings(), which is logged, contains a secret")
		}
	}
	file := filepath.Join(t.TempDir(), "secret")
	write(t, file, "\n")
	if _, err := Parse([]string{"--cluster-secret-file", file}, nil); err == nil {
		t.Error("an empty secret file was accepted")
	}
	write(t, file, "  the newer of the two\r\n\nthe older of the two\n")
	c, err = Parse([]string{"--cluster-secret-file", file}, nil)
	if got := fmt.Sprintf("%q", c.ClusterSecrets); err != nil || got != `["the newer of the two" "the older of the two"]` {
		t.Errorf("Parse of a secret file with two lines returned %s, %v, want both secrets", got, err)
	}
	c.ClusterSecrets = [][]byte{[]byte("too short")}
	if _, err := c.trust(); err == nil || !strings.Contains(err.Error(), "needs at least 16") {
		t.Errorf("trust() with a short secret returned %v, want an error about the minimum length", err)
	}
}

func TestIncompleteTLSSettings(t *testing.T) {
	for args, want := range map[string]string{
		"--amqps-addr 127.0.0.1:0":                                     "--amqps-addr needs --tls-cert and --tls-key",
		"--amqps-addr 127.0.0.1:0 --tls-cert c":                        "--amqps-addr needs --tls-cert and --tls-key",
		"--amqps-addr 127.0.0.1:0 --tls-key k --tls-ca a":              "--amqps-addr needs --tls-cert and --tls-key",
		"--amqps-addr nonsense --tls-cert c --tls-key k":               "--amqps-addr \"nonsense\": expected host:port",
		"--tls-cert c --tls-key k":                                     "--tls-cert needs --amqps-addr, --https-addr, --sqs-tls-addr or --kafka-tls-addr\n--tls-key needs --amqps-addr, --https-addr, --sqs-tls-addr or --kafka-tls-addr",
		"--kafka-tls-addr 127.0.0.1:0":                                 "--kafka-tls-addr needs --tls-cert and --tls-key",
		"--kafka-advertise h:1":                                        "--kafka-advertise needs --kafka-addr",
		"--kafka-addr :1 --kafka-advertise 0.0.0.0:1":                  "--kafka-advertise 0.0.0.0:1: must be an address to which clients can connect",
		"--sqs-tls-addr 127.0.0.1:0":                                   "--sqs-tls-addr needs --tls-cert and --tls-key",
		"--https-addr 127.0.0.1:0":                                     "--https-addr needs --tls-cert and --tls-key",
		"--https-addr 15671 --tls-cert c --tls-key k":                  "--https-addr \"15671\": expected host:port",
		"--https-addr 127.0.0.1:0 --tls-cert c --tls-key k --tls-ca a": "--tls-ca needs --amqps-addr: only AMQPS clients are asked for a certificate",
		"--tls-ca a": "--tls-ca needs --amqps-addr: only AMQPS clients are asked for a certificate",
		"--amqps-addr 127.0.0.1:0 --tls-cert c --tls-key k":           "",
		"--amqps-addr [::1]:5671 --tls-cert c --tls-key k --tls-ca a": "",
	} {
		_, err := Parse(strings.Fields(args), nil)
		if got := fmt.Sprint(err); want == "" && err != nil || want != "" && got != want {
			t.Errorf("Parse(%s) returned error %s, want %q (empty for no error)", args, got, want)
		}
	}
}

func TestTLSFiles(t *testing.T) {
	dir := t.TempDir()
	name := func(file string) string { return filepath.Join(dir, file) }
	cert, key := selfSigned(t)
	write(t, name("cert"), cert)
	write(t, name("key"), key)
	write(t, name("empty"), "")
	_, other := selfSigned(t)
	write(t, name("other"), other)
	for _, c := range []struct{ cert, key, ca, want string }{
		{"cert", "key", "", ""},
		{"cert", "key", "cert", ""},
		{"none", "key", "", "no such file"},
		{"cert", "other", "", "private key does not match"},
		{"empty", "key", "", "--tls-cert"},
		{"cert", "key", "none", "--tls-ca"},
		{"cert", "key", "empty", "contains no PEM certificate"},
	} {
		cfg := Default()
		cfg.AMQPSAddr, cfg.TLSCert, cfg.TLSKey = "127.0.0.1:0", name(c.cert), name(c.key)
		if c.ca != "" {
			cfg.TLSCA = name(c.ca)
		}
		var listenerCerts listenerCertificates
		err := cfg.loadListenerCertificates(&listenerCerts)
		secrets := listenerCerts.current.Load()
		if c.want != "" {
			if err == nil || !strings.Contains(err.Error(), c.want) || secrets != nil {
				t.Errorf("loadListenerCertificates(%+v) = %v, want an error containing %q and no stored configuration", c, err, c.want)
			}
			continue
		}
		if err != nil || secrets.MinVersion != tls.VersionTLS12 || (secrets.ClientAuth == tls.RequireAndVerifyClientCert) != (c.ca != "") {
			t.Errorf("loadListenerCertificates(%+v) stored %+v and returned %v, want TLS 1.2 as the minimum, and client certificates required only with a CA", c, secrets, err)
		}
	}
}

// selfSigned returns a self-signed certificate and its key in PEM format.
func selfSigned(t *testing.T) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	privateDER, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	block := func(kind string, b []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b}))
	}
	return block("CERTIFICATE", der), block("PRIVATE KEY", privateDER)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
