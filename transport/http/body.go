package http

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	nethttp "net/http"
	"net/url"
	"slices"

	"github.com/triagemq/triagemq/transport/httpport"
)

// bodyRule says what a route accepts as a request body.
type bodyRule uint8

const (
	// noBody is for routes that take no body. A small JSON body is still accepted, because
	// RabbitMQ's tools send one.
	noBody          bodyRule = iota
	loginBody                // a small JSON object, which is read before the login
	objectBody               // a JSON object
	scheduleBody             // a JSON object with a schedule, whose payload has a lower limit
	clusterBody              // a small JSON object that is declared as application/json
	paramsBody               // a small JSON object whose fields are parameters of the route
	messageBody              // a JSON object with a message's payload
	jobsBody                 // a job or an array of jobs, whose arguments are not decoded
	textBody                 // any bytes, which are not decoded
	definitionsBody          // a JSON object that the importer decodes one entry at a time
)

const (
	smallBodyBytesMax  = 4 << 10
	objectBodyBytesMax = 2 << 20  // twice the largest value of a runtime parameter
	largeBodyBytesMax  = 64 << 20 // the definitions of a large cluster, or 16 MiB in base64
)

// bytesMax returns the size limit of a body.
func (b bodyRule) bytesMax(cfg *Config) int {
	switch b {
	case objectBody, scheduleBody, textBody:
		return min(objectBodyBytesMax, cfg.BodyBytesMax)
	case messageBody, jobsBody, definitionsBody:
		return min(largeBodyBytesMax, cfg.BodyBytesMax)
	}
	return smallBodyBytesMax
}

// readBody receives and decodes the request's body as its route declares.
func (r *request) readBody() (err error) {
	rule := r.route.body
	if rule == clusterBody {
		// Another website can make a browser post a form or plain text, but not JSON.
		if kind, _, err := mime.ParseMediaType(r.http.Header.Get("Content-Type")); err != nil || kind != "application/json" {
			return &apiError{status: nethttp.StatusUnsupportedMediaType, code: "unsupported_media_type", reason: "the Content-Type must be application/json"}
		}
	}
	b, err := r.readLimited(rule.bytesMax(&r.server.cfg))
	switch {
	case err != nil:
		return err
	case r.route.method == nethttp.MethodGet:
		return nil
	case rule == textBody:
		r.rawBody = b
		return nil
	case rule == jobsBody:
		return r.readJobs(b)
	case rule == definitionsBody:
		return r.readDefinitions(b)
	case rule == noBody && json.Valid(b) && !bytes.HasPrefix(bytes.TrimSpace(b), []byte("{")):
		return nil // such as the null that some clients send for a missing body
	}
	r.fields, err = decodeObject(b, func(costBytes int) error { return r.exchange.Memory.Acquire(r.ctx(), costBytes) })
	if err != nil {
		return err
	}
	if rule == paramsBody {
		return r.addBodyParams()
	}
	return r.checkMisplacedParams()
}

// addBodyParams adds the body's fields to the query, so that they are checked and audited like
// other parameters. A list stands for a repeated parameter, and null for a missing one.
func (r *request) addBodyParams() error {
	query, _ := url.ParseQuery(r.query) // parseQuery has rejected an invalid query.
	for name, value := range r.fields {
		values, isList := value.([]any)
		if !isList {
			values = []any{value}
		}
		if len(values) == 0 {
			return badRequest(fmt.Sprintf("%q must not be an empty list", excerpt(name)))
		}
		for _, v := range values {
			switch v.(type) {
			case nil:
			case string, bool, json.Number:
				query.Add(name, fmt.Sprint(v))
			default:
				return badRequest(fmt.Sprintf("%q must be a string, a number or a boolean", excerpt(name)))
			}
		}
	}
	r.query = query.Encode()
	return r.parseQuery()
}

// checkMisplacedParams rejects a body with fields that belong in the query, where ignoring them
// would carry out a change that the client did not ask for.
func (r *request) checkMisplacedParams() error {
	declared := r.route.paramNames()
	for name, value := range r.fields {
		isParam := slices.ContainsFunc(declared, func(d string) bool { return resembles(name, d) })
		switch {
		case r.route.body == noBody && (r.route.strict || isParam && value != false):
			return badRequest("this request takes its parameters in the query, not in the body")
		case resembles(name, dryRunParam.name):
			return badRequest(textNoDryRun)
		case r.route.body == noBody && value != false:
			if err := r.route.checkUnknown(name, declared); err != nil {
				return err
			}
		}
	}
	return nil
}

// readLimited reads a body of at most bytesMax bytes.
func (r *request) readLimited(bytesMax int) ([]byte, error) {
	b, err := r.exchange.ReadBody(bytesMax)
	switch {
	case errors.Is(err, httpport.ErrTooLarge):
		return nil, r.tooLarge(bytesMax)
	case errors.Is(err, httpport.ErrTooSlow):
		return nil, &apiError{status: nethttp.StatusRequestTimeout, code: "request_timeout", reason: err.Error()}
	case errors.Is(err, httpport.ErrIncomplete):
		return nil, badRequest(err.Error())
	}
	return b, err
}

func (r *request) tooLarge(bytesMax int) error {
	if r.route.body == scheduleBody {
		return badRequest(fmt.Sprintf("payload_too_large: %s, and the whole request at most %d bytes", r.schedulePayloadRule(), bytesMax))
	}
	reason := fmt.Sprintf("the body of this request may have at most %d bytes", bytesMax)
	if r.route.body == jobsBody {
		return payloadTooLarge(reason)
	}
	return badRequest("payload_too_large: " + reason) // as in RabbitMQ
}
