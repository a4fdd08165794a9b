package database

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

func TestOnlyLastingFaultsAreRefusals(t *testing.T) {
	noTLS := errors.New("tls error: server refused TLS connection")
	for _, c := range []struct {
		url    string
		err    error
		remedy string
	}{
		{"postgres://db", nil, ""},
		{"postgres://db", io.EOF, ""},
		{"postgres://db", &pgconn.PgError{Code: "28P01"}, fixLogin},
		{"postgres://db", &pgconn.PgError{Code: "57P03", Message: "the database system is starting up"}, ""},
		{"postgres://db", &pgconn.PgError{Code: "08P01", Message: "SASL authentication failed"}, fixLogin},
		{"postgres://db", &pgconn.PgError{Code: "08P01", Message: "no more connections allowed"}, ""},
		{"postgres://db?sslmode=prefer", errors.Join(noTLS, io.EOF), ""},
		{"postgres://db?sslmode=require", noTLS, fixNoTLS},
		{"postgres://db?sslmode=require", nil, ""},
		{"mysql://db/shop", &mysql.MySQLError{Number: 1045}, fixLogin},
		{"mysql://db/shop", &mysql.MySQLError{Number: 1040, Message: "Too many connections"}, ""},
		{"mysql://db/shop", mysql.ErrNoTLS, fixNoTLS},
	} {
		d, err := Parse(c.url)
		if err != nil {
			t.Fatal(err)
		}
		want := "<nil>"
		if c.remedy != "" {
			want = fmt.Sprintf("cannot use the database: %v. %s", c.err, c.remedy)
		}
		if got := fmt.Sprint(d.Refusal(c.err)); got != want {
			t.Errorf("%s: Refusal(%v) = %s, want %s", c.url, c.err, got, want)
		}
	}
}
