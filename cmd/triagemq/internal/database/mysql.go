package database

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func (d *Database) configureMySQL(u *urlParts) (err error) {
	if len(u.hosts) > 1 {
		return errors.New("a URL for MySQL can have only one host")
	}
	conf := mysql.NewConfig()
	conf.User, conf.Passwd, conf.DBName = u.user, u.password, u.name
	conf.Timeout, conf.Logger, conf.InterpolateParams = connectTimeout, &mysql.NopLogger{}, true
	conf.Params = map[string]string{"autocommit": "1"} // A server can have another default.
	host := cmp.Or(u.hosts[0], "localhost")
	var security mysqlTLS
	for _, p := range u.parameters {
		switch p.key() {
		case "user":
			conf.User = p.value
		case "password":
			conf.Passwd = p.value
		case "socket", "unixsocket", "socketpath":
			host = p.value
			conf.Net = "unix"
		case "connecttimeout":
			seconds, err := strconv.ParseUint(p.value, 10, 16)
			if err != nil {
				return errors.New("connect_timeout must be a number of seconds")
			}
			conf.Timeout = time.Duration(seconds) * time.Second
		case "sslmode", "ssl", "tls", "sslaccept":
			if security.mode = tlsModes[strings.ToLower(strings.ReplaceAll(p.value, "-", "_"))]; security.mode == 0 {
				return errors.New("the TLS mode must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY, as in ssl-mode=REQUIRED")
			}
		case "sslca":
			security.caFile = p.value
		case "sslcert":
			security.certFile = p.value
		case "sslkey":
			security.keyFile = p.value
		default:
			return p.unsupported("socket, ssl-mode, ssl-ca, ssl-cert and ssl-key")
		}
	}
	if conf.Net == "unix" || strings.HasPrefix(host, "/") {
		conf.Net, conf.Addr = "unix", host
	} else {
		conf.Net, conf.Addr = "tcp", net.JoinHostPort(host, cmp.Or(u.ports[0], "3306"))
	}
	if conf.DBName == "" {
		return errors.New("the URL names no database. Append its name, as in mysql://HOST/DATABASE")
	}
	if err := security.apply(conf, host); err != nil {
		return err
	}
	d.connector, err = mysql.NewConnector(conf)
	return err
}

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
