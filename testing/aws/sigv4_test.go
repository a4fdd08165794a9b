package aws

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/transport/sqs/sigv4"
)

// signingCase is a request with everything that is needed to sign it. It is never sent.
type signingCase struct {
	signer  sigv4.Signer
	now     time.Time
	request *http.Request
	body    []byte
}

func drawCase(t *rapid.T) signingCase {
	draw := func(pattern, label string) string { return rapid.StringMatching(pattern).Draw(t, label) }
	u := url.URL{
		Scheme: "http",
		Host:   rapid.SampledFrom([]string{"127.0.0.1:9324", "localhost", "LocalHost:80", "[::1]:9324"}).Draw(t, "host"),
		Path:   draw(`(/[a-z0-9._~ +%:@=&é-]{0,6}){0,3}`, "path"),
	}
	query := url.Values{}
	for range rapid.IntRange(0, 5).Draw(t, "parameters") {
		query.Add(draw(`[aAb1.:é -]{1,3}`, "name"), rapid.String().Draw(t, "value"))
	}
	u.RawQuery = query.Encode()
	c := signingCase{
		signer: sigv4.Signer{
			KeyID: draw(`[A-Za-z0-9]{1,20}`, "key"), Secret: rapid.String().Draw(t, "secret"),
			Region: draw(`[a-z0-9-]{1,14}`, "region"), Service: draw(`sqs|sns`, "service"),
		},
		now:  time.Unix(rapid.Int64Range(1e9, 4e9).Draw(t, "time"), 0).In(time.FixedZone("", 3600*rapid.IntRange(-12, 12).Draw(t, "zone"))),
		body: rapid.SliceOf(rapid.Byte()).Draw(t, "body"),
	}
	var err error
	if c.request, err = http.NewRequest(draw(`GET|POST`, "method"), u.String(), nil); err != nil {
		t.Fatal(err)
	}
	for range rapid.IntRange(0, 4).Draw(t, "headers") {
		c.request.Header.Add(draw(`Content-Type|X-Amz-Target|X-Amz-Meta-[ab]`, "header"), draw(`[ a-c,;=]{0,8}`, "text"))
	}
	return c
}

func (c *signingCase) credentials() aws.Credentials {
	return aws.Credentials{AccessKeyID: c.signer.KeyID, SecretAccessKey: c.signer.Secret}
}

func (c *signingCase) bodyHash() string {
	sum := sha256.Sum256(c.body)
	return hex.EncodeToString(sum[:])
}

// received returns a request as a server would read it from a socket.
func received(t *rapid.T, r *http.Request, body []byte) *http.Request {
	if len(body) > 0 {
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	}
	var wire bytes.Buffer
	if err := r.Write(&wire); err != nil {
		t.Fatal(err)
	}
	r, err := http.ReadRequest(bufio.NewReader(&wire))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestVerifierAcceptsSDKSignatures checks that the SDK's signature of any request is accepted, but
// not with another body or secret.
func TestVerifierAcceptsSDKSignatures(t *testing.T) {
	var verifier sigv4.Verifier
	rapid.Check(t, func(rt *rapid.T) {
		c := drawCase(rt)
		r, credentials := c.request, c.credentials()
		r.ContentLength = int64(len(c.body)) // The SDK then signs it.
		r.Header.Set("Amz-Sdk-Request", "attempt=1;  max=3")
		credentials.SessionToken = rapid.StringMatching(`[a-z/+=]{0,3}`).Draw(rt, "token")
		var err error
		if rapid.Bool().Draw(rt, "presigned") {
			var signed string
			r.URL.RawQuery += "&X-Amz-Expires=60"
			if signed, r.Header, err = v4.NewSigner().PresignHTTP(t.Context(), credentials, r, c.bodyHash(), c.signer.Service, c.signer.Region, c.now); err == nil {
				r.Host = r.Header.Get("Host")
				r.URL, err = url.Parse(signed)
			}
		} else {
			err = v4.NewSigner().SignHTTP(t.Context(), credentials, r, c.bodyHash(), c.signer.Service, c.signer.Region, c.now)
		}
		if err != nil {
			rt.Fatal(err)
		}
		s, err := sigv4.Parse(received(rt, r, c.body), c.now)
		if err != nil || s.KeyID != c.signer.KeyID || s.Region != c.signer.Region || s.Service != c.signer.Service {
			rt.Fatalf("Parse returned %+v, %v", s, err)
		}
		if err := verifier.Verify(s, c.signer.Secret, c.body); err != nil {
			rt.Fatal(err)
		}
		if verifier.Verify(s, c.signer.Secret, append(c.body, 0)) == nil || verifier.Verify(s, c.signer.Secret+"x", c.body) == nil {
			rt.Fatal("the signature is also valid for another body or secret")
		}
	})
}

func TestSignerMatchesSDK(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		c := drawCase(rt)
		c.request.Host = strings.TrimSuffix(c.request.Host, ":80") // as the SDK does
		ours := c.request.Clone(t.Context())
		c.signer.Sign(ours, c.body, c.now)
		if err := v4.NewSigner().SignHTTP(t.Context(), c.credentials(), c.request, c.bodyHash(), c.signer.Service, c.signer.Region, c.now); err != nil {
			rt.Fatal(err)
		}
		if got, want := ours.Header.Get("Authorization"), c.request.Header.Get("Authorization"); got != want {
			rt.Fatalf("the signature is\n%s\nbut the SDK's is\n%s", got, want)
		}
	})
}
