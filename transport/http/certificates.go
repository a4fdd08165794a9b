package http

import (
	"net"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// certificateUnits are the time units that the certificate expiration check accepts.
var certificateUnits = map[string]time.Duration{"days": 24 * time.Hour, "weeks": 7 * 24 * time.Hour, "months": 30 * 24 * time.Hour, "years": 365 * 24 * time.Hour}

// certificateUnitsMax caps the period of the check, in years, so that it fits in a time.Duration.
const certificateUnitsMax = 200

// checkCertificates fails if a certificate of any node is unreadable or expires within the period
// in the path.
func (h *healthHandlers) checkCertificates(r *request) (response, error) {
	within, err := strconv.Atoi(r.pathArgs["within"])
	unit, known := certificateUnits[r.pathArgs["unit"]]
	if err != nil || !known || within < 0 {
		return response{}, badRequest("Invalid expiration: expected a number of days, weeks, months or years, such as 2/months")
	}
	until := time.Now().Add(time.Duration(min(within, certificateUnitsMax*int(certificateUnits["years"]/unit))) * unit)
	var expired []schema.ExpiringCertificate
	for _, n := range h.nodes.nodeDetails(r.ctx()) {
		for _, c := range n.Certificates {
			if o := expiringCertificates(n.Name, &c, until); o != nil {
				expired = append(expired, *o)
			}
		}
	}
	if len(expired) > 0 {
		return unhealthy("Certificates expiring", schema.HealthCheck{Expired: expired})
	}
	return healthy(schema.HealthCheck{})
}

// expiringCertificates describes the certificates of a listener that are unreadable or expire
// before until. It returns nil if there are none.
func expiringCertificates(node string, c *broker.Certificate, until time.Time) *schema.ExpiringCertificate {
	if len(c.Own.Before(until))+len(c.Authorities.Before(until)) == 0 && c.Own.Error+c.Authorities.Error == "" {
		return nil
	}
	host, text, _ := net.SplitHostPort(c.Addr)
	port, _ := strconv.Atoi(text)
	return &schema.ExpiringCertificate{
		Node: node, Protocol: c.Protocol, Interface: host, Port: port, Certfile: c.Own.Path, Cacertfile: c.Authorities.Path,
		CertfileExpiresOn: expiresOn(&c.Own, until), CacertfileExpiresOn: expiresOn(&c.Authorities, until),
	}
}

func expiresOn(f *broker.CertificateFile, until time.Time) any {
	if f.Error != "" {
		return object{{"error", f.Error}}
	}
	dates := []string{}
	for _, end := range f.Before(until) {
		dates = append(dates, end.UTC().Format(time.DateTime))
	}
	return dates
}
