package harness

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/triagemq/triagemq/transport/sqs/sigv4"
)

// SQSClient is a minimal client for the JSON protocol of SQS, and for SNS. It never retries a
// request, and is safe for concurrent use.
type SQSClient struct {
	Addr   string // host:port
	Signer sigv4.Signer

	transport *http.Transport
}

// NewSQSClient returns a client that signs with the key of the user guest, which works from
// loopback addresses.
func NewSQSClient(addr string) *SQSClient {
	return &SQSClient{
		Addr: addr, Signer: sigv4.Signer{KeyID: "guest", Secret: "guest", Region: "us-east-1", Service: "sqs"},
		transport: &http.Transport{MaxIdleConnsPerHost: 1024, DisableCompression: true},
	}
}

// Close closes the connections that are not in use.
func (c *SQSClient) Close() { c.transport.CloseIdleConnections() }

// SQSError is an error response.
type SQSError struct {
	Status int
	Body   string
}

// Error implements error.
func (e *SQSError) Error() string { return fmt.Sprintf("status %d: %s", e.Status, e.Body) }

// Call runs an action. request and result are values for encoding/json, and result may be nil.
func (c *SQSClient) Call(ctx context.Context, action string, request, result any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	var response bytes.Buffer
	if err := c.Post(ctx, action, body, &response); err != nil || result == nil {
		return err
	}
	return json.Unmarshal(response.Bytes(), result)
}

// Post is like Call for an encoded request. It replaces the content of response.
func (c *SQSClient) Post(ctx context.Context, action string, body []byte, response *bytes.Buffer) error {
	header := http.Header{"Content-Type": {"application/x-amz-json-1.0"}, "X-Amz-Target": {"AmazonSQS." + action}}
	return c.post(ctx, c.Signer, action, header, body, response)
}

// CallSNS runs an SNS action in the Query protocol. result is a value for encoding/xml, or nil.
func (c *SQSClient) CallSNS(ctx context.Context, action string, parameters url.Values, result any) error {
	signer := c.Signer
	signer.Service = "sns"
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	body := "Action=" + action + "&Version=2010-03-31&" + parameters.Encode()
	var response bytes.Buffer
	if err := c.post(ctx, signer, action, header, []byte(body), &response); err != nil || result == nil {
		return err
	}
	return xml.Unmarshal(response.Bytes(), result)
}

func (c *SQSClient) post(ctx context.Context, signer sigv4.Signer, action string, header http.Header, body []byte, response *bytes.Buffer) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+c.Addr+"/", bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header = header
	signer.Sign(request, body, time.Now())
	r, err := c.transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("%s: %w", action, err)
	}
	defer r.Body.Close()
	response.Reset()
	if _, err = io.Copy(response, r.Body); err == nil && r.StatusCode != http.StatusOK {
		err = &SQSError{Status: r.StatusCode, Body: response.String()}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", action, err)
	}
	return nil
}
