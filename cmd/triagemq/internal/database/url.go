package database

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// urlParts has the decoded parts of a URL. Package url cannot parse the path of a socket as a host,
// and pgx takes the end of a password with an "@" for a host, which its errors then show.
type urlParts struct {
	user, password, name string
	hosts, ports         []string // of equal length; an element is empty for the default
	parameters           []parameter
}

type parameter struct {
	name, value string
	// followsPassword means that the parameter may be the end of a password with an "&".
	followsPassword bool
}

var errMalformed = errors.New("the URL is malformed. Use SCHEME://USER:PASSWORD@HOST:PORT/DATABASE, and percent-encode " +
	"special characters, such as %2F for /, %3F for ?, %23 for #, %40 for @ and %25 for %")

// splitURL splits what follows the scheme.
func splitURL(rest string) (*urlParts, error) {
	rest, query, _ := strings.Cut(rest, "?")
	authority, name, _ := strings.Cut(rest, "/")
	login, addresses := "", authority
	if at := strings.LastIndex(authority, "@"); at >= 0 {
		login, addresses = authority[:at], authority[at+1:]
	}
	// A later "@" probably ends a password that has a "/" or a "?".
	isValid := !strings.ContainsAny(name+query, "@#")
	decode := func(text string) string {
		decoded, err := url.PathUnescape(text)
		isValid = isValid && err == nil && !strings.Contains(decoded, "\x00")
		return decoded
	}
	user, password, _ := strings.Cut(login, ":")
	u := &urlParts{user: decode(user), password: decode(password), name: decode(name)}
	for address := range strings.SplitSeq(addresses, ",") {
		host, port := address, ""
		if colon := strings.LastIndex(address, ":"); colon > strings.LastIndex(address, "]") {
			host, port = address[:colon], address[colon+1:]
		}
		_, err := strconv.ParseUint(port, 10, 16)
		isValid = isValid && (port == "" || err == nil) && (strings.HasPrefix(host, "[") || !strings.ContainsAny(host, ":( "))
		u.hosts, u.ports = append(u.hosts, decode(strings.Trim(host, "[]"))), append(u.ports, port)
	}
	followsPassword := false
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		name, value, hasValue := strings.Cut(pair, "=")
		isValid = isValid && hasValue
		u.parameters = append(u.parameters, parameter{decode(name), decode(value), followsPassword})
		followsPassword = followsPassword || strings.Contains(strings.ToLower(name), "pass")
	}
	if !isValid {
		return nil, errMalformed
	}
	u.parameters = slices.DeleteFunc(u.parameters, func(p parameter) bool { return slices.Contains(applicationParameters, p.key()) })
	return u, nil
}

// applicationParameters configure an application's own pool, or how its driver converts values.
// They are dropped, so that the relay can share the application's URL.
var applicationParameters = strings.Fields(`
	pool pooltimeout poolmaxconns poolminconns poolmaxconnlifetime poolmaxconnidletime connectionlimit connmaxage
	reconnect pgbouncer preparedstatements statementcachesize statementcachecapacity defaultqueryexecmode
	charset encoding clientencoding collation parsetime loc timezone interpolateparams multistatements`)

// key returns the name without the differences between ssl-ca, ssl_ca and sslCa.
func (p parameter) key() string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(p.name))
}

func (p parameter) unsupported(supported string) error {
	if p.followsPassword {
		return errors.New("the URL has an unsupported parameter after its password. Write & in a password as %26")
	}
	return fmt.Errorf("the URL has the unsupported parameter %q. The supported ones include %s", p.name, supported)
}
