package webhook

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/fsm/content"
)

// textHeaderBytesMax is the longest message header that is forwarded. It keeps a request within the
// header limits of common servers.
const textHeaderBytesMax = 512

// newRequest returns the signed request for one attempt.
func (s *Sender) newRequest(ctx context.Context, id string, d *client.Delivery, body []byte) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.conf.URL.String(), bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the URL is invalid") // unreachable: ParseURL has accepted it
	}
	h := req.Header
	h.Set("User-Agent", "triagemq")
	// A server may close an idle connection just as a request is sent. This entry is not sent, but
	// lets the transport repeat such a request on a new connection.
	h["Idempotency-Key"] = nil
	if login := s.conf.URL.User; login != nil {
		password, _ := login.Password()
		req.SetBasicAuth(login.Username(), password)
	}
	if s.conf.JSON {
		h.Set("Content-Type", "application/json")
	} else {
		describeBody(h, d)
	}
	describeJob(h, d)
	describeBatches(h, d)
	setText(h, "Triagemq-Vhost", s.conf.ConnectedVHost)
	if s.conf.Stream {
		h.Set("Triagemq-Offset", strconv.FormatUint(d.Offset, 10))
	}
	maps.Copy(h, s.conf.Header)

	timestamp := strconv.FormatInt(time.Now().Unix(), 10)
	h.Set("Webhook-Id", id)
	h.Set("Webhook-Timestamp", timestamp)
	if len(s.conf.Secrets) > 0 {
		h.Set("Webhook-Signature", sign(s.conf.Secrets, id, timestamp, body))
	}
	return req, nil
}

// describeBody sets the content type and the encoding.
func describeBody(h http.Header, d *client.Delivery) {
	h.Set("Content-Type", contentType(d))
	// Celery and Spring put a character set into this property. Web frameworks refuse a request
	// that has one as its Content-Encoding.
	coding := strings.ToLower(d.ContentEncoding)
	if slices.Contains([]string{"gzip", "deflate", "br", "zstd", "compress"}, coding) {
		h.Set("Content-Encoding", coding)
	} else {
		setText(h, "Triagemq-Content-Encoding", d.ContentEncoding)
	}
}

// contentType returns the message's content type if it is valid in HTTP. Otherwise it recognizes a
// JSON object or array, because web frameworks parse a body only if its type says so.
func contentType(d *client.Delivery) string {
	mediaType, _, err := mime.ParseMediaType(d.ContentType)
	if err == nil && strings.Contains(mediaType, "/") && isPrintable(d.ContentType) {
		return d.ContentType
	}
	body := bytes.TrimSpace(d.Body)
	if len(body) > 0 && (body[0] == '{' || body[0] == '[') && json.Valid(d.Body) {
		return "application/json"
	}
	return "application/octet-stream"
}

// describeJob sets the headers that identify the job and the attempt.
func describeJob(h http.Header, d *client.Delivery) {
	h.Set("Triagemq-Attempt", strconv.Itoa(d.Attempt))
	setText(h, "Triagemq-Queue", d.Queue)
	setText(h, "Triagemq-Routing-Key", d.Key)
	setText(h, "Triagemq-Broker-Id", d.BrokerID)
	setText(h, "Triagemq-Message-Id", d.ID)
	setText(h, "Triagemq-Correlation-Id", d.CorrelationID)
	setText(h, "Triagemq-Type", cmp.Or(d.Type, textHeader(d, "task"))) // Celery's task name
	for name, value := range TraceContext(d) {
		h.Set(name, value)
	}
}

// describeBatches sets the headers of a member of a batch, and those of a completion job.
func describeBatches(h http.Header, d *client.Delivery) {
	// The broker limits the name of a batch, but not an x-batch header in the job of a schedule
	// or a feed, which is an ordinary header there.
	if len(d.Batch) <= textHeaderBytesMax {
		setText(h, "Triagemq-Batch", d.Batch)
	}
	r := d.BatchResult()
	if r.Name == "" {
		return
	}
	// A publisher can set these headers too, so their length must be checked.
	setText(h, "Triagemq-Batch-Done", textHeader(d, content.HeaderBatchDone))
	setText(h, "Triagemq-Batch-Outcome", textHeader(d, content.HeaderBatchOutcome))
	h.Set("Triagemq-Batch-Succeeded", strconv.Itoa(r.Succeeded))
	h.Set("Triagemq-Batch-Failed", strconv.Itoa(r.Failed))
	h.Set("Triagemq-Batch-Canceled", strconv.Itoa(r.Canceled))
	h.Set("Triagemq-Batch-Pending", strconv.Itoa(r.Pending))
}

// textHeader returns a header of the message, or "" if it is not a short string.
func textHeader(d *client.Delivery, name string) string {
	value, _ := d.Headers[name].(string)
	if len(value) > textHeaderBytesMax {
		return ""
	}
	return value
}

// setText sets a header to a text from a message, unless the text is empty. It percent-encodes all
// bytes but visible ASCII, so the text can neither add a header nor make the request invalid.
func setText(h http.Header, name, text string) {
	if text == "" {
		return
	}
	var value strings.Builder
	for _, b := range []byte(text) {
		if b <= ' ' || b > '~' || b == '%' {
			value.WriteString(fmt.Sprintf("%%%02X", b))
		} else {
			value.WriteByte(b)
		}
	}
	h.Set(name, value.String())
}

func isPrintable(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' })
}
