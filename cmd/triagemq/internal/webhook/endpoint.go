package webhook

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// ParseURL parses the URL of an endpoint. Its errors never quote the URL, because any part of it
// may be a credential.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || api.HasMisplacedLogin(u) {
		return nil, errors.New("the URL is invalid; check its port, and percent-encode special characters in a login")
	}
	if u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, errors.New("expected a URL such as https://shop.example.org/jobs")
	}
	_, err = strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16)
	if err != nil {
		return nil, errors.New("the port of the URL must be at most 65535")
	}
	return u, nil
}

var headerName = regexp.MustCompile(`^[A-Za-z0-9_.-]*`)

// AddHeader adds a header that is given as NAME=VALUE or as "NAME: VALUE". Its errors never quote
// the value.
func AddHeader(h http.Header, text string) error {
	name := headerName.FindString(text)
	rest := text[len(name):]
	if name == "" || !strings.HasPrefix(rest, "=") && !strings.HasPrefix(rest, ":") {
		return fmt.Errorf("expected NAME=VALUE, but found no value after %q", name)
	}
	value := strings.TrimSpace(rest[1:])
	switch {
	case isReserved(strings.ToLower(name)):
		return fmt.Errorf("the header %s cannot be changed", name)
	case value == "" || !isPrintable(value):
		return fmt.Errorf("the value of %s must be printable ASCII, and not empty", name)
	}
	h.Add(name, value)
	return nil
}

func isReserved(lowerName string) bool {
	if strings.HasPrefix(lowerName, "webhook-") || strings.HasPrefix(lowerName, "triagemq-") {
		return true
	}
	return slices.Contains([]string{"host", "connection", "content-length", "transfer-encoding", "upgrade"}, lowerName)
}

// credentials lists the texts of a request that may be secret, longest first. Error pages often
// repeat parts of the request, and a job's error is shown to everyone who may read the queue.
type credentials []string

const (
	// Shorter values than these are not treated as secrets, because they also occur in other text.
	valueBytesMin   = 6
	segmentBytesMin = 16

	excerptRunes = 200
)

func credentialsOf(u *url.URL, header http.Header) credentials {
	var found credentials
	add := func(text string, bytesMin int) {
		if len(text) < bytesMin {
			return
		}
		inPath, _ := url.PathUnescape(text)
		inQuery, _ := url.QueryUnescape(text)
		found = append(found, text, cmp.Or(inPath, text), cmp.Or(inQuery, text))
	}
	if u.User != nil {
		password, _ := u.User.Password()
		add(cmp.Or(password, u.User.Username()), 1)
		add(base64.StdEncoding.EncodeToString([]byte(u.User.Username()+":"+password)), 1)
	}
	for segment := range strings.SplitSeq(u.EscapedPath(), "/") {
		add(segment, segmentBytesMin)
	}
	for parameter := range strings.SplitSeq(u.RawQuery, "&") {
		_, value, _ := strings.Cut(parameter, "=")
		add(cmp.Or(value, parameter), valueBytesMin)
	}
	for name, values := range header {
		if name == "Content-Type" {
			continue
		}
		for _, value := range values {
			lastWord := value[strings.LastIndexByte(value, ' ')+1:] // without a scheme such as Bearer
			add(lastWord, valueBytesMin)
		}
	}
	slices.SortFunc(found, func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) })
	return slices.Compact(found)
}

// excerpt returns the start of a text as one line, without credentials or control characters.
func (c credentials) excerpt(text string) string {
	return output.OneLine(strings.Join(strings.Fields(c.redact(text)), " "), excerptRunes)
}

func (c credentials) redact(text string) string {
	for _, secret := range c {
		text = strings.ReplaceAll(text, secret, "xxxxx")
	}
	return text
}
