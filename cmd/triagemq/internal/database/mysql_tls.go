package database

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/go-sql-driver/mysql"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// tlsMode is a value of the option ssl-mode of MySQL's own client.
type tlsMode int

const (
	disabled tlsMode = iota + 1
	preferred
	required
	verifyCA
	verifyIdentity
)

// tlsModes also has the values of the drivers for Go and Node.js, and of Prisma.
var tlsModes = map[string]tlsMode{
	"disabled": disabled, "false": disabled,
	"preferred": preferred,
	"required":  required, "require": required, "skip_verify": required, "accept_invalid_certs": required,
	`{"rejectunauthorized":false}`: required,
	"verify_ca":                    verifyCA,
	"verify_identity":              verifyIdentity, "true": verifyIdentity, "strict": verifyIdentity,
	`{"rejectunauthorized":true}`: verifyIdentity,
}

// mysqlTLS holds the TLS parameters of a URL.
type mysqlTLS struct {
	mode                      tlsMode // 0 if the URL has none
	caFile, certFile, keyFile string
}

func (t mysqlTLS) apply(conf *mysql.Config, host string) (err error) {
	switch {
	case t.mode != 0:
	case t.caFile != "":
		t.mode = verifyCA // as in MySQL's own client
	case t.certFile+t.keyFile != "":
		t.mode = required
	case conf.Net == "unix":
		t.mode = disabled
	default:
		t.mode = preferred
	}
	switch {
	case t.mode == disabled && t.caFile+t.certFile+t.keyFile != "":
		return errors.New("the URL names a certificate, but disables TLS")
	case t.mode == disabled:
		return nil
	case t.mode == preferred && t.caFile != "":
		return errors.New("ssl-ca has no effect with ssl-mode=PREFERRED. Use VERIFY_CA or VERIFY_IDENTITY")
	case t.mode == required && t.caFile != "":
		t.mode = verifyCA // as in libpq
	}
	conf.TLS, conf.AllowFallbackToPlaintext = &tls.Config{MinVersion: tls.VersionTLS12}, t.mode == preferred
	if t.caFile != "" {
		if conf.TLS, err = api.TLSConfig("ssl-ca", t.caFile); err != nil {
			return err
		}
	}
	if t.certFile+t.keyFile != "" {
		pair, err := tls.LoadX509KeyPair(t.certFile, cmp.Or(t.keyFile, t.certFile))
		if err != nil {
			return fmt.Errorf("ssl-cert and ssl-key must name the client's certificate and key, and ssl-ca the server's CA: %w", err)
		}
		conf.TLS.Certificates = []tls.Certificate{pair}
	}
	conf.TLS.ServerName, conf.TLS.InsecureSkipVerify = host, t.mode != verifyIdentity
	if t.mode == verifyCA {
		conf.TLS.VerifyConnection = verifyChain(conf.TLS.RootCAs)
	}
	return nil
}

// verifyChain checks who signed a server's certificate, but not the name in it.
func verifyChain(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, certificate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(certificate)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
}
