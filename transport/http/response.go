package http

import (
	"bytes"
	"io"
	"maps"
	nethttp "net/http"
	"strconv"
	"time"
)

// response is the result of a handler that succeeded. At most one of body, encoded and raw is set.
type response struct {
	status   int
	location string
	cookie   *nethttp.Cookie

	body    any            // sent as JSON
	encoded []byte         // sent as is, with header
	header  nethttp.Header // used only with encoded
	// raw writes the whole response. It runs after the handler has returned, and does not count
	// against the limit on concurrent handlers (pool.go).
	raw func(w nethttp.ResponseWriter)
}

func ok(body any) (response, error) { return response{status: nethttp.StatusOK, body: body}, nil }

func noContent() (response, error) { return response{status: nethttp.StatusNoContent}, nil }

// respondPut responds to a PUT with 204 if the object existed, and with 201 if it was created.
func respondPut(existed bool) (response, error) {
	if existed {
		return noContent()
	}
	return response{status: nethttp.StatusCreated}, nil
}

// streamed adapts a standard handler that needs little memory while it writes.
func streamed(h nethttp.HandlerFunc) handler {
	return func(r *request) (response, error) {
		return response{raw: func(w nethttp.ResponseWriter) { h(w, r.http) }}, nil
	}
}

// buffered adapts a standard handler that needs much memory while it writes. It runs inside its
// pool and writes to a buffer, so that a slow client holds only the result.
func buffered(h nethttp.HandlerFunc) handler {
	return func(r *request) (response, error) {
		b := &responseBuffer{header: nethttp.Header{}, status: nethttp.StatusOK}
		h(b, r.http)
		return response{status: b.status, header: b.header, encoded: b.Bytes()}, nil
	}
}

type responseBuffer struct {
	bytes.Buffer
	header nethttp.Header
	status int
}

func (b *responseBuffer) Header() nethttp.Header { return b.header }
func (b *responseBuffer) WriteHeader(status int) { b.status = status }

// streamedBody is a JSON body that is produced while it is written.
type streamedBody interface {
	writeTo(w io.Writer)
	// memoryBytes returns the memory that writeTo needs, beyond what the handler has reserved.
	memoryBytes() int
}

// render encodes a response, and accounts for the memory that it takes until it has been sent. Only
// a GET can fail here: the outcome of a change must reach the client.
func (r *request) render(reply response) (response, error) {
	r.requestBody = requestBody{}
	sizeBytes := cap(reply.encoded)
	switch body := reply.body.(type) {
	case nil:
		if reply.raw != nil {
			// A raw response keeps the memory that its handler has reserved.
			return reply, nil
		}
	case streamedBody:
		sizeBytes = r.exchange.Memory.Held() + body.memoryBytes()
	default:
		reply.body, reply.encoded, reply.header = nil, append(appendJSON(nil, body), '\n'), jsonHeader()
		sizeBytes = cap(reply.encoded)
	}
	more := sizeBytes - r.exchange.Memory.Held()
	if more <= 0 || r.route.method != nethttp.MethodGet {
		r.exchange.Memory.Add(more)
		return reply, nil
	}
	return reply, r.exchange.Memory.Acquire(r.ctx(), more)
}

func jsonHeader() nethttp.Header {
	return nethttp.Header{"Content-Type": {"application/json"}, "Cache-Control": {"no-cache"}, "X-Content-Type-Options": {"nosniff"}}
}

func (r *request) send(w nethttp.ResponseWriter, reply *response) {
	if reply.location != "" {
		w.Header().Set("Location", reply.location)
	}
	if reply.cookie != nil {
		nethttp.SetCookie(w, reply.cookie)
	}
	w = r.exchange.BeginResponse()
	defer r.exchange.EndResponse()
	switch body, isStream := reply.body.(streamedBody); {
	case reply.raw != nil:
		reply.raw(w)
	case isStream:
		maps.Copy(w.Header(), jsonHeader())
		w.WriteHeader(reply.status)
		body.writeTo(w)
	default:
		maps.Copy(w.Header(), reply.header)
		w.WriteHeader(reply.status)
		_, _ = w.Write(reply.encoded) // An error means that the client has gone.
	}
}

// fail sends an error response.
func (r *request) fail(w nethttp.ResponseWriter, apiErr *apiError) {
	r.requestBody = requestBody{}
	r.exchange.Reject(func() { writeError(w, apiErr) })
}

// realm matches RabbitMQ's realm, because some clients send their password only for that realm.
const realm = "RabbitMQ Management"

func writeError(w nethttp.ResponseWriter, apiErr *apiError) {
	body := append(appendJSON(nil, apiErr.object()), '\n')
	h := w.Header()
	maps.Copy(h, jsonHeader())
	h.Set("Content-Length", strconv.Itoa(len(body)))
	if apiErr.challenge {
		h.Set("WWW-Authenticate", `Basic realm="`+realm+`"`)
	}
	if apiErr.retryAfter > 0 {
		seconds := (apiErr.retryAfter + time.Second - 1) / time.Second
		h.Set("Retry-After", strconv.Itoa(int(seconds)))
	}
	if apiErr.cookie != nil {
		nethttp.SetCookie(w, apiErr.cookie)
	}
	w.WriteHeader(apiErr.status)
	_, _ = w.Write(body)
}
