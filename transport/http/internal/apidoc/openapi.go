package apidoc

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// openAPI returns the document. It uses version 3.0, which more code generators read than 3.1.
func (g *generator) openAPI() object {
	var tags []object
	for _, group := range g.texts.groups {
		tags = append(tags, object{{"name", group.Title}, {"description", group.Description}})
	}
	paths, responses := g.paths(), g.errorResponses() // They determine which schemas are used.
	return object{
		{"openapi", "3.0.3"},
		// The version is that of the API, which only grows. It must not reveal the node's version.
		{"info", object{{"title", "TriageMQ management API"}, {"version", "1"}, {"description", g.texts.Description}}},
		{"servers", []object{{{"url", "/"}}}},
		{"security", logins()},
		{"tags", tags},
		{"paths", paths},
		{"components", object{
			{"securitySchemes", object{
				{"basic", object{{"type", "http"}, {"scheme", "basic"}}},
				{"bearer", object{{"type", "http"}, {"scheme", "bearer"}, {"bearerFormat", "JWT"}}},
			}},
			{"responses", responses},
			{"schemas", g.schemas()},
		}},
	}
}

func logins() []object { return []object{{{"basic", []string{}}}, {{"bearer", []string{}}}} }

var wildcard = regexp.MustCompile(`\{[^}]*\}`)

func (g *generator) paths() (paths object) {
	for _, group := range g.texts.groups {
		for _, e := range group.Operations {
			for i := range e.operations {
				o := &e.operations[i]
				paths = g.addOperation(paths, o, g.operationObject(group, e, o))
			}
		}
	}
	return paths
}

// addOperation adds an operation to the item of its path. OpenAPI regards paths as identical if
// they differ only in the names of their parameters.
func (g *generator) addOperation(paths object, o *operation, described object) object {
	path := o.fullPath()
	pattern := wildcard.ReplaceAllString(path, "{}")
	i := slices.IndexFunc(paths, func(m member) bool { return wildcard.ReplaceAllString(m.name, "{}") == pattern })
	if i < 0 {
		i, paths = len(paths), paths.with(path, object{})
	}
	if paths[i].name != path {
		g.fault("OpenAPI cannot tell %s from %s", path, paths[i].name)
	}
	paths[i].value = paths[i].value.(object).with(strings.ToLower(o.Method), described)
	return paths
}

func (g *generator) operationObject(group *groupTexts, e *entry, o *operation) object {
	description := paragraphs(e.Description) + "\n\nAccess: " + g.access(o) + "."
	if o.Strict {
		description += " Unknown parameters are rejected."
	}
	out := object{{"operationId", o.id}, {"tags", []string{group.Title}}, {"summary", e.Summary}, {"description", description}}
	switch {
	case o.Role == "":
		out = out.with("security", []object{})
	case o.Local:
		out = out.with("security", append(logins(), object{}))
	}
	if params := parameterObjects(e, o); params != nil {
		out = out.with("parameters", params)
	}
	if o.BodyBytesMax > 0 {
		out = out.with("requestBody", g.requestBody(e, o))
	}
	return out.with("responses", g.responses(e, o))
}

// paragraphs separates the lines of a folded YAML text as Markdown needs it.
func paragraphs(text string) string { return strings.ReplaceAll(text, "\n", "\n\n") }

func parameterObjects(e *entry, o *operation) (params []object) {
	for _, p := range o.params {
		out := object{{"name", p.Name}}
		switch {
		case p.inPath:
			out = out.with("in", "path").with("required", true)
		case o.ParamsInBody:
			continue // A generated client needs only one way to pass it.
		case slices.Contains(e.Required, p.Name):
			out = out.with("in", "query").with("required", true)
		default:
			out = out.with("in", "query")
		}
		params = append(params, out.with("description", p.description).with("schema", parameterSchema(&p.Param)))
	}
	for _, name := range sortedKeys(e.Headers) {
		params = append(params, object{
			{"name", name}, {"in", "header"}, {"description", e.Headers[name]}, {"schema", object{{"type", "string"}}},
		})
	}
	return params
}

func parameterSchema(p *Param) object {
	out := object{{"type", p.Type}}
	if p.Format != "" {
		out = out.with("format", p.Format)
	}
	if p.Choices != nil {
		out = out.with("enum", p.Choices)
	}
	if p.Min != nil {
		out = out.with("minimum", *p.Min)
	}
	if p.Max != nil {
		out = out.with("maximum", *p.Max)
	}
	if p.Default != nil {
		out = out.with("default", p.Default)
	}
	if p.Repeated {
		return object{{"type", "array"}, {"items", out}}
	}
	return out
}

func (g *generator) requestBody(e *entry, o *operation) object {
	description := "The body can have at most " + sizeText(o.BodyBytesMax) + "."
	if !o.ParamsInBody {
		return object{{"description", description}, {"required", true}, {"content", jsonContent(schemaOf(g.types.parse(e.Body)))}}
	}
	var properties object
	for _, p := range o.params {
		if !p.inPath {
			schema := parameterSchema(&p.Param)
			// Generators treat a property with a default as one that is always present.
			schema = slices.DeleteFunc(schema, func(m member) bool { return m.name == "default" })
			properties = properties.with(p.Name, schema.with("description", p.description))
		}
	}
	description += " Its fields can also be parameters of the query."
	return object{{"description", description}, {"required", true}, {"content", jsonContent(objectSchema(properties, e.Required))}}
}

func sizeText(sizeBytes int) string {
	if sizeBytes >= 1<<20 {
		return fmt.Sprint(sizeBytes>>20, " MiB")
	}
	return fmt.Sprint(sizeBytes>>10, " KiB")
}

func jsonContent(schema object) object {
	return object{{"application/json", object{{"schema", schema}}}}
}

func (g *generator) responses(e *entry, o *operation) (out object) {
	byStatus := map[int]object{}
	for _, status := range impliedErrors(o) {
		byStatus[status] = object{{"$ref", "#/components/responses/" + statusName(status)}}
	}
	for status, text := range e.Errors {
		byStatus[status] = g.errorResponse(text)
	}
	for _, status := range sortedKeys(e.Responses) {
		byStatus[status] = g.response(e, o, status)
	}
	for _, status := range sortedKeys(byStatus) {
		out = out.with(strconv.Itoa(status), byStatus[status])
	}
	return out.with("default", object{{"$ref", "#/components/responses/OtherError"}})
}

// impliedErrors returns the error statuses that follow from what a route declares.
func impliedErrors(o *operation) []int {
	statuses := []int{http.StatusBadRequest, http.StatusServiceUnavailable}
	needsLogin, isChange := o.Role != "", o.Method != http.MethodGet
	if needsLogin {
		statuses = append(statuses, http.StatusUnauthorized, http.StatusTooManyRequests)
	}
	if isChange {
		statuses = append(statuses, http.StatusForbidden)
	}
	if isChange && needsLogin {
		statuses = append(statuses, http.StatusConflict)
	}
	if strings.Contains(o.Path, "{") {
		statuses = append(statuses, http.StatusNotFound)
	}
	if o.NeedsJSON {
		statuses = append(statuses, http.StatusUnsupportedMediaType)
	}
	if strings.HasPrefix(o.Path, "cluster/") || strings.HasPrefix(o.Path, "standby/") {
		statuses = append(statuses, http.StatusNotFound, http.StatusConflict, http.StatusGatewayTimeout)
	}
	return statuses
}

func statusName(status int) string { return strings.ReplaceAll(http.StatusText(status), " ", "") }

func (g *generator) response(e *entry, o *operation, status int) object {
	out := object{{"description", g.texts.Statuses[status]}}
	switch text := e.Responses[status]; {
	case text == "":
		return out
	case isMediaType(text):
		schema := object{{"type", "string"}}
		if !strings.HasPrefix(text, "text/") {
			schema = schema.with("format", "binary")
		}
		return out.with("content", object{{text, object{{"schema", schema}}}})
	}
	return out.with("content", jsonContent(schemaOf(g.types.parse(responseType(e, o, status)))))
}

func isMediaType(text string) bool { return strings.Contains(text, "/") }

// responseType returns the type of a response. A list can also be a page if its route has pages.
func responseType(e *entry, o *operation, status int) string {
	text := e.Responses[status]
	element, isList := strings.CutPrefix(text, "[]")
	if isList && slices.ContainsFunc(o.Params, func(p Param) bool { return p.Name == "page" }) {
		return text + "|" + cmp.Or(e.Page, "Page["+element+"]")
	}
	return text
}

func (g *generator) errorResponses() (out object) {
	for _, status := range sortedKeys(g.texts.Statuses) {
		if status >= http.StatusBadRequest {
			out = out.with(statusName(status), g.errorResponse(g.texts.Statuses[status]))
		}
	}
	const other = "The body arrived too slowly (408), the header is too large (431), or the node has failed (500)."
	return out.with("OtherError", g.errorResponse(other))
}

func (g *generator) errorResponse(description string) object {
	return object{{"description", description}, {"content", jsonContent(schemaOf(g.types.parse("Error")))}}
}
