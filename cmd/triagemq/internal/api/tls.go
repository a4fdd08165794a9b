package api

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// UsesHTTPS reports whether any of the client's URLs uses HTTPS.
func (c *Client) UsesHTTPS() bool {
	return slices.ContainsFunc(c.URLs, func(url string) bool { return strings.HasPrefix(url, "https://") })
}

// MemberURL returns the URL of a member's management API, or "" if it has none that c may use. A
// client that uses HTTPS never contacts a member over plain HTTP.
func (c *Client) MemberURL(m *Member) string {
	switch {
	case m.HTTP != "" && !c.UsesHTTPS():
		return "http://" + m.HTTP
	case m.HTTPS != "":
		return "https://" + m.HTTPS
	}
	return ""
}

// checkRedirect implements http.Client.CheckRedirect and refuses a redirect from HTTPS to HTTP.
// Package net/http would send the password again to the same host, whatever the scheme.
func checkRedirect(next *http.Request, via []*http.Request) error {
	if via[len(via)-1].URL.Scheme == "https" && next.URL.Scheme != "https" {
		return errClearTextRedirect
	}
	// Package net/http would also send a token to another port or a subdomain of the host.
	if next.URL.Host != via[0].URL.Host && strings.HasPrefix(next.Header.Get("Authorization"), "Bearer ") {
		next.Header.Del("Authorization")
	}
	if len(via) >= 10 {
		return errors.New("stopped after 10 redirects")
	}
	return nil
}

var errClearTextRedirect = errors.New("the server redirects to http://, which would expose the password")

// ErrNotHTTPS is wrapped by the error for an https:// URL whose port does not serve TLS.
var ErrNotHTTPS = errors.New("not an HTTPS port")

// TLSConfig returns a TLS configuration that trusts only the certificates in a PEM file. Errors
// refer to the file by option, which is the flag or URL parameter that named it.
func TLSConfig(option, file string) (*tls.Config, error) {
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, exit.UsageErrorf("%s: cannot read the file: %w", option, err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, exit.UsageErrorf("%s %s: the file contains no PEM certificate", option, file)
	}
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, nil
}

// TLSError is a TLS failure that a retry will not fix.
type TLSError struct{ error }

func (e TLSError) Unwrap() error { return e.error }

// CAFileAdvice is the advice for a certificate that is signed by an unknown authority.
const CAFileAdvice = "Pass the CA certificate with --ca-file or TRIAGEMQ_CA_FILE"

// explainTLS rewrites a TLS failure to include the fix. It returns nil for any other error.
func (c *Client) explainTLS(base string, err error) error {
	var unverified *tls.CertificateVerificationError
	var wrongHost x509.HostnameError
	var notTLS tls.RecordHeaderError
	switch {
	case errors.Is(err, http.ErrSchemeMismatch):
		return TLSError{fmt.Errorf("%s is a plain HTTP port, %w. Use the HTTPS port (--https-addr of the node), or http:// for an unencrypted connection", base, ErrNotHTTPS)}
	case errors.As(err, &notTLS):
		return TLSError{fmt.Errorf("%s is %w. Use the HTTPS port (--https-addr of the node)", base, ErrNotHTTPS)}
	case errors.Is(err, errClearTextRedirect):
		err = errClearTextRedirect
	case errors.As(err, new(x509.UnknownAuthorityError)):
		advice := CAFileAdvice
		if c.isSource {
			advice = "Add ?cacertfile=FILE with the CA certificate to the source URL"
		}
		err = fmt.Errorf("the server's certificate is signed by an unknown certificate authority. %s", advice)
	case errors.As(err, &wrongHost):
		names := slices.Clone(wrongHost.Certificate.DNSNames)
		for _, ip := range wrongHost.Certificate.IPAddresses {
			names = append(names, ip.String())
		}
		err = fmt.Errorf("the server's certificate is not valid for the host name %s. Its subject alternative names are %v. "+
			"Use one of them in the URL, or add the host to the certificate", wrongHost.Host, names)
	case errors.As(err, &unverified):
		err = fmt.Errorf("the server's certificate cannot be verified: %w", unverified.Err)
	default:
		return nil
	}
	return TLSError{fmt.Errorf("%s: %w", base, err)}
}
