package login

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"strings"
)

var defaultPorts = map[string]string{"http": "80", "https": "443", "amqp": "5672", "amqps": "5671"}

// canonical returns the form in which addresses are stored and compared, or "" for an invalid URL.
// The path of an HTTP URL counts, because a proxy may serve several clusters under one host.
func canonical(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" {
		return ""
	}
	port := cmp.Or(u.Port(), defaultPorts[u.Scheme])
	origin := u.Scheme + "://" + net.JoinHostPort(strings.ToLower(u.Hostname()), port)
	if strings.HasPrefix(u.Scheme, "http") {
		return origin + strings.TrimRight(u.EscapedPath(), "/")
	}
	return origin
}

// IsLocal reports whether a URL leads to the machine that uses it.
func IsLocal(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(u.Hostname())
	if err != nil {
		return strings.EqualFold(u.Hostname(), "localhost")
	}
	return ip.IsLoopback() || ip.IsUnspecified()
}
