package sqs

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/transport/sqs/sigv4"
)

// testClient is a small signing client. It reads the tags of the request and result structs, but
// shares no code with the server's codecs. It is safe for concurrent use.
type testClient struct {
	t      testing.TB
	ctx    context.Context
	server *Server
	node   *broker.Node

	protocol          protocol // for SQS, because SNS has only the Query protocol
	service           service
	endpoint          string
	accessKey, secret string
	transport         http.RoundTripper
}

// sns returns a client for the SNS API of the same server.
func (c testClient) sns() *testClient {
	c.service, c.protocol = serviceSNS, protocolQuery
	return &c
}

// withContext returns a client that disconnects when ctx ends.
func (c testClient) withContext(ctx context.Context) *testClient {
	c.ctx = ctx
	return &c
}

// url and arn return the addresses that the server gives to a queue.
func (c *testClient) url(queue string) string { return c.endpoint + "/000000000000/" + queue }
func (c *testClient) arn(queue string) string { return "arn:aws:sqs:us-east-1:000000000000:" + queue }

// createQueue creates a queue and returns its URL. A name that ends in .fifo makes it a FIFO queue.
func (c *testClient) createQueue(name string, attributes map[string]string) (queueURL string) {
	c.t.Helper()
	request := createQueueRequest{QueueName: name, Attributes: map[string]string{}}
	if maps.Copy(request.Attributes, attributes); strings.HasSuffix(name, fifoQueueSuffix) {
		request.Attributes["FifoQueue"] = "true"
	}
	var result queueURLResult
	c.must("CreateQueue", request, &result)
	return result.QueueURL
}

// attributes returns all attributes of a queue.
func (c *testClient) attributes(queueURL string) map[string]string {
	c.t.Helper()
	var result getQueueAttributesResult
	c.must("GetQueueAttributes", getQueueAttributesRequest{queueURL, []string{"All"}}, &result)
	return result.Attributes
}

// must calls an action, and fails the test on an error. The result is a pointer, or nil.
func (c *testClient) must(action string, request, result any) {
	c.t.Helper()
	if e := c.do(action, request, result); e != nil {
		c.t.Fatalf("%s: %v", action, e)
	}
}

// mustFail calls an action that must fail with the given code, and with a message that contains the
// given text.
func (c *testClient) mustFail(action string, request any, code errorCode, text string) {
	c.t.Helper()
	if e := c.do(action, request, nil); e == nil || e.code != code || !strings.Contains(e.message, text) {
		c.t.Errorf("%s returned the error %v, want %s with %q", action, e, code, text)
	}
}

// do calls an action, and returns the server's error if there is one. The request is a struct or a
// pointer to one. Its zero fields are not sent.
func (c *testClient) do(action string, request, result any) *apiError {
	c.t.Helper()
	response, body := c.send(c.newRequest(action, request))
	if response.StatusCode != http.StatusOK {
		return c.decodeError(response, body)
	}
	if result == nil {
		return nil
	}
	target := reflect.ValueOf(result).Elem()
	if target.SetZero(); c.protocol == protocolJSON {
		c.check(json.Unmarshal([]byte(body), result))
	} else {
		c.fromXML(c.parseXML(body).child(action+"Result"), target)
	}
	return nil
}

func (c *testClient) newRequest(action string, request any) *http.Request {
	v := reflect.Indirect(reflect.ValueOf(request))
	if c.protocol == protocolJSON {
		body, err := json.Marshal(toJSON(v))
		c.check(err)
		return c.jsonRequest(action, string(body))
	}
	form := url.Values{"Action": {action}, "Version": {[...]string{"2012-11-05", "2010-03-31"}[c.service]}}
	c.toForm(form, "", v)
	return c.formRequest("/", form.Encode())
}

// jsonRequest and formRequest return signed requests with the given bodies.
func (c *testClient) jsonRequest(action, body string) *http.Request {
	return c.signed(http.MethodPost, "/", body, http.Header{"Content-Type": {jsonContentType}, "X-Amz-Target": {jsonTarget + action}})
}

func (c *testClient) formRequest(path, body string) *http.Request {
	return c.signed(http.MethodPost, path, body, http.Header{"Content-Type": {"application/x-www-form-urlencoded"}})
}

// signed returns a request with a signature of version 4.
func (c *testClient) signed(method, target, body string, header http.Header) *http.Request {
	r, err := http.NewRequestWithContext(c.ctx, method, c.endpoint+target, strings.NewReader(body))
	c.check(err)
	r.Header = header
	sigv4.Signer{KeyID: c.accessKey, Secret: c.secret, Region: "us-east-1", Service: c.service.String()}.Sign(r, []byte(body), time.Now())
	return r
}

// send returns the response to a request, and its body.
func (c *testClient) send(r *http.Request) (*http.Response, string) {
	c.t.Helper()
	response, err := c.transport.RoundTrip(r)
	c.check(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	c.check(err)
	return response, string(body)
}

func (c *testClient) check(err error) {
	if err != nil {
		c.t.Helper()
		c.t.Fatal(err)
	}
}

func (c *testClient) decodeError(response *http.Response, body string) *apiError {
	if response.Header.Get("Content-Type") == jsonContentType {
		var e jsonError
		c.check(json.Unmarshal([]byte(body), &e))
		code, _, _ := strings.Cut(response.Header.Get("X-Amzn-Query-Error"), ";")
		return &apiError{errorCode(code), e.Message}
	}
	e := c.parseXML(body).child("Error")
	return &apiError{errorCode(e.child("Code").Text), e.child("Message").Text}
}

// wireField is a field of a struct, with its names on the wire.
type wireField struct {
	value                                   reflect.Value
	jsonName, queryName, keyName, valueName string
}

func wireFields(v reflect.Value, s service) (fields []wireField) {
	for _, f := range reflect.VisibleFields(v.Type()) {
		if f.IsExported() && !f.Anonymous {
			name := cmp.Or(strings.Split(f.Tag.Get("json"), ",")[0], f.Name)
			query := append(strings.Split(f.Tag.Get("query"), ","), [][]string{{"Name", "Value"}, {"key", "value"}}[s]...)
			fields = append(fields, wireField{v.FieldByIndex(f.Index), name, cmp.Or(query[0], name), query[1], query[2]})
		}
	}
	return fields
}

func isList(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8
}

// toJSON returns a value for json.Marshal that has no zero fields.
func toJSON(v reflect.Value) any {
	object := map[string]any{}
	switch v = reflect.Indirect(v); {
	case isList(v):
		list := []any{}
		for _, element := range v.Seq2() {
			list = append(list, toJSON(element))
		}
		return list
	case v.Kind() == reflect.Map:
		for key, value := range v.Seq2() {
			object[key.String()] = toJSON(value)
		}
	case v.Kind() == reflect.Struct:
		for _, f := range wireFields(v, serviceSQS) {
			if !f.value.IsZero() {
				object[f.jsonName] = toJSON(f.value)
			}
		}
	default:
		return v.Interface()
	}
	return object
}

func (c *testClient) toForm(form url.Values, name string, v reflect.Value) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		for _, f := range wireFields(v, c.service) {
			if !f.value.IsZero() {
				c.fieldToForm(form, strings.TrimPrefix(name+"."+f.queryName, "."), f)
			}
		}
	case reflect.Slice:
		form.Set(name, base64.StdEncoding.EncodeToString(v.Bytes()))
	default:
		form.Set(name, fmt.Sprint(v.Interface()))
	}
}

func (c *testClient) fieldToForm(form url.Values, name string, f wireField) {
	switch {
	case isList(f.value):
		for i := range f.value.Len() {
			c.toForm(form, fmt.Sprint(name, [...]string{".", ".member."}[c.service], i+1), f.value.Index(i))
		}
	case f.value.Kind() == reflect.Map:
		for i, key := range f.value.MapKeys() {
			entry := fmt.Sprint(name, [...]string{".", ".entry."}[c.service], i+1, ".")
			form.Set(entry+f.keyName, key.String())
			c.toForm(form, entry+f.valueName, f.value.MapIndex(key))
		}
	default:
		c.toForm(form, name, f.value)
	}
}

type xmlElement struct {
	XMLName  xml.Name
	Text     string       `xml:",chardata"`
	Children []xmlElement `xml:",any"`
}

func (c *testClient) parseXML(body string) (root xmlElement) {
	c.check(xml.Unmarshal([]byte(body), &root))
	return root
}

func (e xmlElement) children(name string) []xmlElement {
	return slices.DeleteFunc(slices.Clone(e.Children), func(c xmlElement) bool { return c.XMLName.Local != name })
}

func (e xmlElement) child(name string) xmlElement { return append(e.children(name), xmlElement{})[0] }

func (c *testClient) fromXML(e xmlElement, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		c.fromXML(e, v.Elem())
	case reflect.Struct:
		for _, f := range wireFields(v, c.service) {
			c.fieldFromXML(e.children(f.queryName), f)
		}
	case reflect.Slice:
		b, err := base64.StdEncoding.DecodeString(e.Text)
		c.check(err)
		v.SetBytes(b)
	case reflect.String:
		v.SetString(e.Text)
	case reflect.Bool:
		v.SetBool(e.Text == "true")
	default:
		n, err := strconv.ParseInt(e.Text, 10, 64)
		c.check(err)
		v.SetInt(n)
	}
}

func (c *testClient) fieldFromXML(elements []xmlElement, f wireField) {
	v, isMap := f.value, f.value.Kind() == reflect.Map
	if c.service == serviceSNS && len(elements) == 1 && (isMap || isList(v)) {
		elements = elements[0].Children
	}
	for _, e := range elements {
		switch {
		case isList(v):
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			c.fromXML(e, v.Index(v.Len()-1))
		case isMap:
			if v.IsNil() {
				v.Set(reflect.MakeMap(v.Type()))
			}
			value := reflect.New(v.Type().Elem()).Elem()
			c.fromXML(e.child(f.valueName), value)
			v.SetMapIndex(reflect.ValueOf(e.child(f.keyName).Text), value)
		default:
			c.fromXML(e, v)
		}
	}
}
