package sigv4

import (
	"net/http"
	"net/url"
	"path"
	"strings"
)

// Normalize returns a request whose path has no empty segments, and none that is "." or "..". That
// is r itself or a shallow copy.
//
// The SDKs sign the normalized path but send the original one, so one signature is valid for both
// /jobs and /jobs/mail/.. among others. A server that acts on the path must use the normalized one.
func Normalize(r *http.Request) *http.Request {
	sent := r.URL.EscapedPath()
	normalized := normalizePath(sent)
	if normalized == sent {
		return r
	}
	u := *r.URL
	u.RawPath = normalized
	u.Path, _ = url.PathUnescape(normalized) // EscapedPath returns only valid escapes.
	copied := *r
	copied.URL = &u
	return &copied
}

// normalizePath normalizes a percent-encoded path. As in the SDKs, a final slash stays.
func normalizePath(escaped string) string {
	if !strings.HasPrefix(escaped, "/") {
		return escaped
	}
	clean := path.Clean(escaped)
	if clean != "/" && strings.HasSuffix(escaped, "/") {
		return clean + "/"
	}
	return clean
}
