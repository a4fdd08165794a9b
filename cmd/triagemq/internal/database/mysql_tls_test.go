package database

import (
	"crypto/tls"
	"net"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/testing/certs"
)

func TestMySQLVerifiesWhatTheURLAsksFor(t *testing.T) {
	template := certs.Template{IPs: []net.IP{net.IPv4(127, 0, 0, 1)}}
	cert, key, ca := certs.New(t).Files(t.TempDir(), template)
	_, _, otherCA := certs.New(t).Files(t.TempDir(), template)
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	for rest, want := range map[string]string{
		"db/shop":                                              "optional",
		"db/shop?tls=false":                                    "plain",
		"/shop?socket=/run/my.sock":                            "plain",
		"db/shop?ssl-mode=REQUIRED":                            "accepted",
		"db/shop?ssl-cert=" + cert + "&ssl-key=" + key:         "accepted",
		"db/shop?ssl_ca=" + ca:                                 "accepted",
		"db/shop?ssl_ca=" + otherCA:                            "refused",
		"db/shop?ssl-mode=REQUIRED&ssl-ca=" + otherCA:          "refused",
		"db/shop?ssl-mode=VERIFY_IDENTITY&ssl-ca=" + ca:        "refused",
		"127.0.0.1/shop?ssl-mode=VERIFY_IDENTITY&ssl-ca=" + ca: "accepted",
		`127.0.0.1/shop?ssl={"rejectUnauthorized":true}`:       "refused",
	} {
		conf, err := mysqlConfig(split(t, rest))
		got := "accepted"
		switch {
		case err != nil:
			t.Fatalf("%s: %v", rest, err)
		case conf.TLS == nil:
			got = "plain"
		case conf.AllowFallbackToPlaintext:
			got = "optional"
		default:
			if err := handshake(t, conf.TLS, pair); err != nil {
				got = "refused"
				if new(Database).Refusal(err) == nil {
					t.Errorf("%s: a relay would wait for ever after %v", rest, err)
				}
			}
		}
		if got != want {
			t.Errorf("%s: TLS is %s, want %s", rest, got, want)
		}
	}
}

func handshake(t *testing.T, conf *tls.Config, server tls.Certificate) error {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{server}})
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	defer listener.Close()
	serving.Go(func() {
		if conn, err := listener.Accept(); err == nil {
			_ = conn.(*tls.Conn).Handshake()
			conn.Close()
		}
	})
	conn, err := tls.Dial("tcp", listener.Addr().String(), conf)
	if err == nil {
		conn.Close()
	}
	return err
}
