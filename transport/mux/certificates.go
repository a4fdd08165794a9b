package mux

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// Certificates holds this node's certificate and the requirements for its peers' certificates.
type Certificates struct {
	Own tls.Certificate
	// Authorities are the trusted CAs. A peer's certificate must chain to one of them, and must be
	// valid for both server and client authentication.
	Authorities *x509.CertPool
	// Name, if it is not empty, is a DNS name that a peer's certificate must have.
	Name string

	// validUntil is when Own, or a certificate in its chain, expires. LoadCertificates sets it.
	validUntil time.Time
}

// LoadCertificates reads the node's certificate chain, its private key and the trusted CAs from PEM
// files. It returns an error if peers would reject the certificate.
func LoadCertificates(certFile, keyFile, authoritiesFile, name string) (*Certificates, error) {
	own, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", certFile, keyFile, err)
	}
	pem, err := os.ReadFile(authoritiesFile)
	if err != nil {
		return nil, err
	}
	c := &Certificates{Own: own, Authorities: x509.NewCertPool(), Name: name}
	if !c.Authorities.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s contains no PEM certificate", authoritiesFile)
	}
	return c, c.checkOwn()
}

// checkOwn verifies this node's certificate as its peers would, so that the node does not start
// using one that they would reject. It also sets validUntil.
func (c *Certificates) checkOwn() error {
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		chains, err := c.verify(c.Own.Leaf, c.Own.Certificate[1:], use)
		if err != nil {
			return fmt.Errorf("the other nodes would reject this node's certificate: %w", err)
		}
		c.validUntil = expiryOf(chains)
	}
	return nil
}

// expiryOf returns when the last chain expires. A chain expires with its earliest certificate.
func expiryOf(chains [][]*x509.Certificate) (last time.Time) {
	for _, chain := range chains {
		first := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if first.NotAfter.After(last) {
			last = first.NotAfter
		}
	}
	return last
}

// verify returns the chains that lead from a certificate to a trusted CA.
func (c *Certificates) verify(
	leaf *x509.Certificate, chain [][]byte, use x509.ExtKeyUsage,
) ([][]*x509.Certificate, error) {
	intermediates := x509.NewCertPool()
	for _, der := range chain {
		if cert, err := x509.ParseCertificate(der); err == nil {
			intermediates.AddCert(cert)
		}
	}
	return leaf.Verify(x509.VerifyOptions{
		Roots: c.Authorities, Intermediates: intermediates, DNSName: c.Name, KeyUsages: []x509.ExtKeyUsage{use},
	})
}

// config returns the TLS configuration for one connection. It does not check the peer's address
// against the certificate. Nodes are dialed at the addresses that gossip reports, often by IP, and
// a certificate only has to prove membership of the cluster.
func (c *Certificates) config(peerUse x509.ExtKeyUsage) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.Own}, SessionTicketsDisabled: true,
		// VerifyConnection replaces the standard verification, and works the same way on both
		// sides.
		InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert,
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) == 0 {
				return errors.New("the peer presented no certificate")
			}
			var chain [][]byte
			for _, cert := range s.PeerCertificates[1:] {
				chain = append(chain, cert.Raw)
			}
			_, err := c.verify(s.PeerCertificates[0], chain, peerUse)
			return err
		},
	}
}
