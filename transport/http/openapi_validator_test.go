package http

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"mime"
	nethttp "net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// dispatchAndValidate serves a request, and validates the response against the OpenAPI document.
// The helpers that call it have no testing.T, so validatedTests reports the faults.
func (s *Server) dispatchAndValidate(w *httptest.ResponseRecorder, r *nethttp.Request) {
	s.dispatch(w, r)
	_, isStubbed := stubbedServers.Load(s)
	isReal := !isStubbed || w.Code >= nethttp.StatusBadRequest
	if isReal && !*update { // With -update, the embedded document may be the old one.
		suiteValidator().record(r, w)
	}
}

// skipValidation is for a test that replaces the server's handlers. Errors are still validated.
func (s *Server) skipValidation(t *testing.T) {
	stubbedServers.Store(s, true)
	t.Cleanup(func() { stubbedServers.Delete(s) })
}

var stubbedServers sync.Map

var suiteValidator = sync.OnceValue(newValidator)

// validatedTests runs the tests, and then reports the responses that did not match the document. If
// all tests have run, it also reports what the document has but no response had.
type validatedTests struct{ m *testing.M }

func (t validatedTests) Run() int {
	code := t.m.Run()
	if *update {
		return code
	}
	v := suiteValidator()
	faults := slices.Sorted(maps.Values(v.faults))
	isSet := func(name string) bool { return flag.Lookup(name).Value.String() != "" }
	if code == 0 && !testing.Short() && !slices.ContainsFunc([]string{"test.run", "test.skip", "test.list", "test.fuzz"}, isSet) {
		faults = append(faults, v.unseen()...)
	}
	for _, fault := range faults {
		fmt.Fprintln(os.Stderr, "FAIL: OpenAPI:", fault)
		code = 1
	}
	return code
}

// validator checks responses more strictly than the document asks of a client: a field that the
// document lacks is a fault.
type validator struct {
	whole   *openapi3.T
	partial *openapi3.T // requires no field, for requests with the parameter "columns"

	mu     sync.Mutex        // guards the maps
	faults map[string]string // the first for each operation and status
	seen   map[string]bool   // "operationId STATUS" and "Schema.field"
}

func newValidator() *validator {
	v := &validator{whole: loadStrictly(), partial: loadStrictly(), faults: map[string]string{}, seen: map[string]bool{}}
	for _, schema := range v.partial.Components.Schemas {
		schema.Value.Required = nil
	}
	return v
}

func loadStrictly() *openapi3.T {
	doc, err := openapi3.NewLoader().LoadFromData([]byte(openAPIDocument))
	if err != nil {
		panic(err)
	}
	for _, schema := range doc.Components.Schemas {
		schema.Value.AdditionalProperties = openapi3.AdditionalProperties{Has: new(false)}
	}
	return doc
}

func (v *validator) record(r *nethttp.Request, w *httptest.ResponseRecorder) {
	key, err := v.validate(r, w)
	if key == "" {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.seen[key] = true
	if err != nil && v.faults[key] == "" {
		v.faults[key] = fmt.Sprintf("%s: %s %s returned %s: %s",
			key, r.Method, excerpt(r.URL.String()), shorten(w.Body.String(), 300), shorten(err.Error(), 600))
	}
}

// validate returns the operation and the status of a response, or "" if it belongs to no operation.
func (v *validator) validate(r *nethttp.Request, w *httptest.ResponseRecorder) (key string, err error) {
	doc := v.whole
	if r.URL.Query().Get("columns") != "" && w.Code == nethttp.StatusOK {
		doc = v.partial
	}
	op := findOperation(doc, r)
	if op == nil {
		return "", nil
	}
	key = fmt.Sprint(op.OperationID, " ", w.Code)
	response := op.Responses.Status(w.Code)
	if slices.Contains([]int{408, 431, 500}, w.Code) {
		response = op.Responses.Default()
	}
	if response == nil {
		return key, fmt.Errorf("the status %d is not documented", w.Code)
	}
	mayBeEmpty := len(response.Value.Content) == 0 || key == "putSchedule 201"
	if w.Body.Len() == 0 && mayBeEmpty {
		return key, nil
	}
	mediaType, _, _ := mime.ParseMediaType(w.Header().Get("Content-Type"))
	content := response.Value.Content[mediaType]
	if content == nil {
		return key, fmt.Errorf("the content type %q is not documented", mediaType)
	}
	if mediaType != "application/json" {
		return key, nil
	}
	var body any
	if err := json.Unmarshal(w.Body.Bytes(), &body); err != nil {
		return key, err
	}
	v.mu.Lock()
	v.markFields(content.Schema, body)
	v.mu.Unlock()
	return key, content.Schema.Value.VisitJSON(body)
}

// findOperation matches a request as OpenAPI does, where a literal segment wins over a parameter.
func findOperation(doc *openapi3.T, r *nethttp.Request) (found *openapi3.Operation) {
	parts := strings.Split(r.URL.EscapedPath(), "/")
	mostLiterals := 0
	for path, item := range doc.Paths.Map() {
		op := item.GetOperation(r.Method)
		if op == nil || strings.Count(path, "/") != len(parts)-1 {
			continue
		}
		matches := slices.EqualFunc(strings.Split(path, "/"), parts, func(segment, part string) bool {
			return segment == part || strings.HasPrefix(segment, "{") && part != ""
		})
		if literals := len(parts) - strings.Count(path, "{"); matches && literals > mostLiterals {
			found, mostLiterals = op, literals
		}
	}
	return found
}

// markFields records which fields of named schemas a value has.
func (v *validator) markFields(ref *openapi3.SchemaRef, value any) {
	if ref == nil {
		return
	}
	for _, part := range slices.Concat(ref.Value.AllOf, ref.Value.AnyOf) {
		v.markFields(part, value)
	}
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			v.markFields(ref.Value.Items, element)
		}
	case map[string]any:
		for name, field := range value {
			if property := ref.Value.Properties[name]; property != nil {
				v.seen[strings.TrimPrefix(ref.Ref, "#/components/schemas/")+"."+name] = true
				v.markFields(property, field)
			}
			v.markFields(ref.Value.AdditionalProperties.Schema, field)
		}
	}
}

// builtByField lists the types of package schema that only describe what the server builds. No
// compiler notices if one of their fields goes away.
var builtByField = []string{
	"Queue", "WaitingPlace", "ReadyHistory", "MessageStats", "Rate", "Sample", "VHostUsage", "QuotaUse",
	"Message", "Death", "Failure", "MessagePage", "FetchedMessage", "KeptMessage", "StreamMessage", "StreamPage",
	"Properties", "Definitions",
}

// unseen lists the success responses, and the fields of builtByField, that no test has received.
func (v *validator) unseen() (faults []string) {
	for _, item := range v.whole.Paths.Map() {
		for _, op := range item.Operations() {
			for status := range op.Responses.Map() {
				if key := op.OperationID + " " + status; status < "400" && !v.seen[key] {
					faults = append(faults, "no test has received the response "+key)
				}
			}
		}
	}
	for _, name := range builtByField {
		for field := range v.whole.Components.Schemas[name].Value.Properties {
			// Whether a queue becomes idle depends on the speed of the tests.
			if !v.seen[name+"."+field] && field != "idle_since" {
				faults = append(faults, "no test has received the field "+name+"."+field)
			}
		}
	}
	slices.Sort(faults)
	return faults
}
