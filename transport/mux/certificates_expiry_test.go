package mux

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/certs"
)

func TestTrustExpiresWithItsCertificate(t *testing.T) {
	until := time.Now().Add(10 * time.Minute).Truncate(time.Second)
	cert, key, authority := certs.New(t).Files(t.TempDir(), certs.Template{Until: until})
	certificates, err := LoadCertificates(cert, key, authority, "")
	if err != nil {
		t.Fatal(err)
	}
	trust, err := NewTrust(Credentials{Certificates: certificates})
	if err != nil {
		t.Fatal(err)
	}
	later := until.Add(time.Second)
	if trust.HasExpired(until) || !trust.HasExpired(later) {
		t.Errorf("the trust expires at %v, want %v", certificates.validUntil, until)
	}
	certificates.validUntil = time.Time{}
	if trust.HasExpired(later) {
		t.Error("a certificate whose expiry is unknown counts as expired")
	}
	if (*Trust)(nil).HasExpired(later) {
		t.Error("a node without certificates counts as expired")
	}
}

func TestACertificateLastsAsLongAsItsBestChain(t *testing.T) {
	until := func(year int) *x509.Certificate {
		return &x509.Certificate{NotAfter: time.Date(year, time.January, 1, 0, 0, 0, 0, time.UTC)}
	}
	leaf := until(2040)
	got := expiryOf([][]*x509.Certificate{{leaf, until(2030)}, {leaf, until(2035)}, {leaf, until(2031)}})
	if got.Year() != 2035 {
		t.Errorf("expiry = %v, want that of the CA that lasts longest", got)
	}
}
