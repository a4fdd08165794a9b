package database

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

// postgresqlParameters are passed to pgx. It would send any other name to the server as a setting.
var postgresqlParameters = strings.Fields(`
	host port dbname user password passfile service connect_timeout target_session_attrs
	sslmode sslrootcert sslcert sslkey sslpassword sslsni sslnegotiation channel_binding require_auth
	application_name options search_path statement_timeout`)

// sslModes translates the parameter ssl of node-postgres and asyncpg, where it is not an sslmode.
var sslModes = map[string]string{"true": "verify-full", "1": "verify-full", "false": "disable", "0": "disable", "no-verify": "require"}

func (d *Database) configurePostgreSQL(u *urlParts) error {
	conf, schema, err := postgresqlConfig(u)
	if err != nil {
		return err
	}
	isPlain := func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil }
	d.requiresTLS = conf.TLSConfig != nil && !slices.ContainsFunc(conf.Fallbacks, isPlain)
	d.connector, d.Schema = stdlib.GetConnector(*conf), schema
	return nil
}

func postgresqlConfig(u *urlParts) (_ *pgx.ConnConfig, schema string, _ error) {
	var settings []string // A later one overrides an earlier one.
	set := func(name, value string) {
		if value != "" { // The variables of libpq, such as PGPASSWORD, fill the gaps.
			settings = append(settings, name+"='"+strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(value)+"'")
		}
	}
	set("application_name", "triagemq outbox")
	set("host", strings.Join(u.hosts, ","))
	set("port", strings.Join(u.ports, ","))
	set("user", u.user)
	set("password", u.password)
	set("dbname", u.name)
	for _, p := range u.parameters {
		switch {
		case p.name == "schema": // PgBouncer would refuse it as a search_path.
			schema = p.value
		case p.name == "ssl" || p.name == "sslmode":
			set("sslmode", cmp.Or(sslModes[p.value], p.value))
		case slices.Contains(postgresqlParameters, p.name):
			set(p.name, p.value)
		default:
			return nil, "", p.unsupported("host, sslmode, sslrootcert, sslcert, sslkey and options")
		}
	}
	conf, err := pgx.ParseConfig(strings.Join(settings, " "))
	if invalid, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		invalid.ConnString = ""
		return nil, "", errors.New(strings.TrimPrefix(invalid.Error(), "cannot parse ``: "))
	}
	if err != nil {
		return nil, "", err
	}
	// PgBouncer's transaction mode can give each round trip another server. This mode needs one.
	conf.DefaultQueryExecMode = pgx.QueryExecModeExec
	conf.ConnectTimeout = cmp.Or(conf.ConnectTimeout, connectTimeout)
	conf.RuntimeParams["client_encoding"] = "UTF8"
	return conf, schema, nil
}
