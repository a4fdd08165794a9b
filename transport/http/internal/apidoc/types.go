package apidoc

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// shape is the type of a JSON value. The zero value is any value.
type shape struct {
	kind     string // a type of OpenAPI
	format   string
	object   *objectType // for an object with fixed fields
	element  *shape      // of an array, or of an object with any keys
	choices  []shape
	nullable bool
}

// objectType is a struct of package schema, with the fields of the structs that it embeds.
type objectType struct {
	name        string
	description string
	fields      []objectField
}

type objectField struct {
	name        string
	goName      string
	description string
	shape       shape
	optional    bool
}

// typeSet reads the source of package schema, because reflection cannot see comments.
type typeSet struct {
	declared     map[string]*ast.TypeSpec
	descriptions map[string]map[string]string // see apiTexts.Fields
	used         map[string]*objectType
	faults       []error
}

func loadTypes(dir string, descriptions map[string]map[string]string) (*typeSet, error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	s := &typeSet{declared: map[string]*ast.TypeSpec{}, descriptions: descriptions, used: map[string]*objectType{}}
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		for _, decl := range file.Decls {
			if decl, ok := decl.(*ast.GenDecl); ok && decl.Tok == token.TYPE {
				spec := decl.Specs[0].(*ast.TypeSpec)
				spec.Doc = decl.Doc
				s.declared[spec.Name.Name] = spec
			}
		}
	}
	return s, nil
}

func (s *typeSet) fault(format string, args ...any) {
	s.faults = append(s.faults, fmt.Errorf(format, args...))
}

var basicShapes = map[string]shape{
	"any":       {},
	"Table":     {kind: "object", element: &shape{}},
	"string":    {kind: "string"},
	"bool":      {kind: "boolean"},
	"int":       {kind: "integer", format: "int64"},
	"int64":     {kind: "integer", format: "int64"},
	"uint32":    {kind: "integer", format: "int64"},
	"uint64":    {kind: "integer", format: "uint64"},
	"float64":   {kind: "number", format: "double"},
	"time.Time": {kind: "string", format: "date-time"},
}

// parse returns the shape of a type that is written as in Go, with "|" between alternatives.
func (s *typeSet) parse(text string) shape {
	if first, rest, isChoice := strings.Cut(text, "|"); isChoice {
		return shape{choices: []shape{s.parse(first), s.parse(rest)}}
	}
	if element, isArray := strings.CutPrefix(text, "[]"); isArray {
		return shape{kind: "array", element: new(s.parse(element))}
	}
	if element, isMap := strings.CutPrefix(text, "map[string]"); isMap {
		return shape{kind: "object", element: new(s.parse(element))}
	}
	if target, isPointer := strings.CutPrefix(text, "*"); isPointer {
		result := s.parse(target)
		result.nullable = true
		return result
	}
	if basic, isBasic := basicShapes[text]; isBasic {
		return basic
	}
	return shape{kind: "object", object: s.object(text)}
}

// object returns a struct, and records that the document uses it. Page[Queue] is named QueuePage.
func (s *typeSet) object(text string) *objectType {
	declared, argument := splitGeneric(text)
	name := argument + declared
	if s.used[name] == nil {
		o := &objectType{name: name}
		s.used[name] = o // A field may refer to the struct itself.
		o.fields = s.fieldsOf(text)
		if spec := s.declared[declared]; spec != nil {
			o.description = withJSONNames(sentence(spec.Doc, declared, name), o.fields)
		}
	}
	return s.used[name]
}

func splitGeneric(text string) (name, argument string) {
	name, argument, _ = strings.Cut(strings.TrimSuffix(text, "]"), "[")
	return name, argument
}

func (s *typeSet) fieldsOf(text string) (fields []objectField) {
	name, argument := splitGeneric(text)
	var declaration *ast.StructType
	if spec := s.declared[name]; spec != nil {
		declaration, _ = spec.Type.(*ast.StructType)
	}
	if declaration == nil {
		s.fault("package schema has no struct %s", name)
		return nil
	}
	for _, f := range declaration.Fields.List {
		typeText := types.ExprString(f.Type)
		if typeText == "[]T" {
			typeText = "[]" + argument
		}
		if f.Names == nil {
			fields = append(fields, s.embeddedFields(typeText)...)
		} else {
			fields = append(fields, s.field(name, f, typeText))
		}
	}
	for _, described := range sortedKeys(s.descriptions[name]) {
		if !slices.ContainsFunc(fields, func(f objectField) bool { return f.name == described }) {
			s.fault("fields.yaml describes %s.%s, which does not exist", name, described)
		}
	}
	return fields
}

// embeddedFields returns the fields of an embedded struct, which are optional if it is a pointer.
func (s *typeSet) embeddedFields(text string) []objectField {
	target, isPointer := strings.CutPrefix(text, "*")
	fields := s.fieldsOf(target)
	for i := range fields {
		fields[i].optional = fields[i].optional || isPointer
	}
	return fields
}

func (s *typeSet) field(owner string, f *ast.Field, typeText string) objectField {
	var tag reflect.StructTag
	if f.Tag != nil {
		tag = reflect.StructTag(strings.Trim(f.Tag.Value, "`"))
	}
	out := objectField{goName: f.Names[0].Name}
	out.name, out.optional = strings.CutSuffix(tag.Get("json"), ",omitempty")
	if out.optional {
		typeText = strings.TrimPrefix(typeText, "*") // A nil pointer is omitted.
	}
	out.shape = s.parse(cmp.Or(tag.Get("type"), typeText))
	out.shape.nullable = out.shape.nullable || tag.Get("api") == "null"
	comment := sentence(cmp.Or(f.Comment, f.Doc), out.goName, "`"+out.name+"`")
	out.description = cmp.Or(s.descriptions[owner][out.name], comment)
	if counter, isRate := strings.CutSuffix(out.name, "_details"); isRate && typeText == "Rate" {
		out.description = "The rate of change of `" + counter + "`."
	}
	if out.description == "" {
		s.fault("the field %s.%s of package schema has no comment", owner, out.goName)
	}
	return out
}

// sentence turns a comment into a description. It drops "NAME is" from the start of the comment, or
// else replaces the name in Go with the one in the API.
func sentence(comment *ast.CommentGroup, goName, apiName string) string {
	text := strings.Join(strings.Fields(comment.Text()), " ")
	if text == "" {
		return ""
	}
	if rest, isNamed := strings.CutPrefix(text, goName+" "); isNamed {
		text = apiName + " " + rest
		for _, verb := range []string{"is ", "are "} {
			if definition, isDefined := strings.CutPrefix(rest, verb); isDefined {
				text = definition
			}
		}
	}
	if strings.HasPrefix(text, "of ") {
		text = "the " + apiName + " " + text
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}

// withJSONNames replaces the names that fields have in Go, except in the first word of a text.
func withJSONNames(text string, fields []objectField) string {
	for _, f := range fields {
		text = regexp.MustCompile(` `+f.goName+`\b`).ReplaceAllLiteralString(text, " `"+f.name+"`")
	}
	return text
}
