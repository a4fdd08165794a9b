package sigv4

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

const (
	algorithm  = "AWS4-HMAC-SHA256"
	terminator = "aws4_request"     // the last part of a credential scope
	timeLayout = "20060102T150405Z" // of X-Amz-Date
	dayLayout  = "20060102"         // of the date in a credential scope
)

// These are the query parameters of a presigned request. The date is also a header.
const (
	amzAlgorithm     = "X-Amz-Algorithm"
	amzCredential    = "X-Amz-Credential"
	amzDate          = "X-Amz-Date"
	amzExpires       = "X-Amz-Expires"
	amzSignedHeaders = "X-Amz-SignedHeaders"
	amzSignature     = "X-Amz-Signature"
)

type digest = [sha256.Size]byte

// scope is the day, region and service for which a signing key is valid.
type scope struct{ day, region, service string }

func (s scope) String() string { return s.day + "/" + s.region + "/" + s.service + "/" + terminator }

// signingKey derives the key of a scope from a secret.
func (s scope) signingKey(secret string) digest {
	key := mac([]byte("AWS4"+secret), []byte(s.day))
	for _, part := range []string{s.region, s.service, terminator} {
		key = mac(key[:], []byte(part))
	}
	return key
}

func mac(key, data []byte) (sum digest) {
	h := hmac.New(sha256.New, key)
	h.Write(data)
	h.Sum(sum[:0])
	return sum
}

// signedParts holds everything that a signature covers, except for the body.
type signedParts struct {
	request   *http.Request
	path      string     // percent-encoded once
	query     url.Values // without X-Amz-Signature
	headers   []string   // lower-case names, sorted
	timestamp string     // in timeLayout
	scope     scope
}

// sign computes the signature from a signing key and the hash of the body.
func (p *signedParts) sign(key, body digest) digest {
	b := p.appendCanonicalRequest(make([]byte, 0, 512), body)
	request := sha256.Sum256(b)
	b = b[:0]
	for _, line := range []string{algorithm, p.timestamp, p.scope.String()} {
		b = append(append(b, line...), '\n')
	}
	return mac(key[:], hex.AppendEncode(b, request[:]))
}

func (p *signedParts) appendCanonicalRequest(b []byte, body digest) []byte {
	b = append(append(b, p.request.Method...), '\n')
	// The path is encoded a second time, as all AWS services except S3 require.
	b = append(appendEscaped(b, cmp.Or(p.path, "/"), "/"), '\n')
	b = append(appendCanonicalQuery(b, p.query), '\n')
	for _, name := range p.headers {
		b = append(append(b, name...), ':')
		for i, value := range headerValues(p.request, name) {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendTrimmed(b, value)
		}
		b = append(b, '\n')
	}
	b = append(append(append(b, '\n'), strings.Join(p.headers, ";")...), '\n')
	return hex.AppendEncode(b, body[:])
}

// headerValues returns the values of a header, including the two that net/http moves to fields.
func headerValues(r *http.Request, name string) []string {
	switch name {
	case "host":
		return []string{cmp.Or(r.Host, r.URL.Host)}
	case "transfer-encoding":
		return r.TransferEncoding
	}
	return r.Header.Values(name)
}

// appendCanonicalQuery appends the parameters in the order of their encoded names and values.
func appendCanonicalQuery(b []byte, query url.Values) []byte {
	var pairs [][2]string
	for name, values := range query {
		escaped := string(appendEscaped(nil, name, ""))
		for _, value := range values {
			pairs = append(pairs, [2]string{escaped, string(appendEscaped(nil, value, ""))})
		}
	}
	slices.SortFunc(pairs, func(x, y [2]string) int { return slices.Compare(x[:], y[:]) })
	for i, pair := range pairs {
		if i > 0 {
			b = append(b, '&')
		}
		b = append(append(append(b, pair[0]...), '='), pair[1]...)
	}
	return b
}

// appendEscaped percent-encodes all bytes of s except the unreserved ones and those in keep.
func appendEscaped(b []byte, s, keep string) []byte {
	const digits = "0123456789ABCDEF"
	for _, c := range []byte(s) {
		if isUnreserved(c) || strings.IndexByte(keep, c) >= 0 {
			b = append(b, c)
		} else {
			b = append(b, '%', digits[c>>4], digits[c&15])
		}
	}
	return b
}

func isUnreserved(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' || c == '_' || c == '.' || c == '~'
}

// appendTrimmed appends a header value without outer white space, and with single inner spaces.
func appendTrimmed(b []byte, value string) []byte {
	value = strings.Trim(value, " \t")
	for i, c := range []byte(value) {
		if c != ' ' || value[i-1] != ' ' {
			b = append(b, c)
		}
	}
	return b
}
