package output

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/transport/text"
)

var (
	urlScheme = regexp.MustCompile(`^[^:]*://`)
	nextURL   = regexp.MustCompile(`[, ]+[a-zA-Z]+://`)
	// The URL of a database can have its password in a parameter.
	passwordParameter = regexp.MustCompile(`(?i)([?&](?:ssl)?password=)[^\s"]+`)
)

// urlPasswords returns the password of each URL in a list, with the ":" and "@" around it. It does
// not use url.Parse, because the URLs that end up in error messages are often malformed, for
// example by an unescaped "/", "@" or "," in the password.
func urlPasswords(list string) (found []string) {
	for _, address := range nextURL.Split(list, -1) {
		address = urlScheme.ReplaceAllString(address, "")
		if colon, end := strings.Index(address, ":"), strings.LastIndex(address, "@"); colon >= 0 && colon < end {
			found = append(found, address[colon:end+1])
		}
	}
	return found
}

// Redact hides the passwords of a list of URLs wherever they occur in a message.
func Redact(message, urls string) string {
	for _, password := range urlPasswords(urls) {
		quoted := strconv.Quote(password)
		for _, form := range []string{password, quoted[1 : len(quoted)-1], text.Escape(password)} {
			message = strings.ReplaceAll(message, form, ":xxxxx@")
		}
	}
	return passwordParameter.ReplaceAllString(message, "${1}xxxxx")
}

// RedactURLs returns a list of URLs with their passwords hidden.
func RedactURLs(urls string) string { return Redact(urls, urls) }
