package database

import (
	"cmp"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
)

func (d *Database) configureMySQL(u *urlParts) error {
	conf, err := mysqlConfig(u)
	if err == nil {
		d.connector, err = mysql.NewConnector(conf)
	}
	return err
}

func mysqlConfig(u *urlParts) (*mysql.Config, error) {
	if len(u.hosts) > 1 {
		return nil, errors.New("a URL for MySQL can have only one host")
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
				return nil, errors.New("connect_timeout must be a number of seconds")
			}
			conf.Timeout = time.Duration(seconds) * time.Second
		case "sslmode", "ssl", "tls", "sslaccept":
			if security.mode = tlsModes[strings.ToLower(strings.ReplaceAll(p.value, "-", "_"))]; security.mode == 0 {
				return nil, errors.New("the TLS mode must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY, as in ssl-mode=REQUIRED")
			}
		case "sslca":
			security.caFile = p.value
		case "sslcert":
			security.certFile = p.value
		case "sslkey":
			security.keyFile = p.value
		default:
			return nil, p.unsupported("socket, ssl-mode, ssl-ca, ssl-cert and ssl-key")
		}
	}
	if conf.Net == "unix" || strings.HasPrefix(host, "/") {
		conf.Net, conf.Addr = "unix", host
	} else {
		conf.Net, conf.Addr = "tcp", net.JoinHostPort(host, cmp.Or(u.ports[0], "3306"))
	}
	if conf.DBName == "" {
		return nil, errors.New("the URL names no database. Append its name, as in mysql://HOST/DATABASE")
	}
	return conf, security.apply(conf, host)
}
