package database

import (
	"fmt"
	"strings"
	"testing"
)

func split(t *testing.T, rest string) *urlParts {
	t.Helper()
	u, err := splitURL(rest)
	if err != nil {
		t.Fatalf("%s: %v", rest, err)
	}
	return u
}

func TestPostgreSQLURLs(t *testing.T) {
	for _, name := range []string{"PGHOST", "PGPORT", "PGUSER", "PGPASSWORD", "PGSSLMODE", "PGSSLROOTCERT", "PGSERVICE"} {
		t.Setenv(name, "")
	}
	t.Setenv("HOME", t.TempDir())
	for rest, want := range map[string]string{
		`u:p%2F'\@x@db:6432/shop?sslmode=disable`:                   `u p/'\@x db:6432 shop plain`,
		"u:a+b@[::1]/shop?sslmode=require":                          "u a+b ::1:5432 shop encrypted",
		"u:p@db/shop?ssl=true":                                      "u p db:5432 shop verified",
		"u:p@db/shop?sslmode=no-verify":                             "u p db:5432 shop encrypted",
		"u:p@%2Frun%2Fpg/shop":                                      "u p /run/pg:5432 shop plain",
		"/shop?host=/run/pg&port=1&user=u&password=p":               "u p /run/pg:1 shop plain",
		"u:p@a:1,b:2/shop?sslmode=disable":                          "u p a:1 shop plain b:2",
		"u:p@db/shop?schema=s&pgbouncer=true&ssl=0&pool_timeout=10": "u p db:5432 shop plain s",
	} {
		conf, schema, err := postgresqlConfig(split(t, rest))
		if err != nil {
			t.Fatalf("%s: %v", rest, err)
		}
		security := "plain"
		if conf.TLSConfig != nil {
			security = map[bool]string{true: "encrypted", false: "verified"}[conf.TLSConfig.InsecureSkipVerify]
		}
		got := fmt.Sprintf("%s %s %s:%d %s %s %s", conf.User, conf.Password, conf.Host, conf.Port, conf.Database, security, schema)
		for _, f := range conf.Fallbacks {
			got += fmt.Sprintf("%s:%d", f.Host, f.Port)
		}
		if strings.TrimSpace(got) != want {
			t.Errorf("%s means %q, want %q", rest, got, want)
		}
		if mode := conf.DefaultQueryExecMode.String(); mode != "exec" {
			t.Errorf("%s has the mode %q, which PgBouncer cannot serve", rest, mode)
		}
	}
}

func TestMySQLURLs(t *testing.T) {
	for rest, want := range map[string]string{
		"u:p@x@db/shop?charset=latin1&parseTime=true": "u p@x tcp db:3306 shop 10s",
		"[::1]:1/shop?user=u&password=p":              "u p tcp [::1]:1 shop 10s",
		"u:p@localhost/shop?unix_socket=/run/my.sock": "u p unix /run/my.sock shop 10s",
		"u:p@/shop?socketPath=my.sock":                "u p unix my.sock shop 10s",
		"u:p@%2Frun%2Fmy.sock/shop?connect_timeout=3": "u p unix /run/my.sock shop 3s",
	} {
		conf, err := mysqlConfig(split(t, rest))
		if err != nil {
			t.Fatalf("%s: %v", rest, err)
		}
		if got := fmt.Sprintln(conf.User, conf.Passwd, conf.Net, conf.Addr, conf.DBName, conf.Timeout); got != want+"\n" {
			t.Errorf("%s means %q, want %q", rest, got, want)
		}
	}
}

func TestInvalidURLsAreExplainedWithoutTheirPassword(t *testing.T) {
	for url, want := range map[string]string{
		"sqlite:///SECRET.db":                                   "starts with postgres://",
		"u:SECRET@tcp(db)/shop":                                 "starts with postgres://",
		"host=db password=SECRET":                               "starts with postgres://",
		"mysql://u:SECRET@tcp(db)/shop":                         "malformed",
		"postgres://u:1/SECRET@db/shop":                         "malformed",
		"postgres://u:1?SECRET=x@db/shop":                       "malformed",
		"postgres://u:SECRET%zz@db/shop":                        "malformed",
		"postgres://u:SECRET%00@db/shop":                        "malformed",
		"postgres://u:SECRET/shop":                              "malformed",
		"postgres://db/shop?password=a#SECRET":                  "malformed",
		"postgres://db/shop?password=a&SECRET":                  "malformed",
		"postgres://db/shop?password=a&SECRET=b":                "as %26",
		"mysql://db/shop?password=a&SECRET=b":                   "as %26",
		"postgres://u:SECRET@db/shop?sslmod=require":            `parameter "sslmod"`,
		"postgres://u:SECRET%20'SECRET@db/shop?sslmode=maybe":   "sslmode is invalid",
		"mysql://u:SECRET@db/shop?allowAllFiles=true":           `parameter "allowAllFiles"`,
		"mysql://u:SECRET@db":                                   "names no database",
		"mysql://u:SECRET@a,b/shop":                             "only one host",
		"mysql://u:SECRET@db/shop?connect_timeout=1s":           "number of seconds",
		"mysql://u:SECRET@db/shop?ssl-mode=maybe":               "TLS mode must be",
		"mysql://u:SECRET@db/shop?ssl-mode=DISABLED&ssl-ca=ca":  "disables TLS",
		"mysql://u:SECRET@db/shop?ssl-mode=PREFERRED&ssl-ca=ca": "has no effect",
		"mysql://u:SECRET@db/shop?ssl-ca=missing":               "cannot read",
		"mariadb+pymysql://u:SECRET@db/shop?ssl-cert=missing":   "client's certificate",
	} {
		_, err := Parse(url)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") || strings.Contains(err.Error(), "dbname") {
			t.Errorf("Parse(%q) = %v, want %q and nothing else of the URL", url, err, want)
		}
	}
}
