package http

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
)

func TestExpiringCertificates(t *testing.T) {
	end := time.Date(2026, 4, 1, 19, 31, 1, 0, time.UTC)
	own, later := broker.CertificateFile{Path: "/cert.pem", Expires: []time.Time{end}}, broker.CertificateFile{Path: "/ca.pem", Expires: []time.Time{end.Add(time.Hour)}}
	for name, c := range map[string]struct {
		authorities broker.CertificateFile
		until       time.Time
		want        string
	}{
		"good": {later, end, `null`},
		"soon": {later, end.Add(time.Second), `{"node":"n1","protocol":"amqp/ssl","interface":"10.0.0.1","port":5671,"certfile":"/cert.pem","cacertfile":"/ca.pem",` +
			`"certfile_expires_on":["2026-04-01 19:31:01"],"cacertfile_expires_on":[]}`},
		"unreadable": {broker.CertificateFile{Path: "/ca.pem", Error: "it is not there"}, end, `{"node":"n1","protocol":"amqp/ssl","interface":"10.0.0.1","port":5671,` +
			`"certfile":"/cert.pem","cacertfile":"/ca.pem","certfile_expires_on":[],"cacertfile_expires_on":{"error":"it is not there"}}`},
	} {
		got, err := json.Marshal(expiringCertificates("n1", &broker.Certificate{Protocol: "amqp/ssl", Addr: "10.0.0.1:5671", Own: own, Authorities: c.authorities}, c.until))
		if err != nil || string(got) != c.want {
			t.Errorf("%s: expiringCertificates() = %s, %v, want %s", name, got, err, c.want)
		}
	}
}
