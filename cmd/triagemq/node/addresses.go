package node

import (
	"net"
	"slices"
)

// advertised replaces the host of an address with --advertise-host, if that is set.
func (c *Config) advertised(addr string) string {
	_, port, err := net.SplitHostPort(addr)
	if err != nil || c.AdvertiseHost == "" {
		return addr
	}
	return net.JoinHostPort(c.AdvertiseHost, port)
}

// httpIsLocal reports whether other hosts use HTTPS while plain HTTP serves only this host. The
// plain address is then not advertised: on another host it would reach nothing, or the wrong node.
// Without HTTPS it is still advertised, because a proxy may forward to it.
func (c *Config) httpIsLocal() bool {
	return c.HTTPSAddr != "" && isLoopback(c.HTTPAddr) && !isLoopback(c.advertised(c.HTTPSAddr))
}

// guestIsLockedOut reports whether other hosts can reach this node while its default user is guest,
// who may not log in from other hosts.
func (c *Config) guestIsLockedOut() bool {
	exposed := slices.ContainsFunc([]string{c.AMQPAddr, c.AMQPSAddr, c.HTTPAddr, c.HTTPSAddr, c.SQSAddr, c.SQSTLSAddr, c.Kafka.Addr, c.Kafka.TLSAddr}, func(addr string) bool {
		return addr != "" && !isLoopback(addr)
	})
	return exposed && c.DefaultUser == "guest" && c.LoadDefinitions == ""
}

func isLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && (host == "localhost" || net.ParseIP(host).IsLoopback())
}

// withPort replaces port 0 in a configured address with the port that was bound.
func withPort(addr, bound string) string {
	host, port, err := net.SplitHostPort(addr)
	_, free, err2 := net.SplitHostPort(bound)
	if err != nil || err2 != nil || port != "0" {
		return addr
	}
	return net.JoinHostPort(host, free)
}
