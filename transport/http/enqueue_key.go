package http

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	nethttp "net/http"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/job"
)

// The broker remembers an idempotency key with the receipt of its first message, whose MessageID
// the sender chooses. For a job with a key, this front end stores a fingerprint of the job there,
// and so notices a key that is used again for another job. A fingerprint is a UUID of version 8,
// which tells it from the random ID of a message that SQS has sent with the same key.

const idempotencyHeader = "Idempotency-Key"

// idempotencyKeyOf returns the key of a request, or "" if it has none. The IETF draft writes it as
// a quoted string, and most clients send it without quotes.
func idempotencyKeyOf(header nethttp.Header) (string, error) {
	values := header.Values(idempotencyHeader)
	if len(values) == 0 {
		return "", nil
	}
	if len(values) > 1 {
		return "", badRequest("the header " + idempotencyHeader + " is given more than once")
	}
	key := values[0]
	if len(key) >= 2 && key[0] == '"' && key[len(key)-1] == '"' {
		key = strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(key[1 : len(key)-1])
	}
	if key == "" || len(key) > command.ShortStringBytesMax {
		return "", badRequest(fmt.Sprintf("the header %s must have 1 to %d bytes", idempotencyHeader, command.ShortStringBytesMax))
	}
	return key, nil
}

// applyKey gives the request's idempotency key to its jobs. A single job gets it unchanged, so that
// AMQP and SQS can repeat the job. In an array, each job without a key of its own gets one that is
// derived from its index.
func (e *enqueueRequest) applyKey(key string) error {
	if key == "" {
		return nil
	}
	for i, f := range e.jobs {
		own := f["idempotency_key"]
		switch {
		case e.isArray && own == nil:
			f["idempotency_key"] = fmt.Sprintf("%x/%d", sha256.Sum256([]byte(key)), i)
		case own == nil:
			f["idempotency_key"] = key
		case !e.isArray && fmt.Sprint(own) != key:
			return badRequest(`the header ` + idempotencyHeader + ` and the field "idempotency_key" differ`)
		}
	}
	return nil
}

// identify gives a job an ID if it has none, and returns the MessageID for its receipt. key is the
// job's idempotency key, or "".
func (j *newJob) identify(vhost, key string) (receipt job.UUID) {
	p := &j.properties
	switch {
	case key != "":
		receipt = hashedUUID([]byte(p.Type), []byte(p.MessageID), j.args)
		if p.MessageID == "" { // Every node must answer a repetition with the same ID.
			p.MessageID = uuidText(hashedUUID([]byte(vhost), []byte(j.queue), []byte(key)))
		}
	case p.MessageID == "":
		_, _ = rand.Read(receipt[:]) // rand.Read never fails.
		receipt = receipt.AsVersion4()
		p.MessageID = uuidText(receipt)
	}
	return receipt
}

// hashedUUID returns a UUID of version 8. Its value must never change, because nodes of different
// versions compare it.
func hashedUUID(parts ...[]byte) job.UUID {
	h := sha256.New()
	for _, part := range parts {
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		h.Write(part)
	}
	return job.UUID(h.Sum(nil)).AsFingerprint()
}

func uuidText(id job.UUID) string { return string(id.AppendTo(make([]byte, 0, 36))) }
