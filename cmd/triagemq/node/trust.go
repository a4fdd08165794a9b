package node

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/transport/mux"
)

// readSecrets returns the cluster secrets, one per line. They come from --cluster-secret-file if it
// is set, and otherwise from the given value of the environment variable.
func (c *Config) readSecrets(environment string) ([][]byte, error) {
	text := []byte(environment)
	if c.ClusterSecretFile != "" {
		var err error
		if text, err = os.ReadFile(c.ClusterSecretFile); err != nil {
			return nil, fmt.Errorf("--cluster-secret-file: %w", err)
		}
	}
	var secrets [][]byte
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) > 0 {
			secrets = append(secrets, line)
		}
	}
	if c.ClusterSecretFile != "" && len(secrets) == 0 {
		return nil, fmt.Errorf("--cluster-secret-file: %s is empty", c.ClusterSecretFile)
	}
	return secrets, nil
}

// warnOfWorldReadableSecrets logs a warning for each secret or key file that every user of this
// machine can read.
func (c *Config) warnOfWorldReadableSecrets(log hclog.Logger) {
	for _, file := range []string{c.ClusterSecretFile, c.PeerTLSKey, c.TLSKey} {
		if file == "" {
			continue
		}
		if info, err := os.Stat(file); err == nil && info.Mode().Perm()&0o004 != 0 {
			log.Warn("a secret or private key is readable by every user of this machine; restrict it with chmod o-r", "file", file)
		}
	}
}

func (c *Config) validatePeerTLS() error {
	given := 0
	for _, v := range []string{c.PeerTLSCert, c.PeerTLSKey, c.PeerTLSCA} {
		if v != "" {
			given++
		}
	}
	switch {
	case given != 0 && given != 3:
		return errors.New("--peer-tls-cert, --peer-tls-key and --peer-tls-ca must be set together")
	case given == 0 && c.PeerTLSName != "":
		return errors.New("--peer-tls-name needs --peer-tls-cert, --peer-tls-key and --peer-tls-ca")
	}
	return nil
}

// trust returns the credentials with which this node and its peers authenticate each other.
func (c *Config) trust() (*mux.Trust, error) {
	certificates, err := c.peerCertificates()
	if err != nil {
		return nil, err
	}
	trust, err := mux.NewTrust(mux.Credentials{Secrets: c.ClusterSecrets, Certificates: certificates})
	switch {
	case err != nil && c.ClusterSecretFile != "":
		return nil, fmt.Errorf("--cluster-secret-file %s: %w", c.ClusterSecretFile, err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", envName("cluster-secret"), err)
	}
	return trust, nil
}

func (c *Config) peerCertificates() (*mux.Certificates, error) {
	if c.PeerTLSCert == "" {
		return nil, nil
	}
	certificates, err := mux.LoadCertificates(c.PeerTLSCert, c.PeerTLSKey, c.PeerTLSCA, c.PeerTLSName)
	if err != nil {
		return nil, fmt.Errorf("--peer-tls-cert, --peer-tls-key, --peer-tls-ca, --peer-tls-name: %w", err)
	}
	return certificates, nil
}

// trustReloader returns a reloader for the cluster secret and the peer certificates.
func (c *Config) trustReloader(trust *mux.Trust) *fileReloader {
	files := []string{c.ClusterSecretFile, c.PeerTLSCert, c.PeerTLSKey, c.PeerTLSCA}
	return newFileReloader("the cluster secret and the peer certificates", files, func() error { return c.reloadTrust(trust) })
}

func (c *Config) reloadTrust(trust *mux.Trust) error {
	credentials := mux.Credentials{Secrets: trust.Secrets()}
	var err error
	if c.ClusterSecretFile != "" {
		if credentials.Secrets, err = c.readSecrets(""); err != nil {
			return err
		}
	}
	if credentials.Certificates, err = c.peerCertificates(); err != nil {
		return err
	}
	return trust.Replace(credentials)
}
