package webhook

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/transport/text"
)

// response is an endpoint's answer to one request.
type response struct {
	status int
	header http.Header
	body   []byte // at most responseBodyBytes
}

func (r *response) succeeded() bool { return r.status/100 == 2 }

// unavailable reports whether the status may be about the endpoint as a whole, rather than this
// job. With 410, the Standard Webhooks specification lets an endpoint ask for no more requests.
func (r *response) unavailable() bool {
	switch r.status {
	case http.StatusGone, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}

// failure returns the job's error, such as "HTTP 503 Service Unavailable: try later". If
// that line cannot hold the body, the body is also the error's stack trace.
func (r *response) failure(c credentials) error {
	status := strings.TrimSpace(fmt.Sprintf("HTTP %d %s", r.status, http.StatusText(r.status)))
	if r.status/100 == 3 { // the body repeats the new URL, which may hold a credential
		return errors.New(status + ": redirects are not followed")
	}
	body := r.text()
	detail := c.excerpt(body)
	if detail == "" {
		return errors.New(status)
	}
	err := errors.New(status + ": " + detail)
	body = strings.TrimSpace(c.redact(body))
	if body == detail {
		return err
	}
	return WithStackTrace(err, text.Cut(body, StackTraceBytesMax))
}

// retryHeader is the response header that says whether a retry can succeed. The status code does
// not decide this, because endpoints also send codes such as 422 for temporary failures.
const retryHeader = "triagemq-retry"

// mayRetry reports whether the endpoint allows a retry of the failed job. If the header is invalid,
// it returns true and an error.
func (r *response) mayRetry() (bool, error) {
	switch strings.ToLower(r.header.Get(retryHeader)) {
	case "", "true":
		return true, nil
	case "false":
		return false, nil
	}
	return true, errors.New("ignored the header " + retryHeader + ", which must be true or false")
}

// text returns the body without HTML markup, or "" if the body is binary. It is not escaped.
func (r *response) text() string {
	if bytes.IndexByte(r.body, 0) >= 0 {
		return ""
	}
	body := string(r.body)
	if isHTML(r.header.Get("Content-Type"), body) {
		return pageText(body)
	}
	return body
}

// retryAfterMax limits Retry-After, so that a faulty endpoint cannot postpone a job for weeks.
const retryAfterMax = 24 * time.Hour

// retryAfter returns the delay that the header Retry-After requests, or 0. A date is compared with
// the endpoint's own clock if the response has one, and otherwise with now.
func (r *response) retryAfter(now time.Time) time.Duration {
	value := r.header.Get("Retry-After")
	seconds, err := strconv.ParseUint(value, 10, 32)
	if err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(seconds)*time.Second, retryAfterMax)
	}
	at, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	sent, err := http.ParseTime(r.header.Get("Date"))
	if err == nil {
		now = sent
	}
	return min(max(at.Sub(now), 0), retryAfterMax)
}
