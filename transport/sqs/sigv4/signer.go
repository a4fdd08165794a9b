package sigv4

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Signer signs requests with an access key. Tests and tools use it in place of an AWS SDK. It signs
// the headers Host and Content-Type, and all that start with X-Amz-.
type Signer struct {
	KeyID, Secret   string
	Region, Service string // such as "us-east-1" and "sqs"
}

// Sign sets the X-Amz-Date and Authorization headers of a request that has the given body.
func (s Signer) Sign(r *http.Request, body []byte, now time.Time) {
	r.Header.Set(amzDate, now.UTC().Format(timeLayout))
	p := s.parts(r, now)
	r.Header.Set("Authorization", algorithm+" Credential="+s.KeyID+"/"+p.scope.String()+
		", SignedHeaders="+strings.Join(p.headers, ";")+", Signature="+s.signature(&p, body))
}

// Presign adds a signature to the query of a request that has the given body. The signature expires
// after lifetime.
func (s Signer) Presign(r *http.Request, body []byte, now time.Time, lifetime time.Duration) {
	p := s.parts(r, now)
	p.query.Set(amzAlgorithm, algorithm)
	p.query.Set(amzCredential, s.KeyID+"/"+p.scope.String())
	p.query.Set(amzDate, p.timestamp)
	p.query.Set(amzExpires, strconv.Itoa(int(lifetime/time.Second)))
	p.query.Set(amzSignedHeaders, strings.Join(p.headers, ";"))
	p.query.Set(amzSignature, s.signature(&p, body))
	r.URL.RawQuery = p.query.Encode()
}

func (s Signer) parts(r *http.Request, now time.Time) signedParts {
	headers := []string{"host"}
	for name := range r.Header {
		if name = strings.ToLower(name); name == "content-type" || strings.HasPrefix(name, "x-amz-") {
			headers = append(headers, name)
		}
	}
	slices.Sort(headers)
	now = now.UTC()
	query := r.URL.Query()
	query.Del(amzSignature)
	return signedParts{
		request: r, path: r.URL.EscapedPath(), query: query, headers: headers, timestamp: now.Format(timeLayout),
		scope: scope{day: now.Format(dayLayout), region: s.Region, service: s.Service},
	}
}

func (s Signer) signature(p *signedParts, body []byte) string {
	value := p.sign(p.scope.signingKey(s.Secret), sha256.Sum256(body))
	return hex.EncodeToString(value[:])
}
