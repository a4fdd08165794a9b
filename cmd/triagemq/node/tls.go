package node

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
)

// servesTLS reports whether the node has a listener that uses --tls-cert.
func (c *Config) servesTLS() bool {
	return c.AMQPSAddr != "" || c.HTTPSAddr != "" || c.SQSTLSAddr != "" || c.Kafka.TLSAddr != ""
}

// validateTLS reports TLS listeners without a certificate, and TLS files without a listener.
func (c *Config) validateTLS() error {
	var errs []error
	listeners := []struct{ flag, addr string }{
		{"amqps-addr", c.AMQPSAddr}, {"https-addr", c.HTTPSAddr},
		{"sqs-tls-addr", c.SQSTLSAddr}, {"kafka-tls-addr", c.Kafka.TLSAddr},
	}
	for _, l := range listeners {
		if l.addr == "" {
			continue
		}
		errs = append(errs, flags.Address(l.flag, l.addr))
		if c.TLSCert == "" || c.TLSKey == "" {
			errs = append(errs, fmt.Errorf("--%s needs --tls-cert and --tls-key", l.flag))
		}
	}
	for _, f := range []struct{ flag, value string }{{"tls-cert", c.TLSCert}, {"tls-key", c.TLSKey}} {
		if f.value != "" && !c.servesTLS() {
			errs = append(errs, fmt.Errorf("--%s needs --amqps-addr, --https-addr, --sqs-tls-addr or --kafka-tls-addr", f.flag))
		}
	}
	// Ignoring --tls-ca would let an operator believe that HTTPS requires client certificates.
	if c.TLSCA != "" && c.AMQPSAddr == "" {
		errs = append(errs, errors.New("--tls-ca needs --amqps-addr: only AMQPS clients are asked for a certificate"))
	}
	return errors.Join(errs...)
}

// listenerCertificates holds the most recently loaded TLS configuration of the AMQPS and HTTPS
// listeners.
type listenerCertificates struct{ current atomic.Pointer[tls.Config] }

// amqpsConfig returns a configuration that uses the current certificates for each handshake.
func (l *listenerCertificates) amqpsConfig() *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return l.current.Load(), nil }}
}

// httpsConfig presents the current certificate. It never asks for a client certificate, so that
// --tls-ca does not lock out browsers, probes and Prometheus.
func (l *listenerCertificates) httpsConfig() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &l.current.Load().Certificates[0], nil },
	}
}

// listenerReloader returns a reloader for the TLS files of the AMQPS and HTTPS listeners.
func (c *Config) listenerReloader(certs *listenerCertificates) *fileReloader {
	files := []string{c.TLSCert, c.TLSKey, c.TLSCA}
	return newFileReloader("the TLS certificates", files, func() error { return c.loadListenerCertificates(certs) })
}

// loadListenerCertificates reads the TLS files into certs. With --tls-ca, a client must present a
// certificate signed by one of those CAs. Session tickets are then disabled, because a resumed
// session would stay valid after its CA was removed.
func (c *Config) loadListenerCertificates(certs *listenerCertificates) error {
	own, err := tls.LoadX509KeyPair(c.TLSCert, c.TLSKey)
	if err != nil {
		return fmt.Errorf("--tls-cert %s, --tls-key %s: %w", c.TLSCert, c.TLSKey, err)
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{own}}
	if c.TLSCA != "" {
		pem, err := os.ReadFile(c.TLSCA)
		if err != nil {
			return fmt.Errorf("--tls-ca: %w", err)
		}
		conf.ClientCAs, conf.ClientAuth, conf.SessionTicketsDisabled = x509.NewCertPool(), tls.RequireAndVerifyClientCert, true
		if !conf.ClientCAs.AppendCertsFromPEM(pem) {
			return fmt.Errorf("--tls-ca: %s contains no PEM certificate", c.TLSCA)
		}
	}
	certs.current.Store(conf)
	return nil
}

// certificates returns the expiry dates of the node's own certificates and of the CAs that it
// trusts. It reads the files on each call, because the node starts to use a changed file within
// reloadInterval.
func (c *Config) certificates() (all []broker.Certificate) {
	if c.AMQPSAddr != "" {
		all = append(all, broker.Certificate{Protocol: "amqp/ssl", Addr: c.advertised(c.AMQPSAddr), Own: readExpiry(c.TLSCert), Authorities: readExpiry(c.TLSCA)})
	}
	if c.HTTPSAddr != "" {
		all = append(all, broker.Certificate{Protocol: "https", Addr: c.advertised(c.HTTPSAddr), Own: readExpiry(c.TLSCert)})
	}
	if c.SQSTLSAddr != "" {
		all = append(all, broker.Certificate{Protocol: "sqs/ssl", Addr: c.advertised(c.SQSTLSAddr), Own: readExpiry(c.TLSCert)})
	}
	if c.Kafka.TLSAddr != "" {
		addr := c.advertised(c.Kafka.TLSAddr)
		all = append(all, broker.Certificate{Protocol: "kafka/ssl", Addr: addr, Own: readExpiry(c.TLSCert)})
	}
	if c.PeerTLSCert != "" {
		all = append(all, broker.Certificate{Protocol: "clustering", Addr: c.advertisedPeerAddr(), Own: readExpiry(c.PeerTLSCert), Authorities: readExpiry(c.PeerTLSCA)})
	}
	return all
}

func readExpiry(file string) broker.CertificateFile {
	f := broker.CertificateFile{Path: file}
	if file == "" {
		return f
	}
	rest, err := os.ReadFile(file)
	if err != nil {
		f.Error = err.Error()
		return f
	}
	for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			f.Error = fmt.Sprintf("%s: %v", file, err)
			return f
		}
		f.Expires = append(f.Expires, cert.NotAfter.UTC().Truncate(time.Second))
	}
	return f
}
