package sqs

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/triagemq/triagemq/transport/sqs/internal/codec"
)

// protocol is the wire format of a request and its response.
type protocol uint8

const (
	protocolQuery protocol = iota
	protocolJSON
)

const (
	jsonContentType = "application/x-amz-json-1.0"
	jsonTarget      = "AmazonSQS."
)

// protocolOf tells the protocols apart by the request's header.
func protocolOf(r *http.Request) protocol {
	if r.Header.Get("X-Amz-Target") != "" || strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-amz-json") {
		return protocolJSON
	}
	return protocolQuery
}

func (s service) namespace() string {
	return [...]string{"http://queue.amazonaws.com/doc/2012-11-05/", "http://sns.amazonaws.com/doc/2010-03-31/"}[s]
}

// decode sets c.action, and returns the action's request struct.
func (c *call) decode(body []byte) (request any, err error) {
	var form codec.Form
	name := strings.TrimPrefix(c.http.Header.Get("X-Amz-Target"), jsonTarget)
	if c.protocol == protocolQuery {
		if err := errors.Join(form.Parse(c.http.URL.RawQuery), form.Parse(string(body))); err != nil {
			return nil, decodingError(err)
		}
		name = form.Take("Action")
	}
	if err := c.findAction(name); err != nil {
		return nil, err
	}
	var ignored []string
	request = c.action.newRequest()
	if c.protocol == protocolQuery {
		ignored, err = c.action.request.DecodeForm(form, request)
	} else {
		ignored, err = c.action.request.DecodeJSON(body, request)
	}
	if err != nil {
		return nil, decodingError(err)
	}
	c.logIgnored(ignored)
	return request, nil
}

func (c *call) findAction(name string) error {
	if name == "" {
		return newError(codeMissingAction, "The request must contain the parameter Action or the header X-Amz-Target.")
	}
	if c.action = c.server.actions[c.service][name]; c.action == nil {
		return newError(codeInvalidAction, "The action %.80s is not valid for this endpoint.", name)
	}
	return nil
}

func decodingError(err error) error {
	if errors.As(err, new(*codec.ParameterError)) {
		return &apiError{codeInvalidParameterValue, sentence(err.Error())}
	}
	return &apiError{codeMalformedInput, sentence(err.Error())}
}

// appendResult appends the body of a successful response.
func (c *call) appendResult(b []byte, result any) []byte {
	a := c.action
	if c.protocol == protocolJSON {
		if a.result == nil {
			return b
		}
		return a.result.AppendJSON(b, result)
	}
	b = fmt.Appendf(b, `<?xml version="1.0"?><%sResponse xmlns="%s">`, a.name, a.service.namespace())
	if a.result != nil {
		b = a.result.AppendXML(fmt.Appendf(b, "<%sResult>", a.name), result)
		b = fmt.Appendf(b, "</%sResult>", a.name)
	}
	return fmt.Appendf(b, "<ResponseMetadata><RequestId>%s</RequestId></ResponseMetadata></%sResponse>", c.requestID, a.name)
}

// jsonError is the body of an error in the JSON protocol.
type jsonError struct {
	Type    string `json:"__type"`
	Message string `json:"message"`
}

// appendError appends the body of an error response, and sets the header fields that go with it.
func (c *call) appendError(b []byte, header http.Header, e *apiError) []byte {
	fault := "Receiver"
	if e.senderFault() {
		fault = "Sender"
	}
	if c.protocol == protocolJSON {
		header.Set("X-Amzn-Query-Error", string(e.code)+";"+fault)
		return c.server.errorSchema.AppendJSON(b, &jsonError{e.code.jsonType(), e.message})
	}
	b = fmt.Appendf(b, `<?xml version="1.0"?><ErrorResponse xmlns="%s"><Error><Type>%s</Type><Code>%s</Code><Message>`, c.service.namespace(), fault, e.code)
	return fmt.Appendf(codec.AppendXMLText(b, e.message), "</Message></Error><RequestId>%s</RequestId></ErrorResponse>", c.requestID)
}

func (p protocol) contentType() string { return [...]string{"text/xml", jsonContentType}[p] }
