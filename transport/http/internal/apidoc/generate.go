package apidoc

import (
	"errors"
	"fmt"
	"strings"
)

// Route is what the route table declares about one method of one path.
type Route struct {
	Method string
	Path   string // relative to /api/, unless it begins with a slash
	Role   string // the name of the role check, or "" if the route needs no login
	Local  bool   // a client on the node's own machine needs no login
	Params []Param
	Strict bool // unknown parameters are rejected

	BodyBytesMax int  // 0 if the route takes no body
	ParamsInBody bool // the parameters can also be the fields of a JSON body
	NeedsJSON    bool // the request must declare its content type
}

// Param is a query parameter.
type Param struct {
	Name     string
	Type     string // as in OpenAPI
	Format   string
	Repeated bool
	Default  any // nil if there is none
	Choices  []string
	Min, Max *int
}

// Documents are the generated files.
type Documents struct {
	OpenAPI  []byte
	Markdown []byte
}

// Generate describes the routes. schemaDir is the directory of package schema. The error lists
// every description that is missing or unused.
func Generate(routes []Route, schemaDir string) (Documents, error) {
	texts, err := loadTexts()
	if err != nil {
		return Documents{}, err
	}
	types, err := loadTypes(schemaDir, texts.Fields)
	if err != nil {
		return Documents{}, err
	}
	g := &generator{texts: texts, types: types}
	g.join(routes)
	docs := Documents{OpenAPI: encodeJSON(g.openAPI()), Markdown: g.markdown()}
	return docs, errors.Join(append(g.faults, types.faults...)...)
}

type generator struct {
	texts  *apiTexts
	types  *typeSet
	faults []error
}

func (g *generator) fault(format string, args ...any) {
	g.faults = append(g.faults, fmt.Errorf(format, args...))
}

// operation is a route with its descriptions.
type operation struct {
	Route
	id     string
	params []describedParam // those of the path come first
}

// describedParam is a parameter of the path or the query.
type describedParam struct {
	Param
	inPath      bool
	description string
	scope       paramScope
}

// paramScope says where the description of a parameter is written.
type paramScope uint8

const (
	entryScope paramScope = iota
	groupScope
	apiScope
)

// key returns the name under which the YAML files describe the parameter.
func (p *describedParam) key() string {
	if p.inPath {
		return "{" + p.Name + "}"
	}
	return p.Name
}

func (o *operation) fullPath() string {
	if strings.HasPrefix(o.Path, "/") {
		return o.Path
	}
	return "/api/" + o.Path
}

// join gives each entry of the YAML files its operations.
func (g *generator) join(routes []Route) {
	undescribed := map[string]Route{}
	for _, r := range routes {
		undescribed[r.Method+" "+r.Path] = r
	}
	for _, group := range g.texts.groups {
		for _, e := range group.Operations {
			for _, line := range e.Routes {
				end := strings.LastIndex(line, " ")
				name, id := line[:max(end, 0)], line[end+1:]
				r, exists := undescribed[name]
				if !exists {
					g.fault("%q is not METHOD PATH ID of a route, or is described twice", line)
					continue
				}
				delete(undescribed, name)
				e.operations = append(e.operations, operation{Route: r, id: id, params: g.describeParams(group, e, r)})
			}
			g.checkEntry(e)
		}
	}
	for _, r := range routes {
		if _, isLeft := undescribed[r.Method+" "+r.Path]; isLeft {
			g.fault("the route %s %s has no entry in internal/apidoc/routes", r.Method, r.Path)
		}
	}
}

func (g *generator) describeParams(group *groupTexts, e *entry, r Route) (params []describedParam) {
	for segment := range strings.SplitSeq(r.Path, "/") {
		if strings.HasPrefix(segment, "{") {
			params = append(params, describedParam{Param: Param{Name: strings.Trim(segment, "{}"), Type: "string"}, inPath: true})
		}
	}
	for _, p := range r.Params {
		params = append(params, describedParam{Param: p})
	}
	for i := range params {
		p := &params[i]
		for scope, texts := range []map[string]string{e.Parameters, group.Parameters, g.texts.Parameters} {
			if p.description == "" {
				p.description, p.scope = texts[p.key()], paramScope(scope)
			}
		}
		if p.description == "" {
			g.fault("the parameter %s of %s %s has no description", p.key(), r.Method, r.Path)
		}
	}
	return params
}

// checkEntry compares an entry with what its routes declare.
func (g *generator) checkEntry(e *entry) {
	if e.Summary == "" || e.Description == "" || len(e.Responses) == 0 {
		g.fault("the entry for %v needs a summary, a description and responses", e.Routes)
	}
	names := map[string]bool{}
	for _, o := range e.operations {
		for _, p := range o.params {
			names[p.key()] = true
		}
		if hasBody := o.BodyBytesMax > 0 && !o.ParamsInBody; hasBody != (e.Body != "") {
			g.fault("%s %s and its entry disagree on whether it has a body", o.Method, o.Path)
		}
		if g.texts.Roles[o.Role] == "" {
			g.fault("the role %s has no description in api.yaml", o.Role)
		}
	}
	for _, name := range append(sortedKeys(e.Parameters), e.Required...) {
		if !names[name] {
			g.fault("the entry %q describes the parameter %s, which its routes lack", e.Summary, name)
		}
	}
}

// access says who may call an operation.
func (g *generator) access(o *operation) string {
	role := g.texts.Roles[o.Role]
	if o.Local {
		return role + ", or no login from the node's own machine"
	}
	return role
}
