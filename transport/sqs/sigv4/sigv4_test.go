package sigv4

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"
)

// The module testing/aws compares this package with the signer of aws-sdk-go-v2.

var (
	testSigner = Signer{KeyID: "KEY", Secret: "the-secret", Region: "eu-west-1", Service: "sqs"}
	testTime   = time.Date(2026, 12, 28, 23, 59, 0, 0, time.UTC)
	testBody   = []byte(`{"QueueUrl":"jobs"}`)
)

func newRequest() *http.Request {
	r := httptest.NewRequest("POST", "http://mq.test:9324/000000000000/jobs?a=1+2&b=", nil)
	r.Header.Set("Content-Type", "application/x-amz-json-1.0")
	r.Header.Set("X-Amz-Target", "AmazonSQS.GetQueueAttributes")
	return r
}

func signed() *http.Request {
	r := newRequest()
	testSigner.Sign(r, testBody, testTime)
	return r
}

func presigned() *http.Request {
	r := newRequest()
	testSigner.Presign(r, testBody, testTime, time.Hour)
	return r
}

func check(v *Verifier, r *http.Request, body []byte, now time.Time) error {
	s, err := Parse(r, now)
	if err != nil {
		return err
	}
	return v.Verify(s, testSigner.Secret, body)
}

// wantError checks an error's code and a part of its message. An empty code means no error.
func wantError(t *testing.T, err error, code, text string) {
	t.Helper()
	e, _ := errors.AsType[*Error](err)
	switch {
	case code == "" && err == nil:
	case e == nil || e.Code != code || !strings.Contains(e.Message, text):
		t.Errorf("got the error %v, want code %q with %q", err, code, text)
	case strings.Contains(e.Message, testSigner.Secret):
		t.Errorf("the error %v contains the secret", err)
	}
}

func TestParseReturnsScope(t *testing.T) {
	for _, r := range []*http.Request{signed(), presigned()} {
		s, err := Parse(r, testTime)
		if err != nil || s.KeyID != "KEY" || s.Region != "eu-west-1" || s.Service != "sqs" {
			t.Errorf("Parse returned %+v, %v", s, err)
		}
	}
}

func TestChangesAreDetected(t *testing.T) {
	changes := map[string]func(r *http.Request){
		"method":        func(r *http.Request) { r.Method = "GET" },
		"host":          func(r *http.Request) { r.Host = "other.test:9324" },
		"path":          func(r *http.Request) { r.URL.Path += "2" },
		"query":         func(r *http.Request) { r.URL.RawQuery += "&Action=DeleteQueue" },
		"target":        func(r *http.Request) { r.Header.Set("X-Amz-Target", "AmazonSQS.DeleteQueue") },
		"second target": func(r *http.Request) { r.Header.Add("X-Amz-Target", "AmazonSQS.DeleteQueue") },
	}
	for form, sign := range map[string]func() *http.Request{"header": signed, "query": presigned} {
		t.Run(form, func(t *testing.T) {
			var v Verifier
			wantError(t, check(&v, sign(), testBody, testTime), "", "")
			wantError(t, check(&v, sign(), nil, testTime), SignatureDoesNotMatch, "does not match")
			s, _ := Parse(sign(), testTime)
			wantError(t, v.Verify(s, "a new secret", testBody), SignatureDoesNotMatch, "does not match")
			for name, change := range changes {
				t.Run(name, func(t *testing.T) {
					r := sign()
					change(r)
					wantError(t, check(&v, r, testBody, testTime), SignatureDoesNotMatch, "does not match")
				})
			}
		})
	}
}

func TestTime(t *testing.T) {
	for _, c := range []struct {
		r     *http.Request
		age   time.Duration
		error string
	}{
		{signed(), SkewMax, ""},
		{signed(), SkewMax + time.Second, "Signature expired"},
		{signed(), -SkewMax, ""},
		{signed(), -SkewMax - time.Second, "Signature not yet current"},
		{presigned(), time.Hour, ""},
		{presigned(), time.Hour + time.Second, "Signature expired"},
		{presigned(), -SkewMax - time.Second, "Signature not yet current"},
	} {
		code := ""
		if c.error != "" {
			code = SignatureDoesNotMatch
		}
		wantError(t, check(new(Verifier), c.r, testBody, testTime.Add(c.age)), code, c.error)
	}
}

func TestMalformedSignatures(t *testing.T) {
	inHeader := func(old, text string) *http.Request {
		r := signed()
		r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), old, text, 1))
		return r
	}
	inQuery := func(old, text string) *http.Request {
		r := presigned()
		r.URL.RawQuery = strings.Replace(r.URL.RawQuery, old, text, 1)
		return r
	}
	with := func(r *http.Request, name string, values ...string) *http.Request {
		r.Header[name] = values
		return r
	}
	for _, c := range []struct {
		r          *http.Request
		code, text string
	}{
		{newRequest(), MissingAuthenticationToken, "not signed"},
		{with(newRequest(), "Authorization", "Basic "+testSigner.Secret), IncompleteSignature, algorithm},
		{with(presigned(), "Authorization", "x"), IncompleteSignature, "more than one"},
		{with(signed(), amzDate), IncompleteSignature, "X-Amz-Date or a Date"},
		{with(signed(), amzDate, "2026-12-28"), IncompleteSignature, "YYYYMMDDTHHMMSSZ"},
		{with(signed(), amzDate, "20261229T000000Z"), SignatureDoesNotMatch, "date in the credential"},
		{with(signed(), "Content-Type"), SignatureDoesNotMatch, `"content-type" is signed`},
		{with(signed(), "X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD"), SignatureDoesNotMatch, "not supported"},
		{inHeader(", Signature=", ", Signature=0, Signature="), IncompleteSignature, "each once"},
		{inHeader("Signature=", "Signature=00"), SignatureDoesNotMatch, "64 hexadecimal"},
		{inHeader("KEY/", testSigner.Secret+"/x/"), IncompleteSignature, "KEY_ID/"},
		{inHeader("eu-west-1", ""), IncompleteSignature, "KEY_ID/"},
		{inHeader("eu-west-1", "a:b"), IncompleteSignature, "invalid character"},
		{inHeader("host;", ""), IncompleteSignature, "Host header must be signed"},
		{inHeader("host;", "host;host;"), IncompleteSignature, "ascending"},
		{inHeader("host;", strings.Repeat("a;", 100)), IncompleteSignature, "At most 64"},
		{inHeader(";x-amz-target", ""), IncompleteSignature, "X-Amz-Target header must be signed"},
		{inQuery("a=", "a=%zz"), IncompleteSignature, "malformed"},
		{inQuery("X-Amz-Date", "Date"), IncompleteSignature, "X-Amz-Date exactly once"},
		{inQuery("SHA256", "SHA1"), IncompleteSignature, algorithm},
		{inQuery("Expires=3600", "Expires=604801"), IncompleteSignature, "from 1 to 604800"},
		{inQuery("Expires=3600", "Expires=7200"), SignatureDoesNotMatch, "does not match"},
	} {
		wantError(t, check(new(Verifier), c.r, testBody, testTime), c.code, c.text)
	}
}

// TestDateHeader covers botocore, which uses the Date header if the request already has one.
func TestDateHeader(t *testing.T) {
	r := signed()
	r.Header.Del(amzDate)
	r.Header.Set("Date", "Mon, 28 Dec 2026 23:59:00 -0000")
	p := testSigner.parts(r, testTime)
	r.Header.Set("Authorization", fmt.Sprintf("%s Credential=KEY/%s,SignedHeaders=%s,Signature=%s",
		algorithm, p.scope, strings.Join(p.headers, ";"), testSigner.signature(&p, testBody)))
	wantError(t, check(new(Verifier), r, testBody, testTime), "", "")
}

func TestCacheIsBounded(t *testing.T) {
	var v Verifier
	_ = check(&v, signed(), nil, testTime)
	if len(v.keys) != 0 {
		t.Error("a wrong signature added a key to the cache")
	}
	for i := range cachedKeysMax + 1 {
		r, s := newRequest(), testSigner
		s.Region = fmt.Sprint("region-", i)
		s.Sign(r, nil, testTime)
		wantError(t, check(&v, r, nil, testTime), "", "")
	}
	if len(v.keys) != 1 {
		t.Errorf("the cache has %d keys, want 1", len(v.keys))
	}
}

// FuzzVerify checks that no request causes a panic, and that a request is accepted only if it asks
// for the same thing as the signed ones.
func FuzzVerify(f *testing.F) {
	for _, r := range []*http.Request{signed(), presigned()} {
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(testBody)), int64(len(testBody))
		var b bytes.Buffer
		if err := r.Write(&b); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes())
	}
	meaning := func(r *http.Request, body []byte) string {
		query := r.URL.Query()
		for name := range presigned().URL.Query() {
			if strings.HasPrefix(name, "X-Amz-") {
				query.Del(name)
			}
		}
		return fmt.Sprint(r.Method, r.Host, path.Clean(r.URL.EscapedPath()), query, r.Header["X-Amz-Target"], body)
	}
	want := meaning(newRequest(), testBody)
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(data)))
		if err != nil {
			return
		}
		body, _ := io.ReadAll(r.Body)
		err = check(new(Verifier), r, body, testTime)
		if e, ok := errors.AsType[*Error](err); err != nil && (!ok || len(e.Message) > 2048) {
			t.Fatalf("the error is too long or has the wrong type: %v", err)
		}
		if got := meaning(r, body); err == nil && got != want {
			t.Fatalf("accepted %s, but only %s was signed", got, want)
		}
	})
}

func BenchmarkVerify(b *testing.B) {
	var v Verifier
	r := signed()
	b.ReportAllocs()
	for b.Loop() {
		if err := check(&v, r, testBody, testTime); err != nil {
			b.Fatal(err)
		}
	}
}
